"""The rules that protect Ceph's data and quorum. Each `..._obstacle` returns the reason to refuse, or ""."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from cluster.ceph.maps import Daemon, Kind, Maps, Osd, Pool, Service
from cluster.errors import Conflict
from cluster.message import Message, listed

NAMES_SHOWN = 8
MANAGER_POOLS = (".mgr", "device_health_metrics")  # Ceph creates these itself
NO_MANAGER = Message("No Ceph manager is active, so the state of the data is unknown. Start a manager first.")


def refuse(obstacle: str) -> None:
    if obstacle:
        raise Conflict(obstacle)


def names(items: Iterable[object]) -> str:
    return listed([str(each) for each in items], NAMES_SHOWN)


def data_pools(maps: Maps) -> list[Pool]:
    return [each for each in maps.pools if each.name not in MANAGER_POOLS or "rbd" in each.applications]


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

    def ids(kind: Kind) -> set[str]:
        return {each.id for each in daemons if each.kind == kind}

    return _monitor_stop(maps, ids("mon")) or _osd_stop(maps, set(map(int, ids("osd")))) or _mds_stop(maps, ids("mds"))


def monitor_removal_obstacle(maps: Maps, name: str) -> str:
    others = [each for each in maps.monitors if each.name != name]
    if not others:
        return Message("mon.{name} is the last monitor. Create another one first, or purge Ceph.", name=name)
    down = [f"mon.{each.name}" for each in others if not each.is_up]
    if 2 * len(down) < len(others):
        return ""
    return Message(
        "Ceph would lose its quorum without mon.{name}. First start or delete the monitors that are down: {down}.",
        name=name,
        down=names(down),
    )


def service_removal_obstacle(maps: Maps, daemon: Daemon) -> str:
    if daemon.kind == "mds":
        return _mds_stop(maps, {daemon.id})
    if maps.osds and [each.name for each in maps.managers if each.is_up] == [daemon.id]:
        return Message("{daemon} is the last running manager. Create another one first.", daemon=daemon)
    return ""


def osd_removal_obstacle(maps: Maps, osd_id: int, *, is_drained: bool = False) -> str:
    """`is_drained` is Ceph's `safe-to-destroy`, which never approves if there is no other host to recover to."""
    osd = maps.osd(osd_id)
    if osd is None or osd.is_destroyed:
        return ""
    if osd.is_up:
        return Message("osd.{id} is still running. Stop it first.", id=osd_id)
    if not data_pools(maps):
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


def out_obstacle(maps: Maps, osd_ids: Collection[int]) -> str:
    """For moving the data off these OSDs."""
    working = [each for each in maps.osds if each.is_up and each.is_in]
    for pool in data_pools(maps):
        usable = [each for each in working if pool.device_class in ("", each.device_class)]
        leaving = [each for each in usable if each.id in osd_ids]
        staying = [each for each in usable if each.id not in osd_ids]
        if not leaving:
            continue
        if len(_domains(pool, staying)) < min(pool.min_size, len(_domains(pool, usable))):
            return Message(
                "Without {osds}, pool {pool} could not keep its minimum of {count} copies. Add disks first.",
                osds=_osd_names(leaving),
                pool=pool.name,
                count=pool.min_size,
            )
        if len(_domains(pool, usable)) <= pool.size:  # every other host has a copy already
            staying = [each for each in staying if _domains(pool, [each]) <= _domains(pool, leaving)]
        room = maps.backfillfull_ratio * sum(each.size for each in staying)
        if room and sum(each.used for each in (*staying, *leaving)) > room:
            return Message(
                "The data of {osds} does not fit on the remaining OSDs. Add disks first.", osds=_osd_names(leaving)
            )
    return ""


def purge_obstacle(maps: Maps, guests: Sequence[str] = ()) -> str:
    """`guests` are those with disks in the pools."""
    pools = names(each.name for each in data_pools(maps))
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


def _monitor_stop(maps: Maps, stopping: set[str]) -> str:
    up = {each.name for each in maps.monitors if each.is_up}
    if not up & stopping or 2 * len(up - stopping) > len(maps.monitors):
        return ""
    daemons = names(f"mon.{each}" for each in sorted(stopping))
    if down := names(f"mon.{each.name}" for each in maps.monitors if not each.is_up):
        return Message(
            "Ceph would lose its quorum without {daemons}. First start the monitors that are down: {down}.",
            daemons=daemons,
            down=down,
        )
    return Message(
        "Ceph would lose its quorum without {daemons}. Create monitors on three nodes first; "
        "a witness or QDevice has no vote in Ceph.",
        daemons=daemons,
    )


def _osd_stop(maps: Maps, stopping: set[int]) -> str:
    own = [each for each in maps.osds if each.id in stopping]
    if not any(each.is_up for each in own) or not data_pools(maps):
        return ""
    if not maps.has_manager:
        return NO_MANAGER
    # An OSD that is out stops counting once its data has recovered elsewhere.
    missing = [each for each in maps.osds if not each.is_up and (each.is_in or not maps.is_clean)]
    if down := _osd_names(each for each in missing if each not in own):
        return Message("Other OSDs are down: {osds}. Start or replace them first.", osds=down)
    # A host with a failed disk may never become clean, and may have to shut down for the replacement.
    if not (maps.is_active if missing else maps.is_clean):
        return Message("Not all placement groups are active and clean. Wait until Ceph has recovered.")
    for pool in data_pools(maps):
        usable = [each for each in maps.osds if each.is_up and pool.device_class in ("", each.device_class)]
        lost = _domains(pool, (each for each in usable if each in own and each.is_in))
        if lost and pool.failure_domain in ("host", "osd") and pool.size - len(lost) < pool.min_size:
            return Message(
                "Pool {pool} would block I/O without {osds}, because it needs {min_size} of its {size} copies.",
                pool=pool.name,
                osds=_osd_names(own),
                min_size=pool.min_size,
                size=pool.size,
            )
    return ""


def _mds_stop(maps: Maps, stopping: set[str]) -> str:
    up = [each for each in maps.metadata_servers if each.is_up]
    active = [f"mds.{each.name}" for each in up if each.name in stopping and "standby" not in each.state]
    standby = [each for each in up if each.name not in stopping and "standby" in each.state]
    if not maps.file_systems or len(active) <= len(standby):
        return ""
    return Message(
        "CephFS would be unavailable without {daemons}. Create or start a standby metadata server first.",
        daemons=names(active),
    )


def _domains(pool: Pool, osds: Iterable[Osd]) -> set[str]:
    return {str(each.id) if pool.failure_domain == "osd" else each.host for each in osds}


def _osd_names(osds: Iterable[Osd]) -> str:
    return names(f"osd.{each.id}" for each in osds)
