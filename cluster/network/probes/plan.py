"""Selects the VLANs and virtual networks to test."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from cluster.errors import InvalidInput
from cluster.guests.config import Values
from cluster.guests.vlans import ID_MAX, vlans_of
from cluster.message import Message
from cluster.network.probes.model import Tags, key_of
from cluster.network.sdn.model import Sdn, Vnet

VLANS_MAX = 512  # of one test, for guests and for the request each
_SHORT_RANGE = 16  # of a longer trunk range, only the ends are tested
_RANGE = re.compile(r"([0-9]{1,9})(?:-([0-9]{1,9}))?")


@dataclass(frozen=True)
class Plan:
    """`everywhere` is tested on every bridge. `vnets` has the networks that belong to a VNet, by key."""

    tags: Tags
    everywhere: tuple[int, ...] = ()
    vnets: dict[str, Vnet] = field(default_factory=dict)
    skipped: int = 0

    @property
    def overlays(self) -> tuple[str, ...]:
        return tuple(vnet.name for vnet in self.vnets.values() if vnet.zone.type == "vxlan")


def plan(guests: Iterable[Values], sdn: Sdn, vlans: str = "", bridge: str = "") -> Plan:
    """Raises InvalidInput."""
    requested, vnets = parse_vlans(vlans), {}
    used = set(_used_by_guests(guests))
    for vnet in sdn.vnets.values():
        if vnet.zone.type == "vlan":
            vnets[key_of(vnet.zone.bridge, vnet.tag)] = vnet
            used.add((vnet.zone.bridge, vnet.tag))
        elif vnet.zone.type == "vxlan":
            vnets[key_of(vnet.name, 0)] = vnet
    tags: dict[str, set[int]] = {bridge: set(requested)} if bridge else {}
    for name, tag in sorted(used)[:VLANS_MAX]:
        tags.setdefault(name, set()).add(tag)
    ordered = {name: tuple(sorted(ids)) for name, ids in tags.items()}
    return Plan(ordered, () if bridge else requested, vnets, max(len(used) - VLANS_MAX, 0))


def parse_vlans(text: str) -> tuple[int, ...]:
    """IDs and ranges, separated by commas, semicolons or spaces. Raises InvalidInput."""
    found: set[int] = set()
    for item in filter(None, re.split(r"[,;\s]+", re.sub(r" ?[-\u2013] ?", "-", " ".join(text.split())))):
        match = _RANGE.fullmatch(item)
        first, last = sorted((int(match[1]), int(match[2] or match[1]))) if match else (0, 0)
        if first < 1 or last > ID_MAX:
            raise _invalid(Message("must be VLAN IDs from 1 to {max}, like 10;20-29", max=ID_MAX))
        found.update(range(first, last + 1))
        if len(found) > VLANS_MAX:
            raise _invalid(Message("must be at most {max} VLANs", max=VLANS_MAX))
    return tuple(sorted(found))


def _used_by_guests(guests: Iterable[Values]) -> Iterator[tuple[str, int]]:
    for values in guests:
        for vlan in vlans_of(values).values():
            if vlan.tag:
                yield vlan.parent, vlan.tag
            for first, last in vlan.trunks:
                ids = range(first, last + 1) if last - first < _SHORT_RANGE else (first, last)
                yield from ((vlan.parent, tag) for tag in ids)


def _invalid(reason: str) -> InvalidInput:
    return InvalidInput(Message("{key}: {reason}.", key="vlans", reason=reason), fields={"vlans": reason})
