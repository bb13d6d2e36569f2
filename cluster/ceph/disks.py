"""The disks that OSDs use."""

from __future__ import annotations

from msgspec import Struct

from cluster.ceph.maps import Daemon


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
    ceph_devices: tuple[str, ...] = ()  # it or its partitions, if nothing but OSDs uses the disk

    @property
    def crush_class(self) -> str:
        """The device class that Ceph assigns by itself. It has not detected `nvme` since release 15."""
        return "hdd" if self.device_class == "hdd" else "ssd"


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

    @property
    def crush_class(self) -> str:
        return self.device_class or self.disk.crush_class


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

    @property
    def daemon(self) -> Daemon:
        return Daemon("osd", str(self.id))

    @property
    def devices(self) -> set[str]:
        return {path for each in self.volumes for path in each.devices}
