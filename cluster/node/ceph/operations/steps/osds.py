"""The steps that take OSDs out of service. An OSD is identified by its UUID, because Ceph reuses IDs."""

from __future__ import annotations

import time

from msgspec.structs import replace

from cluster.ceph import changes, safety
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Maps, Osd
from cluster.ceph.operations.record import LOCK_OWNER
from cluster.message import Message
from cluster.node.ceph.operations.steps.run import Run

REPORTED_S = 15.0  # until then, the placement groups' states may be from before the change


async def drain(run: Run) -> None:
    """With `out` alone, the host would keep its CRUSH weight, and the data would move a second time."""
    maps = await run.ceph.wait.quorum()
    osds = _current(run, maps)
    safety.refuse(Forecast(maps, changes.marked_out(maps, [each.id for each in osds])).shortage)
    for osd in osds:
        await _reweight(run, osd, 0.0)
    await run.await_data(lambda now: now.is_clean and not any(one.is_up and one.pgs for one in _current(run, now)))
    if osds:
        await run.ceph.client.command("osd out", ids=[str(each.id) for each in osds])


async def stop(run: Run) -> None:
    async def attempt() -> None:
        local = await run.ceph.host.daemons()
        daemons = [each.daemon for each in _current(run, await run.ceph.client.maps()) if each.daemon in local]
        if daemons:
            await run.ceph.control.stop(daemons, run.log, owner=LOCK_OWNER)

    await _check_new_disk(run)
    await run.retry(attempt)


async def destroy(run: Run) -> None:
    """For a replacement, so the ID stays."""
    (old,) = run.step.osds
    await stop(run)  # a reboot may have started it again
    await run.retry(
        lambda: run.ceph.osds.destroy(old.id, run.log, cleanup=True, keep_id=True, uuid=old.uuid, owner=LOCK_OWNER)
    )


async def remove_node(run: Run) -> None:
    """The disks of a lost node are not wiped, should it ever return."""
    node, is_local = run.step.target, run.step.target == run.env.node
    planned = {each.uuid for each in run.step.osds}
    osds = [each for each in (await run.ceph.wait.quorum()).osds if each.host == node and not each.is_destroyed]
    if added := safety.names(each.daemon for each in osds if each.uuid not in planned):
        safety.refuse(
            Message("{node} has new OSDs: {osds}. Cancel the operation and start it again.", node=node, osds=added)
        )
    if is_local:
        await stop(run)
    await run.retry(lambda: run.ceph.removal.remove_node(node, run.log, owner=LOCK_OWNER, cleanup=is_local))


async def recover(run: Run) -> None:
    """While other disks are missing, Ceph cannot become clean, and their replacement must not have to wait."""
    began_s, ids = time.monotonic(), {each.id for each in run.step.osds}

    def is_done(maps: Maps) -> bool:
        own = [each for each in maps.osds if each.id in ids]
        if not all(each.is_up and each.is_in for each in own):
            return False
        is_reported = time.monotonic() - began_s > REPORTED_S
        if maps.is_clean:
            return is_reported or not maps.pools or all(each.pgs for each in own)
        lacks_disks = any(not each.is_up for each in maps.osds) or bool(Forecast(maps).shortage)
        return is_reported and maps.is_active and lacks_disks and not maps.is_moving

    await run.await_data(is_done)
    await run.ceph.approval.pause()  # the monitors learn of a backfill later than the manager, which counts `pgs`
    await run.await_data(is_done)


async def restore(run: Run) -> None:
    existing = {each.uuid for each in _current(run, await run.ceph.wait.quorum())}
    local = await run.ceph.host.daemons()
    osds = [each for each in run.step.osds if each.uuid in existing]
    for osd in osds:
        await _reweight(run, osd, osd.crush_weight)
        if osd.is_in:
            await run.ceph.client.command("osd in", ids=[str(osd.id)])
    await run.ceph.control.start([each.daemon for each in osds if each.is_up and each.daemon in local], run.log)


async def _check_new_disk(run: Run) -> None:
    """The old OSD is kept unless its replacement is still there. It has yet to free its space on a shared device."""
    if run.step.spec:
        await run.ceph.host.check_osd(replace(run.step.spec, db=None, wal=None))


async def _reweight(run: Run, osd: Osd, weight: float) -> None:
    if osd.host:  # one that has never started is not in the CRUSH map
        await run.ceph.client.command("osd crush reweight", name=f"osd.{osd.id}", weight=weight)


def _current(run: Run, maps: Maps) -> list[Osd]:
    planned = {each.uuid for each in run.step.osds}
    return [each for each in maps.osds if each.uuid in planned and not each.is_destroyed]
