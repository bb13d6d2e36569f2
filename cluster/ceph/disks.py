"""The disks that OSDs use."""

from __future__ import annotations

from msgspec import Struct


class Disk(Struct, frozen=True, kw_only=True):
    """`identity` has the serial number. For a disk without one, it holds only until the disk is attached again."""

    path: str
    identity: str
    size: int
    device_class: str  # hdd, ssd or nvme
    serial: str = ""
    model: str = ""
    obstacle: str = ""  # why it cannot become an OSD, if so
    osds: tuple[int, ...] = ()


class ExtraDevice(Struct, frozen=True):
    """For the database or the write-ahead log. Several OSDs can share its disk."""

    disk: Disk
    size: int = 0  # 0 for the default


class OsdSpec(Struct, frozen=True, kw_only=True):
    """`uuid` is chosen and recorded before the first change. It identifies whatever an interrupted attempt has left."""

    uuid: str
    disk: Disk
    encrypted: bool = False
    device_class: str = ""
    reused_id: int | None = None
    db: ExtraDevice | None = None
    wal: ExtraDevice | None = None
    siblings: tuple[str, ...] = ()  # if the disk is divided: the UUIDs of all of its OSDs


class OsdVolume(Struct, frozen=True, kw_only=True):
    role: str  # block, db or wal
    devices: tuple[str, ...]
    size: int
    lv_path: str = ""
    lv_uuid: str = ""
    created: str = ""


class LocalOsd(Struct, frozen=True, kw_only=True):
    id: int
    uuid: str
    fsid: str
    encrypted: bool
    volumes: tuple[OsdVolume, ...]
