"""Finds the guests whose configurations refer to a storage."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from cluster.guests import ownership, unfinished
from cluster.guests.config import GuestConfig, render
from cluster.guests.requirements import snippets
from cluster.node.guests.config.files import GuestFiles
from cluster.storage.ceph import usage
from cluster.storage.definition import Storage

_RAW_SETTING = re.compile(r"^(?:args:|lxc\.).*", re.MULTILINE)
_PATH = re.compile(r"""/[^\s,:"']+""")


def guests_on(storages: Iterable[str], defined: Sequence[Storage], guests: GuestFiles) -> set[int]:
    """Stopped guests count too, because the state of those on an offline node is unknown."""
    prefixes = tuple({each for storage in storages for each in usage.prefixes(storage, defined)})
    candidates = {vmid for each in prefixes for vmid in guests.containing(each.lower().rstrip("/"), own_only=False)}
    return {each for each in candidates if usage.any_below(_volumes(guests.find(each).config, each), prefixes)}


def _volumes(guest: GuestConfig, vmid: int) -> list[str]:
    raw = " ".join(_RAW_SETTING.findall(render(guest).decode(errors="replace")))
    disks = (each.volume for each in ownership.references(guest, vmid))
    return [*disks, *unfinished.volumes(guest), *snippets(guest.main), *_PATH.findall(raw)]
