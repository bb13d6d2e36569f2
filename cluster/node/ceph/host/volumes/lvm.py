"""The OSDs in LVM's reports, and the names by which an unfinished one is found. Pure."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from cluster.ceph.disks import LocalOsd, OsdVolume

ROLES = ("block", "db", "wal")
PV_FIELDS = "pv_name,pv_uuid,vg_name,vg_free"
LV_FIELDS = "vg_name,lv_name,lv_uuid,lv_size,lv_time,lv_tags,devices"
Rows = Sequence[Mapping[str, str]]


def volume_name(role: str, uuid: str) -> str:
    return f"osd-{role}-{uuid}"


def group_name(role: str, uuid: str) -> str:
    return f"ceph-{uuid}" if role == "block" else f"ceph-{role}-{uuid}"


def label_id(role: str, uuid: str) -> str:
    """The UUID of a physical volume. It marks the disk from the first write on, before the group has a name."""
    return hashlib.sha256(volume_name(role, uuid).encode()).hexdigest()[:32]


@dataclass(frozen=True, slots=True)
class PhysicalVolume:
    path: str
    id: str
    group: str
    free: int  # in its group


@dataclass(frozen=True, slots=True)
class Volume:
    """`osd` is a UUID, and empty for a volume that is not Ceph's. The ID and the fsid are set by ceph-volume."""

    group: str
    osd: str
    osd_id: int | None
    fsid: str
    encrypted: bool
    details: OsdVolume


@dataclass(frozen=True, slots=True)
class Lvm:
    physical: Sequence[PhysicalVolume] = ()
    volumes: Sequence[Volume] = ()

    def of_osd(self, uuid: str) -> list[Volume]:
        return [each for each in self.volumes if each.osd and each.osd == uuid]

    def in_group(self, group: str) -> list[Volume]:
        return [each for each in self.volumes if each.group == group]

    def on(self, paths: Collection[str]) -> Lvm:
        """Only these physical volumes and their groups."""
        physical = [each for each in self.physical if each.path in paths]
        return Lvm(physical, [volume for each in physical for volume in self.in_group(each.group)])

    def exclusive_disks(self, uuid: str) -> list[PhysicalVolume]:
        """Those that were set up for Ceph, and hold nothing but this OSD."""
        labels = {label_id(role, uuid) for role in ROLES}
        groups = {each.group for each in self.of_osd(uuid)}
        return [
            each
            for each in self.physical
            if each.id in labels or each.group in groups
            if not each.group or (self.is_ceph_disk(each) and all(one.osd == uuid for one in self.in_group(each.group)))
        ]

    def is_ceph_disk(self, disk: PhysicalVolume) -> bool:
        return disk.group.startswith("ceph-") and sum(each.group == disk.group for each in self.physical) == 1

    def holds_only_osds(self, disk: PhysicalVolume) -> bool:
        """An empty group counts only if Ceph has named it."""
        volumes = self.in_group(disk.group)
        is_ours = all(each.osd for each in volumes) if volumes else re.search(r"-[0-9a-f-]{36}$", disk.group)
        return self.is_ceph_disk(disk) and bool(is_ours)

    def osds(self, activated: Mapping[str, int], fsid: str) -> list[LocalOsd]:
        """An `activated` OSD whose disks are gone has no volumes."""
        ids = {**activated, **{each.osd: each.osd_id for each in self.volumes if each.osd and each.osd_id is not None}}
        return [
            LocalOsd(
                id=ids[uuid],
                uuid=uuid,
                fsid=next((each.fsid for each in self.of_osd(uuid) if each.fsid), fsid),
                encrypted=any(each.encrypted for each in self.of_osd(uuid)),
                volumes=tuple(sorted((each.details for each in self.of_osd(uuid)), key=lambda each: each.role)),
            )
            for uuid in sorted(ids, key=ids.__getitem__)
        ]


def parse(physical: Rows, segments: Rows) -> Lvm:
    by_volume: dict[str, list[Mapping[str, str]]] = {}
    for row in segments:
        by_volume.setdefault(row["lv_uuid"], []).append(row)
    return Lvm(
        [
            PhysicalVolume(row["pv_name"], row["pv_uuid"].replace("-", ""), row["vg_name"], int(row["vg_free"] or 0))
            for row in physical
        ],
        # A guest may run its own Ceph on a zvol or a mapped image.
        [_volume(rows) for rows in by_volume.values() if not re.match(r"/dev/(zd|rbd|nbd)\d", rows[0]["devices"])],
    )


def _volume(segments: Rows) -> Volume:
    row = segments[0]
    found = re.findall(r"ceph\.(\w+)=([^,]*)", row["lv_tags"])
    tags: dict[str, str] = {key: value for key, value in found if value != "null"}
    named = re.fullmatch(r"osd-(block|db|wal)-([0-9a-f-]{36})", row["lv_name"])
    role, uuid = (str(named[1]), str(named[2])) if named else ("", "")
    details = OsdVolume(
        role=tags.get("type", role),
        devices=tuple(dict.fromkeys(path for each in segments for path in re.findall(r"/[^(,]+", each["devices"]))),
        size=int(row["lv_size"]),
        lv_path=f"/dev/{row['vg_name']}/{row['lv_name']}",
        lv_uuid=row["lv_uuid"],
        created=row["lv_time"],
    )
    return Volume(
        group=row["vg_name"],
        osd=tags.get("osd_fsid", uuid),
        osd_id=int(tags["osd_id"]) if tags.get("osd_id", "").isdecimal() else None,
        fsid=tags.get("cluster_fsid", ""),
        encrypted=tags.get("encrypted") == "1",
        details=details,
    )
