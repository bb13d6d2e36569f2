"""Which permissions a NIC needs, and whether the hosts' bridges need any."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import lru_cache

from cluster.formats.key_values import lines_of, read_pair
from cluster.formats.sections import is_boolean, is_true
from cluster.network.sdn.files import ACCESS, PATHS, RUNNING, Read, parse_objects, parse_running
from cluster.network.sdn.identifiers import HOST_ZONE

_KEY = "restrict-bridges"


def bridges_are_restricted(read: Read) -> bool:
    """An unreadable value restricts."""
    pairs = filter(None, map(read_pair, lines_of(read(ACCESS) or b"")))
    return any(key.lower() == _KEY and (is_true(value) or not is_boolean(value)) for key, value in pairs)


def render_access(restricted: bool) -> bytes:
    return f"{_KEY}: {int(restricted)}\n".encode()


def zones_of(read: Read, bridge: str) -> list[str]:
    """The applied and the pending zone of a VNet. `localnetwork` for any other name."""
    return _zones(read(RUNNING) or b"", read(PATHS["vnets"]) or b"").get(bridge, [HOST_ZONE])


@lru_cache(maxsize=4)
def _zones(running: bytes, pending: bytes) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for vnets in (parse_running(running).config.vnets, parse_objects(pending)):
        for name, settings in vnets.items():
            if (zone := settings.get("zone")) and zone not in found.get(name, ()):
                found.setdefault(name, []).append(zone)
    return found


def paths_of(bridge: str, tag: int, trunks: Iterable[tuple[int, int]], with_entries: Collection[str]) -> list[str]:
    """The ACL paths on which a NIC needs SDN.Use, below the path `bridge`. Without a tag it is in the untagged network.

    VLANs that are not `with_entries` have the same permissions, so the first one stands for all."""
    vlans, reached = list[int](), 0
    for first, last in sorted(trunks):
        vlans += range(max(first, reached + 1), last + 1)
        reached = max(reached, last)
    paths = [f"{bridge}/{each}" for each in (vlans if with_entries else vlans[:1])]
    inheriting = [each for each in paths if each not in with_entries]
    return [f"{bridge}/{tag}" if tag else bridge, *inheriting[:1], *(each for each in paths if each in with_entries)]
