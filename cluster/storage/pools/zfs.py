"""Volumes in a ZFS pool or dataset: zvols for VMs, and file systems with a quota for containers."""

from __future__ import annotations

import contextlib
import fcntl
import os
import time
from collections.abc import Sequence

from cluster.errors import Conflict, Unavailable
from cluster.formats.paths import normal_path
from cluster.guests.source import Source
from cluster.message import Message
from cluster.storage.definition import Storage
from cluster.storage.pools.host_devices import stable_names
from cluster.storage.pools.pool import BASE, Entry, rounded_up
from cluster.storage.tools import run
from cluster.storage.usage import Usage

DEVICE_S, POLL_S = 20.0, 0.05
BUSY_TRIES, BUSY_PAUSE_S = 6, 0.5
ROLLBACK_S = 3600.0
BLKZNAME, NAME_BYTES = 0x8100127D, 256  # sys/fs/zfs.h
QUOTA = "pve-storage:refquota"  # on a snapshot, which has no quota of its own
FILE_SYSTEM = ("acltype=posixacl", "xattr=sa")


class ZfsPool:
    def __init__(self, storage: Storage) -> None:
        self.storage, self._parent = storage, storage.properties.get("pool", "")

    def usage(self) -> Usage:
        pool = self._parent.partition("/")[0]
        health = dict(_table("zpool", "list", "-H", "-o", "name,health")).get(pool)
        if health is None:
            _import(pool)
        elif health not in ("ONLINE", "DEGRADED"):  # the next command would hang
            raise Unavailable(Message("The ZFS pool {pool} is {state}.", pool=pool, state=health))
        ((used, available, mount_point),) = _table("zfs", "list", "-Hp", "-o", "used,avail,mountpoint", self._parent)
        if normal_path(self.storage.properties.get("mountpoint", mount_point)) != normal_path(mount_point):
            raise Unavailable(
                Message(
                    "The mount point of {dataset} is {path}, not the configured one.",
                    dataset=self._parent,
                    path=mount_point,
                )
            )
        return Usage(int(used) + int(available), int(used), int(available), health="DEGRADED" * (health == "DEGRADED"))

    def entries(self) -> Sequence[Entry]:
        return self._entries("-d", "1", self._parent)[1:]

    def entry(self, name: str) -> Entry | None:
        try:
            return self._entries(self.dataset(name))[0]
        except Unavailable as error:
            if "does not exist" not in error.message:
                raise
        self._entries(self._parent)  # the volume is not known to be gone if the pool is not imported
        return None

    def path(self, name: str) -> str:
        kind, mount_point = self._get(name, "type,mountpoint")
        return mount_point if kind == "filesystem" else f"/dev/zvol/{self.dataset(name)}"

    def attach(self, name: str, device: bool) -> Source:
        kind, mount_point, mounted = self._get(name, "type,mountpoint,mounted")
        if kind != "filesystem":
            return Source(self._device(name), is_block=True)
        if not mount_point.startswith("/"):
            raise Unavailable(Message("The dataset {dataset} has no mount point.", dataset=self.dataset(name)))
        if mounted != "yes":
            run("zfs", "mount", self.dataset(name))
        return Source(mount_point, "subvol")

    def detach(self, name: str) -> None:
        """No other node can use the pool, so a volume stays attached."""

    def create(self, name: str, size: int) -> None:
        if is_file_system(name):
            properties = (*FILE_SYSTEM, f"refquota={size or 'none'}")
            run("zfs", "create", *(word for each in properties for word in ("-o", each)), self.dataset(name))
            return
        block_size = self.storage.properties.get("blocksize")
        options = [*(["-s"] if self.storage.is_on("sparse") else []), *(["-b", block_size] if block_size else [])]
        run("zfs", "create", *options, "-V", str(self._rounded(size)), self.dataset(name))

    def delete(self, name: str) -> None:
        _when_idle("zfs", "destroy", "-r", self.dataset(name))

    def resize(self, name: str, size: int) -> None:
        if is_file_system(name):
            setting = f"refquota={size}"
        else:
            setting = f"volsize={rounded_up(self._rounded(size), int(self.value(name, 'volblocksize')))}"
        run("zfs", "set", setting, self.dataset(name))

    def rename(self, name: str, new: str) -> None:
        _when_idle("zfs", "rename", self.dataset(name), self.dataset(new))

    def force(self, name: str, *command: str) -> None:
        """Runs a `zfs` command that unmounts the dataset. A process that uses it keeps its open files."""
        try:
            _when_idle("zfs", *command)
        except Conflict:
            if not is_file_system(name) or self.value(name, "mounted") != "yes":
                raise
            run("umount", "--lazy", self.dataset(name))
            if command[0] != "unmount":
                _when_idle("zfs", *command)

    def force_rename(self, name: str, new: str) -> None:
        self.force(name, "rename", self.dataset(name), self.dataset(new))

    def protect(self, name: str) -> None:
        if BASE not in self.snapshots(name):
            self.create_snapshot(name, BASE)

    def unprotect(self, name: str) -> None:
        if BASE in self.snapshots(name):
            self.delete_snapshot(name, BASE)

    def clone(self, name: str, snapshot: str, new: str) -> None:
        properties = (*FILE_SYSTEM, f"refquota={self._quota(name, snapshot)}") if is_file_system(name) else ()
        options = (word for each in properties for word in ("-o", each))
        run("zfs", "clone", *options, self.dataset(f"{name}@{snapshot}"), self.dataset(new))

    def promote(self, name: str) -> None:
        _when_idle("zfs", "promote", self.dataset(name))

    def clones(self, name: str) -> Sequence[str]:
        found = (clone for (clones,) in self._of_snapshots(name, "clones") for clone in clones.split(","))
        return [each.removeprefix(f"{self._parent}/") for each in found if each not in ("", "-")]

    def snapshots(self, name: str) -> Sequence[str]:
        return [full.partition("@")[2] for (full,) in self._of_snapshots(name, "name")]

    def snapshot_sizes(self, name: str) -> dict[str, int]:
        rows = _table("zfs", "list", "-Hp", "-t", "snapshot", "-d", "1", "-o", "name,used", self.dataset(name))
        return {full.partition("@")[2]: int(used) for full, used in rows}

    def snapshots_with(self, name: str, user_property: str) -> Sequence[str]:
        rows = self._of_snapshots(name, f"name,{user_property}")
        return [full.partition("@")[2] for full, value in rows if value != "-"]

    def history(self, name: str, user_property: str) -> Sequence[tuple[str, str, str]]:
        """Each `@SNAPSHOT` and `#BOOKMARK` with its GUID and that property, oldest first."""
        selection = ("-t", "snapshot,bookmark", "-d", "1", "-s", "createtxg")
        rows = _table("zfs", "list", "-Hp", *selection, "-o", f"name,guid,{user_property}", self.dataset(name))
        return [(full.removeprefix(self.dataset(name)), guid, value) for full, guid, value in rows]

    def all_snapshots(self) -> Sequence[tuple[str, str]]:
        """The volume and the name of each."""
        rows = _table("zfs", "list", "-H", "-t", "snapshot", "-d", "2", "-o", "name", self._parent)
        parts = (full.removeprefix(f"{self._parent}/").partition("@") for (full,) in rows)
        return [(name, snapshot) for name, _, snapshot in parts]

    def bookmarks(self, name: str) -> dict[str, str]:
        """The GUID of each, which is that of its snapshot on every pool."""
        rows = _table("zfs", "list", "-Hp", "-t", "bookmark", "-d", "1", "-o", "name,guid", self.dataset(name))
        return {full.partition("#")[2]: guid for full, guid in rows}

    def create_bookmark(self, name: str, snapshot: str, bookmark: str) -> None:
        run("zfs", "bookmark", self.dataset(f"{name}@{snapshot}"), self.dataset(f"{name}#{bookmark}"))

    def delete_bookmarks(self, name: str, prefix: str, keep: str = "") -> None:
        for each in self.bookmarks(name):
            if each.startswith(prefix) and each != keep:
                run("zfs", "destroy", self.dataset(f"{name}#{each}"))

    def create_snapshot(self, name: str, snapshot: str) -> None:
        quota = ["-o", f"{QUOTA}={self._get(name, 'refquota')[0]}"] if is_file_system(name) else []
        run("zfs", "snapshot", *quota, self.dataset(f"{name}@{snapshot}"))

    def delete_snapshot(self, name: str, snapshot: str) -> None:
        _when_idle("zfs", "destroy", self.dataset(f"{name}@{snapshot}"))

    def expire_snapshot(self, name: str, snapshot: str) -> None:
        """ZFS deletes it now, or else with its last hold or clone."""
        _when_idle("zfs", "destroy", "-d", self.dataset(f"{name}@{snapshot}"))

    def roll_back(self, name: str, snapshot: str) -> None:
        _when_idle("zfs", "rollback", "-r", self.dataset(f"{name}@{snapshot}"))
        if is_file_system(name):
            run("zfs", "set", f"refquota={self._quota(name, snapshot)}", self.dataset(name))
            if self._get(name, "mounted") == ["yes"]:  # the kernel's caches are stale now (openzfs/zfs#10931)
                with contextlib.suppress(Conflict):  # a process on the host is using it
                    run("zfs", "unmount", self.dataset(name))

    def children(self, name: str) -> Sequence[str]:
        return [each.name for each in self._entries("-d", "1", self.dataset(name))[1:]]

    def is_damaged(self, name: str) -> bool:
        """Whether a scrub or a read has found permanent errors in the volume or its snapshots."""
        status = run("zpool", "status", "-v", self._parent.partition("/")[0])
        if not (errors := status.partition("\nerrors:")[2].splitlines()[1:]):
            return False
        # The files of a mounted dataset are listed by path.
        prefixes = (f"{self.dataset(name)}:", f"{self.dataset(name)}@", f"{self.path(name)}/")
        return any(line.lstrip().startswith(prefixes) for line in errors)

    def value(self, name: str, property: str) -> str:
        return self._get(name, property)[0]

    def dataset(self, name: str) -> str:
        return f"{self._parent}/{name}"

    def _quota(self, name: str, snapshot: str) -> str:
        (noted,) = self._get(f"{name}@{snapshot}", QUOTA)
        quota = noted if noted.isdecimal() else self._get(name, "refquota")[0]
        return quota if int(quota) else "none"

    def _device(self, name: str) -> str:
        """udev creates the link late, and an old link may still lead to a device that is now another volume."""
        path, end_s = f"/dev/zvol/{self.dataset(name)}", time.monotonic() + DEVICE_S
        while time.monotonic() < end_s:
            with contextlib.suppress(OSError), open(path, "rb", buffering=0) as device:
                if os.fsdecode(fcntl.ioctl(device, BLKZNAME, bytes(NAME_BYTES)).partition(b"\0")[0]) == self.dataset(
                    name
                ):
                    return path
            time.sleep(POLL_S)
        raise Unavailable(Message("{path} did not appear. Check that udev is running.", path=path))

    def _rounded(self, size: int) -> int:
        return rounded_up(size, self.storage.can.size_step)

    def _get(self, name: str, properties: str) -> list[str]:
        return run("zfs", "get", "-Hp", "-o", "value", properties, self.dataset(name)).splitlines()

    def _of_snapshots(self, name: str, column: str) -> list[list[str]]:
        return _table(
            "zfs", "list", "-H", "-t", "snapshot", "-d", "1", "-s", "createtxg", "-o", column, self.dataset(name)
        )

    def _entries(self, *selection: str) -> list[Entry]:
        columns = "name,volsize,refquota,referenced,creation,origin"
        rows, start = (
            _table("zfs", "list", "-Hp", "-t", "volume,filesystem", "-o", columns, *selection),
            f"{self._parent}/",
        )
        return [
            Entry(
                name.removeprefix(start),
                int(quota if size == "-" else size),
                int(used),
                int(made_s),
                origin.removeprefix(start).removesuffix(f"@{BASE}") if origin.endswith(f"@{BASE}") else "",
            )
            for name, size, quota, used, made_s, origin in rows
        ]


def is_file_system(name: str) -> bool:
    """Also for the names of replicas and views, which have a prefix that ends with an underscore."""
    return name.partition("-")[0].endswith("vol")


def _import(pool: str) -> None:
    """Without any `-d`, ZFS would search all devices, including the disks of guests."""
    devices = [word for each in stable_names() or ["/dev/disk/by-id"] for word in ("-d", each)]
    try:
        run("zpool", "import", *devices, "-o", "cachefile=none", "--", pool)
    except (Conflict, Unavailable):
        if [pool] not in _table("zpool", "list", "-H", "-o", "name"):  # otherwise another process was faster
            raise


def _table(*command: str) -> list[list[str]]:
    return [line.split("\t") for line in run(*command).splitlines()]


def _when_idle(*command: str) -> None:
    """udev opens a zvol briefly after every write."""
    for _ in range(BUSY_TRIES - 1):
        with contextlib.suppress(Conflict):
            run(*command, timeout_s=ROLLBACK_S)
            return
        time.sleep(BUSY_PAUSE_S)
    run(*command, timeout_s=ROLLBACK_S)
