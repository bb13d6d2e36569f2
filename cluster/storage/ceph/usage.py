"""Which storages and volumes are on Ceph. A CephFS is also used by bind mounts and by directory storages in it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from cluster.formats import ceph_monitors
from cluster.formats.paths import normal_path
from cluster.storage.definition import MOUNTS, Storage

KINDS = ("rbd", "cephfs")


def is_on_cluster(kind: str, settings: Mapping[str, str], monitors: str) -> bool:
    """Also if the storage names these monitors as if the cluster were external."""
    return kind in KINDS and (not (hosts := settings.get("monhost")) or bool(_hosts(monitors) & _hosts(hosts)))


def prefixes(name: str, defined: Sequence[Storage]) -> tuple[str, ...]:
    """Of the volume IDs and host paths on the storage. A removed one is assumed to have had the default path."""
    path = next((each.path for each in defined if each.name == name), f"{MOUNTS}/{name}")
    mount = (f"{normal_path(path)}/",) if path else ()
    return f"{name}:", *mount, *(f"{each.name}:" for each in defined if any_below([each.path], mount))


def any_below(volumes: Iterable[str], starts: tuple[str, ...]) -> bool:
    return any(f"{normal_path(each)}/".startswith(starts) for each in volumes)


def _hosts(text: str) -> set[str]:
    try:
        return {host for host, _ in ceph_monitors.monitors(text)}
    except ValueError:
        return set()
