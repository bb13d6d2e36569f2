"""The steps of a rolling restart."""

from __future__ import annotations

from cluster.ceph import releases, safety
from cluster.ceph.maps import Daemon, Maps
from cluster.ceph.operations.record import LOCK_OWNER
from cluster.ceph.operations.restart import health_obstacle
from cluster.deadline import time_limit
from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.node.ceph.client import CephClient
from cluster.node.ceph.operations.steps.run import Run
from cluster.shielding import shielded


async def restart(run: Run) -> None:
    ceph, daemon, timeout_s = run.ceph, run.step.daemon, run.operation.plan.timeout_s
    assert daemon

    async def attempt() -> None:
        if safety.is_up(maps := await ceph.client.maps(), daemon):
            safety.refuse(health_obstacle(maps, force=True))
        async with time_limit(timeout_s):
            await ceph.control.restart([daemon], run.log, owner=LOCK_OWNER)

    def serves(maps: Maps) -> bool:
        if daemon.kind == "mds":
            return active <= {each.name for each in maps.file_systems if each.is_active}
        return daemon.kind != "osd" or maps.is_active or not maps.data_pools

    if daemon not in await ceph.host.daemons():
        run.log(f"{daemon} no longer exists on this node")
        return
    active = {each.name for each in (await ceph.wait.quorum()).file_systems if each.is_active}
    late = Message("{daemon} has not returned to service within {seconds} s.", daemon=daemon, seconds=timeout_s)
    try:
        if run.step.noout:
            await ceph.client.command("osd set-group", flags="noout", who=[str(daemon)])
        await run.retry(attempt)
        await ceph.wait.until(serves, late, timeout_s)
    except TimeoutError:
        raise TaskFailed(late) from None
    finally:
        if run.step.noout:
            await shielded(clear_noout(run))


async def clear_noout(run: Run) -> None:
    await clear_flag(run.ceph.client, run.step.daemon)


async def clear_flag(client: CephClient, osd: Daemon | None) -> None:
    if osd and (await client.maps()).osd(int(osd.id)):
        await client.command("osd unset-group", flags="noout", who=[str(osd)])


async def require_release(run: Run) -> None:
    """It cannot be undone, and locks out older OSDs. All restarts have ended, so waiting would not cure a refusal."""
    running = releases.running_versions(await run.ceph.wait.quorum())
    if others := safety.names(each for each in running if releases.name_of(each) != run.step.target):
        safety.refuse(Message("Some daemons still run Ceph {versions}.", versions=others))
    await run.ceph.wait.command("osd require-osd-release", release=run.step.target)
