"""Volumes as RBD images in a pool of a Ceph cluster."""

from __future__ import annotations

import contextlib
import re
import time
import uuid
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import Any

from cluster.errors import Conflict, Unavailable
from cluster.formats.ceph_monitors import monitors
from cluster.guests.source import RbdImage, Source
from cluster.message import Message, listed
from cluster.storage.ceph import credentials, headers
from cluster.storage.ceph.connection import binding, command, connected, translated_errors
from cluster.storage.ceph.devices import Device, links_of
from cluster.storage.definition import Storage
from cluster.storage.pools.pool import BASE, Entry, rounded_up
from cluster.storage.secrets import KEYRING
from cluster.storage.usage import Usage

SECTOR = 512
DEAD_CLIENT_S, POLL_S = 40.0, 0.25  # Ceph drops a silent client after 30 s
FULL_FORCE = 128  # a flag of librados that the binding lacks
_SECRETS = uuid.UUID("6d1c3b0e-8f0a-4c7e-9b5d-2a4e71f0c3d9")  # saved and migrating VMs refer to UUIDs made from this


class RbdPool:
    def __init__(self, storage: Storage) -> None:
        self.storage, self._rbd = storage, binding("rbd")
        self._pool, self._namespace = storage.properties.get("pool", "rbd"), storage.properties.get("namespace", "")

    def usage(self) -> Usage:
        with self.opened_pool() as pool, contextlib.suppress(binding("rados").ObjectNotFound):
            pool.stat("rbd_directory")  # the monitors answer even if no OSD does
        name = self.storage.properties.get("data-pool", self._pool)
        row = next(
            (each for each in command(self.storage, "df", detail="detail")["pools"] if each["name"] == name), None
        )
        if row is None:  # no manager has reported it
            return Usage(0, 0, 0)
        used, available = row["stats"]["stored"], row["stats"]["max_avail"]
        if quota := row["stats"].get("quota_bytes"):
            available = min(available, max(quota - used, 0))
        health = command(self.storage, "health")["status"]
        return Usage(used + available, used, available, health="" if health == "HEALTH_OK" else health)

    def entries(self) -> Sequence[Entry]:
        with self.opened_pool() as pool:
            names = {each["id"]: each["name"] for each in self._rbd.RBD().list2(pool) if each["id"]}
            return list(headers.entries(pool, names))

    def entry(self, name: str) -> Entry | None:
        with self.opened_pool() as pool:
            try:
                image = self._rbd.Image(pool, name, read_only=True)
            except self._rbd.ImageNotFound:
                return None
            with image:
                origin = ""
                with contextlib.suppress(self._rbd.ImageNotFound):
                    origin = image.get_parent_image_spec()["image_name"]
                header = next(headers.entries(pool, {image.id(): name}), None)
                return header and Entry(name, header.size, self._used(image), header.made_s, origin)

    def path(self, name: str) -> str:
        """In the syntax of QEMU's tools."""
        files = credentials.written(self.storage)
        conf = re.sub(r"[\\:@=]", r"\\\g<0>", files.conf)
        return f"rbd:{'/'.join(filter(None, (self._pool, self._namespace, name)))}:conf={conf}:id={files.user}"

    def attach(self, name: str, device: bool) -> Source:
        files = credentials.written(self.storage)
        if device or self._namespace or self.storage.is_on("krbd"):  # libvirt 9.0 does not support namespaces
            return Source(self._device(name).map(files, for_vm=not device), is_block=True, shared=True)
        key = self.storage.properties.get(KEYRING, "")
        secret = str(uuid.uuid5(_SECRETS, self.storage.name)) if key else ""
        image = RbdImage(self._pool, name, tuple(monitors(files.mon_host)), files.user, secret, key)
        return Source(self.path(name), shared=True, rbd=image)

    def detach(self, name: str) -> None:
        self._device(name).unmap()

    def create(self, name: str, size: int) -> None:
        with self.opened_pool() as pool:
            data_pool = self.storage.properties.get("data-pool")
            self._rbd.RBD().create(pool, name, rounded_up(size, SECTOR), old_format=False, data_pool=data_pool)

    def delete(self, name: str) -> None:
        self._check_closed(name)
        with self.opened(name, writable=True) as image:
            for snapshot in self._snapshots(image):
                if image.is_protected_snap(snapshot):
                    image.unprotect_snap(snapshot)
                image.remove_snap(snapshot)
        with self.opened_pool() as pool:
            _ensure_trash(pool)
            self._rbd.RBD().remove(pool, name)

    def resize(self, name: str, size: int) -> None:
        with self.opened(name, writable=True) as image:
            image.resize(rounded_up(size, SECTOR), allow_shrink=False)

    def rename(self, name: str, new: str) -> None:
        self._check_closed(name)
        with self.opened_pool() as pool:
            self._rbd.RBD().rename(pool, name, new)

    def protect(self, name: str) -> None:
        with self.opened(name, writable=True) as image:
            if BASE not in self._snapshots(image):
                image.create_snap(BASE)
            if not image.is_protected_snap(BASE):
                image.protect_snap(BASE)

    def unprotect(self, name: str) -> None:
        with self.opened(name, writable=True) as image:
            if BASE in self._snapshots(image):
                if image.is_protected_snap(BASE):
                    image.unprotect_snap(BASE)
                image.remove_snap(BASE)

    def clone(self, name: str, snapshot: str, new: str) -> None:
        with self.opened_pool() as pool:
            self._rbd.RBD().clone(pool, name, snapshot, pool, new, data_pool=self.storage.properties.get("data-pool"))

    def clones(self, name: str) -> Sequence[str]:
        with self.opened(name) as image:
            return [each["image"] for each in image.list_children2()]

    def snapshots(self, name: str) -> Sequence[str]:
        with self.opened(name) as image:
            return self._snapshots(image)

    def snapshot_sizes(self, name: str) -> dict[str, int]:
        """The objects that changed both before and after each snapshot. It requires fast-diff, like `_used`."""
        with self.opened(name) as image:
            if not image.features() & self._rbd.RBD_FEATURE_FAST_DIFF or image.flags():
                return {}
            names, sizes = self._snapshots(image), {}
            before = _changed_objects(image, None, names[0]) if names else {}
            for snapshot, following in zip_longest(names, names[1:]):
                after = _changed_objects(image, snapshot, following)
                sizes[snapshot], before = sum(before[at] for at in before.keys() & after.keys()), after
            return sizes

    def create_snapshot(self, name: str, snapshot: str) -> None:
        with self.opened(name, writable=True) as image:
            image.create_snap(snapshot)

    def delete_snapshot(self, name: str, snapshot: str) -> None:
        with self.opened(name, writable=True) as image:
            image.remove_snap(snapshot)

    def roll_back(self, name: str, snapshot: str) -> None:
        self._check_closed(name)
        with self.opened(name, writable=True) as image:
            image.rollback_to_snap(snapshot)

    @contextlib.contextmanager
    def opened_pool(self) -> Iterator[Any]:
        """A `rados.Ioctx`."""
        with translated_errors():
            try:
                pool = connected(self.storage).open_ioctx(self._pool)
            except binding("rados").ObjectNotFound:
                raise Unavailable(Message("The Ceph cluster has no pool {pool}.", pool=self._pool)) from None
            with pool:
                pool.set_namespace(self._namespace)
                pool.set_osdmap_full_try()  # in a full pool, deletions work and other writes fail instead of waiting
                yield pool

    @contextlib.contextmanager
    def opened(self, name: str, *, writable: bool = False) -> Iterator[Any]:
        """An `rbd.Image`. A reader does not watch the image."""
        with self.opened_pool() as pool, self._rbd.Image(pool, name, read_only=not writable) as image:
            yield image

    def watchers(self, name: str) -> list[str]:
        """The addresses of the clients that have the image open, as `IP:PORT/NONCE`."""
        with self.opened(name) as image:
            return [each["addr"] for each in image.watchers_list()]

    def _check_closed(self, name: str) -> None:
        """A QEMU that was killed, or has just migrated its VM away, may still be listed."""
        self.detach(name)
        deadline_s = time.monotonic() + DEAD_CLIENT_S
        while hosts := sorted({each.rpartition(":")[0] for each in self.watchers(name)}):
            if time.monotonic() > deadline_s:
                raise Conflict(Message("{name} is in use by a client at {address}.", name=name, address=listed(hosts)))
            time.sleep(POLL_S)

    def _device(self, name: str) -> Device:
        with translated_errors():
            fsid = connected(self.storage).get_fsid()
        return Device(links_of(self.storage) / name, fsid, self._pool, self._namespace, name)

    def _snapshots(self, image: Any) -> list[str]:
        own = (each for each in image.list_snaps() if each["namespace"] == self._rbd.RBD_SNAP_NAMESPACE_TYPE_USER)
        return [each["name"] for each in sorted(own, key=lambda each: each["id"])]

    def _used(self, image: Any) -> int | None:
        """Without the feature fast-diff, Ceph would query every object."""
        if not image.features() & self._rbd.RBD_FEATURE_FAST_DIFF or image.flags():
            return None
        lengths: list[int] = []
        image.diff_iterate(
            0,
            image.size(),
            None,
            lambda _offset, length, exists: lengths.append(length * exists),
            include_parent=False,
            whole_object=True,
        )
        return sum(lengths)


def _changed_objects(image: Any, start: str | None, end: str | None) -> dict[int, int]:
    """The length of each by its offset; 0 for a discarded one. None is the image's creation, or its current state."""
    found: dict[int, int] = {}
    image.set_snap(end)
    image.diff_iterate(
        0,
        image.size(),
        start,
        lambda at, length, exists: found.update({at: length * exists}),
        include_parent=False,
        whole_object=True,
    )
    return found


def _ensure_trash(pool: Any) -> None:
    """A deletion passes through RBD's trash, whose object Ceph 16 cannot create once the pool is full."""
    rados = binding("rados")
    try:
        pool.stat("rbd_trash")
    except rados.ObjectNotFound:
        with rados.WriteOpCtx() as creation:
            creation.new(rados.LIBRADOS_CREATE_IDEMPOTENT)
            pool.operate_write_op(creation, "rbd_trash", flags=FULL_FORCE)
