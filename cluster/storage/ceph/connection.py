"""The connection to a Ceph cluster, through Ceph's own Python bindings. A worker keeps it between calls. Blocking."""

from __future__ import annotations

import contextlib
import errno
import importlib
import json
import re
import sys
from collections.abc import Iterator
from functools import cache
from typing import Any

from cluster.errors import Conflict, Unavailable
from cluster.message import Message
from cluster.process.base import not_installed
from cluster.storage.ceph import credentials
from cluster.storage.ceph.credentials import Credentials
from cluster.storage.definition import Storage
from cluster.storage.secrets import KEYRING

DEBIAN_PACKAGES = "/usr/lib/python3/dist-packages"  # the bindings come with ceph-common, and are not on PyPI
QUOTA_REACHED = Message("The Ceph pool is full. Delete volumes or snapshots, or raise its quota.")
OSD_FULL = Message(
    "An OSD of the Ceph pool is full. Delete volumes or snapshots, or add disks. "
    "To resume writes meanwhile, run 'ceph osd set-full-ratio 0.96', and restore 0.95 afterwards."
)
_NOT_A_NUMBER = re.compile(r'(?<=":)\s*-?(?:inf|nan)\b')  # invalid JSON, such as Ceph 18's read balance scores

_connection: dict[tuple[str | None, ...], Any] = {}  # at most one, by the settings that its credentials depend on


@cache
def binding(name: str) -> Any:
    """`rados`, `rbd` or `cephfs`. Raises Unavailable."""
    sys.path.append(DEBIAN_PACKAGES)
    try:
        return importlib.import_module(name)
    except ImportError:
        raise not_installed("rbd") from None
    finally:
        sys.path.pop()


@contextlib.contextmanager
def translated_errors() -> Iterator[None]:
    try:
        yield
    except (binding("rados").Error, binding("rbd").Error) as error:
        number = abs(getattr(error, "errno", None) or 0)
        if number == errno.ETIMEDOUT:
            raise Unavailable(Message("Ceph is not responding. Check its monitors and OSDs.")) from None
        if number in (errno.EDQUOT, errno.ENOSPC):
            raise Unavailable(QUOTA_REACHED if number == errno.EDQUOT else OSD_FULL) from None
        if number in (errno.EACCES, errno.EPERM):
            raise Unavailable(
                Message("Ceph denied access. Check the user name, the key and its capabilities.")
            ) from None
        raise (Conflict if number in (errno.EBUSY, errno.EEXIST) else Unavailable)(f"Ceph failed: {error}") from None


def connected(storage: Storage) -> Any:
    """A `rados.Rados`. Call it within `translated_errors`."""
    access = storage.runtime, storage.name, *map(storage.properties.get, ("monhost", "username", KEYRING))
    if access not in _connection:
        disconnect()
        _connection[access] = _connect(credentials.written(storage))
    return _connection[access]


def disconnect() -> None:
    if _connection:
        _connection.popitem()[1].shutdown()


def _connect(files: Credentials) -> Any:
    cluster = binding("rados").Rados(rados_id=files.user, conffile=files.conf)
    try:
        cluster.connect()
    except BaseException:
        cluster.shutdown()
        raise
    return cluster


def command(storage: Storage, prefix: str, **arguments: object) -> Any:
    """The monitors' answer to a command. Raises Unavailable."""
    with translated_errors():
        request = json.dumps({"prefix": prefix, "format": "json", **arguments})
        status, output, text = connected(storage).mon_command(request, b"")
        if status:
            raise binding("rados").OSError(f"{prefix}: {text}", errno=-status)
    return decoded(output)


def decoded(output: bytes) -> Any:
    """A command's JSON or text, or None."""
    text = output.decode(errors="replace")
    with contextlib.suppress(ValueError):
        return json.loads(text)
    with contextlib.suppress(ValueError):
        return json.loads(_NOT_A_NUMBER.sub("0", text))
    return text if text.strip() else None
