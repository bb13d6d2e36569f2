"""Plans the replacement of an OSD's disk, with all OSDs on it."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.ceph import changes, safety
from cluster.ceph.capacity import Room
from cluster.ceph.disks import Disk, ExtraDevice, OsdSpec
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Osd
from cluster.ceph.operations import outlook
from cluster.ceph.operations.preflight import Preflight
from cluster.ceph.operations.record import Plan, Step
from cluster.ceph.operations.survey import NodeFacts
from cluster.errors import NotFound
from cluster.message import Message, joined

RECOVERY_FLAGS = ("nobackfill", "norebalance", "norecover")
EXTRA = ("db", "wal")


def replace_disk(check: Preflight, *, osdid: int, disk: str, encrypted: bool | None) -> Plan:
    """Raises NotFound."""
    maps, steps = check.survey.maps, []
    if (old := maps.osd(osdid)) is None:
        raise NotFound(Message("osd.{id} does not exist.", id=osdid))
    host, osds = old.host, [old]
    node, selected = check.node(host), check.disks([disk])
    if selected.keys() - {host}:
        check.refuse(Message("Select only disks of {node}.", node=host))
    check.check_flags("noup", *RECOVERY_FLAGS)
    if node and host in selected:
        osds = _sharing_disk(check, node, old)
        specs = _specs(check, node, osds, selected[host][0], encrypted)
        steps = [
            *([Step(0, host, "drain", osds=tuple(osds))] if _drains(check, osds, specs) else []),
            Step(0, host, "stop-osds", spec=specs[0], osds=tuple(osds)),
            *(Step(0, host, "destroy-osd", spec=spec, osds=(osd,)) for osd, spec in zip(osds, specs, strict=True)),
            *(Step(0, host, "create-osd", spec=spec) for spec in specs),
            Step(0, host, "recover", osds=tuple(osds)),
        ]
    check.estimate(steps, without=[each.id for each in osds])
    title = Message("Replace the disk of osd.{id}", id=osdid)
    return Plan(kind="replace-disk", title=title, subject=str(osdid), steps=tuple(steps))


def _sharing_disk(check: Preflight, node: NodeFacts, old: Osd) -> list[Osd]:
    """All OSDs whose data is on the old disk. Only Ceph remembers those of a disk that is gone."""
    own = [each for each in check.survey.maps.osds if each.host == old.host]
    if (block := _device(node, old, "block")) is None:
        is_known = old.serial and not old.is_up
        return [each for each in own if each is old or (is_known and each.serial == old.serial and not each.is_up)]
    found = [each for each in own if (its := _device(node, each, "block")) and its.disk == block.disk]
    users = (
        each for each in own if any((its := _device(node, each, role)) and its.disk == block.disk for role in EXTRA)
    )
    if others := safety.names(each.daemon for each in users if each not in found):
        check.refuse(
            Message(
                "{disk} also holds the DB or WAL of {osds}. Delete these OSDs first.", disk=block.disk.path, osds=others
            )
        )
    return found


def _drains(check: Preflight, osds: list[Osd], specs: Sequence[OsdSpec]) -> bool:
    """A working disk is emptied first if the other OSDs have room, so that no copy is ever missing."""
    maps, names = check.survey.maps, safety.names(each.daemon for each in osds)
    has_room = not check.shortage_without(osds)
    if not has_room and specs[0].disk.size < sum(each.size for each in osds) and not _fits(check, osds, specs):
        check.refuse(Message("{disk} is too small for the data of {osds}.", disk=specs[0].disk.path, osds=names))
    for each in osds:
        check.refuse("" if each.is_up else safety.osd_removal_obstacle(maps, each.id))
    daemons = [each.daemon for each in osds]
    if not any(each.is_up for each in osds):
        check.summary += Forecast(maps, changes.deleted(maps, daemons)).warnings()
        return False
    check.refuse(draining_obstacle(check, osds) if has_room else safety.stop_obstacle(maps, daemons))
    if has_room:
        check.summary.append(Message("The data moves to the other OSDs first, so it keeps all of its copies."))
    else:
        missing = Message(
            "The other OSDs cannot take over the data of {osds}, so one copy is missing until the new disk is filled.",
            osds=names,
        )
        check.warnings.append(joined([missing, *Forecast(maps, changes.stopped(maps, daemons)).warnings()]))
    return has_room


def draining_obstacle(check: Preflight, leaving: list[Osd]) -> str:
    down = (each for each in check.survey.maps.osds if each.is_in and not each.is_up and each not in leaving)
    names = safety.names(f"osd.{each.id}" for each in down)
    return names and Message("Other OSDs are down: {osds}. Start or replace them first.", osds=names)


def _fits(check: Preflight, osds: Sequence[Osd], specs: Sequence[OsdSpec]) -> bool:
    maps = check.survey.maps
    new = [outlook.new_osd(maps, osd.id, osd.host, spec) for osd, spec in zip(osds, specs, strict=True)]
    after = replace(maps, osds=(*(each for each in maps.osds if each not in osds), *new))
    return Room(after, [each.id for each in after.osds if each.is_up]).fill < maps.nearfull_ratio


def _specs(check: Preflight, node: NodeFacts, osds: Sequence[Osd], new: Disk, encrypted: bool | None) -> list[OsdSpec]:
    survey, old = check.survey, osds[0]
    block = _device(node, old, "block")
    if encrypted is None:  # a dead disk no longer reports it
        known = [each for each in node.osds if each.uuid == old.uuid and each.volumes]
        known = known or [osd for each in survey.nodes.values() for osd in each.osds]
        encrypted = any(each.encrypted and each.fsid == survey.maps.fsid for each in known)
    check.summary.append(
        Message(
            "{disk} on {node} takes over {osds}. The old disk (serial number: {serial}) is wiped.",
            osds=safety.names(each.daemon for each in osds),
            disk=new.path,
            node=node.name,
            serial=(block.disk.serial if block else "") or old.serial or Message("unknown"),
        )
    )
    if encrypted:
        check.summary.append(Message("The new OSDs are encrypted."))
    if old.device_class and (old.device_class == "hdd") != (new.device_class == "hdd"):
        check.warnings.append(
            Message(
                "osd.{id} keeps the device class {old}, although the new disk has the class {new}.",
                id=old.id,
                old=old.device_class,
                new=new.crush_class,
            )
        )
    uuids = tuple(check.new_uuid() for _ in osds)
    return [
        OsdSpec(
            uuid=uuid,
            disk=new,
            encrypted=encrypted,
            device_class=osd.device_class,
            reused_id=osd.id,
            db=_device(node, osd, "db"),
            wal=_device(node, osd, "wal"),
            siblings=uuids if len(uuids) > 1 else (),
        )
        for osd, uuid in zip(osds, uuids, strict=True)
    ]


def _device(node: NodeFacts, osd: Osd, role: str) -> ExtraDevice | None:
    volumes = [each for local in node.osds if local.uuid == osd.uuid for each in local.volumes if each.role == role]
    return next(
        (ExtraDevice(disk, one.size) for one in volumes for disk in node.disks if disk.path in one.devices), None
    )
