"""The guests that a user may see, and how their changes reach an open page."""

from __future__ import annotations

import asyncio
import json
from dataclasses import replace

import pytest
from msgspec.structs import replace as changed

from cluster.model import ClusterState, MachineState, NodeState
from datacenter.live.picture import Picture
from datacenter.machines.inventory import Guest, with_usage
from datacenter.machines.stream import GuestStream, difference

WEB = Guest(100, "qemu", "alpha", "web", cpus=4, maxmem=1024)
RUNNING = MachineState(100, "running", 50.0, cpu_cores=1.0, memory=512)


def cluster(*machines, online=True):
    return ClusterState("beta", nodes=(NodeState("alpha", 1, 1, online=online, machines=machines),))


@pytest.mark.parametrize(
    ("guest", "state", "status", "lock"),
    [
        (WEB, cluster(), "stopped", ""),
        (WEB, cluster(RUNNING, online=False), "unknown", ""),
        (changed(WEB, template=True), cluster(online=False), "template", ""),
        (changed(WEB, lock="suspended"), cluster(), "hibernated", ""),
        (changed(WEB, lock="backup"), cluster(RUNNING), "running", "backup"),
        (WEB, cluster(replace(RUNNING, run="io-error")), "io-error", ""),
    ],
)
def test_status_comes_from_the_config_and_the_node(guest, state, status, lock):
    [found] = with_usage([guest], state)
    assert (found.status, found.lock) == (status, lock)


def test_cpu_usage_is_a_share_of_the_guests_own_cpus():
    [found] = with_usage([WEB], cluster(RUNNING))
    assert (found.cpu, found.mem, found.started_s) == (0.25, 512, 50)


def test_only_what_changed_is_sent():
    before = {vmid: changed(WEB, vmid=vmid) for vmid in range(100, 104)}
    renamed, new = changed(before[102], name="db"), changed(WEB, vmid=104)
    assert difference(before, before.values()) == {}
    assert difference(before, [before[100], changed(before[101], cpu=0.5, mem=9), renamed, new]) == {
        "changed": [renamed, new],
        "usage": [(101, 0.5, 9)],
        "removed": [103],
    }


async def test_a_stream_sends_all_guests_and_then_follows_status_and_store(daemon):
    daemon.guests = [{"vmid": 100, "type": "qemu", "node": "alpha", "name": "web", "cpus": 4}]
    picture, sent = Picture("first", 1, cluster()), asyncio.Queue()
    stream = GuestStream("root@pam", lambda: picture, sent.put)

    async def next_update():
        stream.wake()
        return json.loads(await asyncio.wait_for(sent.get(), 10))["guests"]

    task = asyncio.create_task(stream.run())
    try:
        assert (await next_update())["all"][0]["status"] == "stopped"
        picture = replace(picture, cluster=cluster(RUNNING))
        assert (await next_update())["changed"][0]["status"] == "running"
        picture = replace(picture, cluster=cluster(replace(RUNNING, cpu_cores=2.0)))
        assert await next_update() == {"usage": [[100, 0.5, 512]]}
        daemon.guests = []
        picture = replace(picture, source="second")
        assert await next_update() == {"removed": [100]}
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
