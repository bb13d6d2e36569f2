"""The record that locks a former member out of its cluster's Ceph. It contains the monitors' addresses.

A former member does not know the cluster's newer guests, so their disks look unused. It keeps the storages and their
keys nevertheless, because the cluster may be lost.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import lru_cache

from cluster.ceph import config
from cluster.formats import ceph_conf
from cluster.formats.text import read_text
from cluster.storage import definition
from cluster.storage.ceph import usage

PATH = "ceph-lockout"

Read = Callable[[str], bytes | None]  # a file of the store


def on_leaving(read: Read, node: str, members: Collection[str]) -> dict[str, bytes]:
    """The files to write. The last member still owns its Ceph."""
    monitors = _monitors(read)
    return {PATH: f"{monitors}\n".encode()} if monitors and set(members) != {node} else {}


def on_restoring(restored: Read, current: Read) -> bytes | None:
    """The record for a copy of a configuration, whose cluster may still run, unless this node owns that Ceph."""
    is_same = config.fsid_in(current(config.CONF)) == config.fsid_in(restored(config.CONF))
    is_owner = is_same and current(config.DEPLOYMENT) and current(PATH) is None
    monitors = _monitors(restored)
    return f"{monitors}\n".encode() if monitors and not is_owner else restored(PATH)


def on_rewinding(then: Read, now: Read) -> bytes | None:
    """The record that returns with an earlier `storage.cfg`, unless this node manages Ceph by now."""
    return then(PATH) if now(PATH) is None and not now(config.DEPLOYMENT) and storages(then) else None


def storages(read: Read) -> frozenset[str]:
    """Those on the Ceph that this or the former cluster has deployed, including directories in a CephFS."""
    monitors = _monitors(read)
    return frozenset() if monitors is None else _storages(monitors, read(definition.PATH) or b"")


def _monitors(read: Read) -> str | None:
    if (record := read(PATH)) is not None:
        return record.decode(errors="replace").strip()
    return _configured_monitors(read(config.CONF) or b"") if read(config.DEPLOYMENT) else None


@lru_cache(maxsize=1)
def _configured_monitors(conf: bytes) -> str:
    return ceph_conf.monitors_of(ceph_conf.parse(read_text(conf, "cp1252").text), "admin")


@lru_cache(maxsize=1)
def _storages(monitors: str, storage_cfg: bytes) -> frozenset[str]:
    defined = definition.storages(storage_cfg)
    direct = (each.name for each in defined if usage.is_on_cluster(each.kind, each.properties, monitors))
    prefixes = {each for name in direct for each in usage.prefixes(name, defined)}
    return frozenset(each.name for each in defined if f"{each.name}:" in prefixes)
