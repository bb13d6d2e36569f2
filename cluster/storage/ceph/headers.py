"""Reads the sizes and parents of many RBD images at once. Blocking.

Opening each image, as `rbd ls -l` does, takes 20 s for a thousand. These calls to Ceph's `rbd` object class run
concurrently. The kernel's client makes the same ones, so their encoding is stable.
"""

from __future__ import annotations

import errno
import struct
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from cluster.storage.ceph.connection import binding
from cluster.storage.pools.pool import Entry

AT_ONCE = 256
_HEAD = struct.pack("<q", -2)  # CEPH_NOSNAP
_CALLS = {"get_size": _HEAD, "get_create_timestamp": b"", "parent_get": b""}


def header_of(image_id: str) -> str:
    return f"rbd_header.{image_id}"


def entries(pool: Any, names: Mapping[str, str]) -> Iterator[Entry]:
    """`pool` is a `rados.Ioctx`, and `names` has the images by ID."""
    ids = list(names)
    for first in range(0, len(ids), AT_ONCE):
        for image_id, replies in _read(pool, ids[first : first + AT_ONCE]).items():
            if len(replies) == len(_CALLS):  # otherwise it has just been deleted
                (size,) = struct.unpack_from("<xQ", replies["get_size"])
                (made_s,) = struct.unpack_from("<I", replies["get_create_timestamp"])
                yield Entry(names[image_id], size, None, made_s, names.get(_parent(replies["parent_get"]), ""))


def data_pool_of(pool: Any, image_id: str) -> int:
    """The ID of the image's separate data pool, or -1."""
    try:
        _, reply = pool.execute(header_of(image_id), "rbd", "get_data_pool", b"")
    except binding("rados").ObjectNotFound:  # it has format 1, or has just been deleted
        return -1
    return int(struct.unpack("<q", reply)[0])


def _read(pool: Any, ids: list[str]) -> dict[str, dict[str, bytes]]:
    replies: dict[str, dict[str, bytes]] = {each: {} for each in ids}

    def keep(image_id: str, method: str, _completion: Any, data: bytes | None) -> None:
        if data is not None:
            replies[image_id][method] = data

    calls = [
        pool.aio_execute(header_of(each), "rbd", method, data, oncomplete=partial(keep, each, method))
        for each in ids
        for method, data in _CALLS.items()
    ]
    for call in calls:
        call.wait_for_complete_and_cb()
    for status in (call.get_return_value() for call in calls):
        if status < 0 and status != -errno.ENOENT:
            raise binding("rados").OSError("Cannot read an image header", errno=-status)
    return replies


def _parent(reply: bytes) -> str:
    """After a version header and the pool's ID come the namespace and the image's ID, each with its length."""
    (skipped,) = struct.unpack_from("<I", reply, 14)
    (length,) = struct.unpack_from("<I", reply, 18 + skipped)
    return reply[22 + skipped : 22 + skipped + length].decode()
