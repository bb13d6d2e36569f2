"""Whether a guest's volume is on a storage. A CephFS is also used by bind mounts and by directory storages in it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cluster.formats.paths import normal_path
from cluster.storage.definition import MOUNTS, Storage


def prefixes(name: str, defined: Sequence[Storage]) -> tuple[str, ...]:
    """Of the volume IDs and host paths on the storage. A removed one is assumed to have had the default path."""
    path = next((each.path for each in defined if each.name == name), f"{MOUNTS}/{name}")
    mount = (f"{normal_path(path)}/",) if path else ()
    return f"{name}:", *mount, *(f"{each.name}:" for each in defined if any_below([each.path], mount))


def any_below(volumes: Iterable[str], starts: tuple[str, ...]) -> bool:
    return any(f"{normal_path(each)}/".startswith(starts) for each in volumes)
