"""When daemons may stop or be deleted. Each `..._obstacle` returns the reason to refuse, or "".

`forecast.py` judges the resulting state. The rules here make sure that the present one is known and stable.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from cluster.ceph import changes, crush
from cluster.ceph.forecast import Forecast
from cluster.ceph.forecast import names as names
from cluster.ceph.maps import Daemon, Kind, Maps, Osd, Service
from cluster.errors import Conflict
from cluster.message import Message

NO_MANAGER = Message("No Ceph manager is active, so the state of the data is unknown. Start a manager first.")


def refuse(obstacle: str) -> None:
    if obstacle:
        raise Conflict(obstacle)


def services(maps: Maps, kind: Kind) -> tuple[Service, ...]:
    return {"mon": maps.monitors, "mgr": maps.managers, "mds": maps.metadata_servers}[kind]


def service(maps: Maps, daemon: Daemon) -> Service | None:
    return next((each for each in services(maps, daemon.kind) if each.name == daemon.id), None)


def is_up(maps: Maps, daemon: Daemon) -> bool:
    found = maps.osd(int(daemon.id)) if daemon.kind == "osd" else service(maps, daemon)
    return found is not None and found.is_up


def witness_obstacle(data_nodes: int, *, has_witness: bool) -> str:
    """`has_witness` is true for a witness node or a QDevice."""
    if not has_witness or data_nodes > 2:
        return ""
    return Message(
        "Ceph needs three nodes with disks. A witness or QDevice has no vote in Ceph and stores no data, "
        "so the failure of one node would stop all storage. Add a node, or use replication."
    )


def stop_obstacle(maps: Maps, daemons: Collection[Daemon]) -> str:
    """For stopping these together. A daemon that is down already is no obstacle, and neither is a manager."""
    forecast = Forecast(maps, changes.stopped(maps, daemons))
    if forecast.loses_quorum:
        return forecast.obstacle
    return _instability(maps, [each for each in maps.osds if each.daemon in daemons]) or forecast.obstacle


def service_removal_obstacle(maps: Maps, daemon: Daemon) -> str:
    """For a monitor, manager or metadata server."""
    if daemon.kind == "mgr" and maps.osds and [each.name for each in maps.managers if each.is_up] == [daemon.id]:
        return Message("{daemon} is the last running manager. Create another one first.", daemon=daemon)
    return Forecast(maps, changes.deleted(maps, [daemon])).obstacle


def osd_removal_obstacle(maps: Maps, osd_id: int, *, is_drained: bool = False) -> str:
    """`is_drained` is Ceph's `safe-to-destroy`, which never approves if there is no other host to recover to."""
    osd = maps.osd(osd_id)
    if osd is None or osd.is_destroyed:
        return ""
    if osd.is_up:
        return Message("osd.{id} is still running. Stop it first.", id=osd_id)
    if not maps.data_pools:
        return ""
    if not maps.has_manager:
        return NO_MANAGER
    is_unfound = maps.activity.unfound or any("unfound" in each for each in maps.pg_states)
    if not is_unfound and (is_drained or maps.is_active):
        return ""
    return Message(
        "Some data is unavailable, and osd.{id} may have its only current copy. Start the OSDs that are down first.",
        id=osd_id,
    )


def last_copy_obstacle(maps: Maps, osd_id: int) -> str:
    """An OSD that is stopped but still `in` may have a working disk, with a copy that Ceph would never restore."""
    osd = maps.osd(osd_id)
    if osd is None or osd.is_destroyed or not osd.accepts_data:
        return ""
    copies = Forecast(maps, changes.deleted(maps, [osd.daemon])).copies
    for pool in maps.data_pools:
        if copies[pool.name] <= pool.copies_needed and crush.candidates(pool.rule, [osd]):
            return Message(
                "Pool {pool} would have no redundancy without osd.{id}. Mark the OSD out first. If its disk works, "
                "also start it, and wait until its data has moved.",
                pool=pool.name,
                id=osd_id,
            )
    return ""


def purge_obstacle(maps: Maps, guests: Sequence[str] = ()) -> str:
    """`guests` are those with disks in the pools."""
    pools = names(each.name for each in maps.data_pools)
    if pools and guests:
        return Message(
            "Ceph still stores disks of these guests: {guests}. Move or delete them, then delete the pools: {pools}.",
            guests=names(guests),
            pools=pools,
        )
    if pools:
        return Message("Ceph still has pools: {pools}. Delete them first.", pools=pools)
    if osds := _osd_names(each for each in maps.osds if not each.is_destroyed):
        return Message("Ceph still has OSDs: {osds}. Delete them first.", osds=osds)
    return ""


def storage_obstacle(storages: Iterable[str]) -> str:
    used = names(storages)
    return used and Message("These storages still use Ceph: {names}. Remove them first.", names=used)


def _instability(maps: Maps, own: Sequence[Osd]) -> str:
    if not any(each.is_up for each in own) or not maps.data_pools:
        return ""
    if not maps.has_manager:
        return NO_MANAGER
    # An OSD that is out stops counting once its data has recovered elsewhere.
    missing = [each for each in maps.osds if not each.is_up and (each.is_in or not maps.is_clean)]
    if down := _osd_names(each for each in missing if each not in own):
        return Message("Other OSDs are down: {osds}. Start or replace them first.", osds=down)
    # With a failed disk or too few OSDs, Ceph never becomes clean, and a host may have to shut down to get a disk.
    lacks_osds = not maps.is_moving and any(map(Forecast(maps).unplaced, maps.pools))
    if not (maps.is_active if missing or lacks_osds else maps.is_clean):
        return Message("Not all placement groups are active and clean. Wait until Ceph has recovered.")
    return ""


def _osd_names(osds: Iterable[Osd]) -> str:
    return names(f"osd.{each.id}" for each in osds)
