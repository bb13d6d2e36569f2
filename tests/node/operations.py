"""Runs tasks on a daemon, and waits for their effects."""

import time

from cluster import codec
from cluster.control import guest_requests as guests
from cluster.control.task_requests import TaskStatus
from cluster.control.update_requests import RollingUpdate
from cluster.updates import rolling
from tests.waiting import until


async def wait_for_state(node, vmid: int, state: str, status: str) -> None:
    async def matches() -> bool:
        row = next(each for each in await node.ask(guests.Guests()) if each["vmid"] == vmid)
        return (row.get("hastate"), row["status"]) == (state, status)

    await until(matches)


async def run_task(node, request) -> tuple[str, str]:
    upid = (await node.ask(request))["upid"]
    await node.daemon.tasks.wait(upid, 60)
    task = await node.ask(TaskStatus(upid))
    return task.type, task.status


async def ended(node):
    read = node.daemon.updates.record.read
    await until(lambda: read().state != "running", "the update did not end")
    return read()


async def run(node, *turns, user="root@pam", age_s=0, **fields):
    start_s = int(time.time()) - age_s
    record = RollingUpdate("1", user, start_s, start_s, turns, **fields)
    await node.write(rolling.PATH, codec.pack_json(record).decode())
    return await ended(node)
