"""Plans the replacement of an OSD's disk."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.ceph import capacity, safety
from cluster.ceph.disks import Disk, ExtraDevice, LocalOsd, OsdSpec
from cluster.ceph.maps import Daemon, Osd
from cluster.ceph.operations.preflight import Preflight
from cluster.ceph.operations.record import Plan, Step
from cluster.ceph.operations.survey import NodeFacts
from cluster.errors import NotFound
from cluster.message import Message

RECOVERY_FLAGS = ("nobackfill", "norebalance", "norecover")


def replace_disk(check: Preflight, *, osdid: int, disk: str, encrypted: bool | None) -> Plan:
    """Raises NotFound."""
    maps, steps = check.survey.maps, []
    if (old := maps.osd(osdid)) is None:
        raise NotFound(Message("osd.{id} does not exist.", id=osdid))
    host = check.survey.recorded.get(Daemon("osd", str(osdid)), old.host)
    node, selected = check.node(host), check.disks([disk])
    if selected.keys() - {host}:
        check.refuse(Message("Select only disks of {node}.", node=host))
    check.check_flags("noup", *RECOVERY_FLAGS)
    if node and host in selected:
        spec = _spec(check, node, old, selected[host][0], encrypted)
        steps = [
            *([Step(0, host, "drain", osds=(old,))] if _drains(check, old, spec.disk) else []),
            Step(0, host, "stop-osds", spec=spec, osds=(old,)),
            Step(0, host, "destroy-osd", spec=spec, osds=(old,)),
            Step(0, host, "create-osd", spec=spec),
            Step(0, host, "recover", osds=(old,)),
        ]
    check.estimate(steps, without=[osdid])
    title = Message("Replace the disk of osd.{id}", id=osdid)
    return Plan(kind="replace-disk", title=title, subject=str(osdid), steps=tuple(steps))


def _drains(check: Preflight, old: Osd, new: Disk) -> bool:
    """A working disk is emptied first if the other OSDs have room, so that no copy is ever missing."""
    maps = check.survey.maps
    has_room = not capacity.shortage(maps, osds=[old.id])
    if not has_room and new.size < old.size and not _fits(check, old, new):
        check.refuse(Message("{disk} is too small for the data of osd.{id}.", disk=new.path, id=old.id))
    if not old.is_up:
        check.refuse(safety.osd_removal_obstacle(maps, old.id))
        return False
    check.refuse(
        safety.stop_obstacle(maps, [Daemon("osd", str(old.id))]) if not has_room else draining_obstacle(check, [old])
    )
    if has_room:
        check.summary.append(Message("The data moves to the other OSDs first, so it keeps all of its copies."))
    else:
        check.warnings.append(
            Message(
                "The other OSDs cannot take over the data of osd.{id}, so one copy is missing until the new disk "
                "is filled.",
                id=old.id,
            )
        )
    return has_room


def draining_obstacle(check: Preflight, leaving: list[Osd]) -> str:
    down = (each for each in check.survey.maps.osds if each.is_in and not each.is_up and each not in leaving)
    names = safety.names(f"osd.{each.id}" for each in down)
    return names and Message("Other OSDs are down: {osds}. Start or replace them first.", osds=names)


def _fits(check: Preflight, old: Osd, new: Disk) -> bool:
    maps = check.survey.maps
    replaced = replace(old, size=new.size, is_up=True, is_in=True, is_destroyed=False, crush_weight=new.size / 2**40)
    after = replace(maps, osds=tuple(replaced if each is old else each for each in maps.osds))
    return capacity.fullness(after) < maps.nearfull_ratio


def _spec(check: Preflight, node: NodeFacts, old: Osd, new: Disk, encrypted: bool | None) -> OsdSpec:
    survey = check.survey
    local = next((each for each in node.osds if each.uuid == old.uuid), None)
    block = _extra_device(node, local, "block")
    if encrypted is None:  # a dead disk no longer reports it
        known = [local] if local and local.volumes else [osd for each in survey.nodes.values() for osd in each.osds]
        encrypted = any(each.encrypted and each.fsid == survey.maps.fsid for each in known)
    check.summary.append(
        Message(
            "osd.{id} moves to {disk} on {node}. Its old disk (serial number: {serial}) is wiped.",
            id=old.id,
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
                new=new.device_class,
            )
        )
    return OsdSpec(
        uuid=check.new_uuid(),
        disk=new,
        encrypted=encrypted,
        device_class=old.device_class,
        reused_id=old.id,
        db=_extra_device(node, local, "db"),
        wal=_extra_device(node, local, "wal"),
    )


def _extra_device(node: NodeFacts, old: LocalOsd | None, role: str) -> ExtraDevice | None:
    volumes = [each for each in old.volumes if each.role == role] if old else []
    return next(
        (ExtraDevice(disk, one.size) for one in volumes for disk in node.disks if disk.path in one.devices), None
    )
