"""The VLANs that a guest's NICs ask for, and the names of the interfaces that provide them. Pure.

A NIC with `tag` or `trunks` is never attached to the bridge that its config names, but to a VLAN bridge linked to it.
The names depend only on the config, so they are the same on every node (docs/decisions/networks.md).
"""

from __future__ import annotations

import contextlib
import hashlib
import re
from dataclasses import dataclass
from functools import lru_cache

from cluster.errors import InvalidInput
from cluster.guests.config import Values
from cluster.guests.keys import Kind, series_name
from cluster.guests.properties import Properties, parse_properties
from cluster.message import Message, joined

ID_MAX, NAME_MAX = 4094, 15
_RANGE = re.compile(r"([0-9]{1,9})(?:-([0-9]{1,9}))?")


@dataclass(frozen=True, slots=True)
class Vlan:
    """`tag` is 0 for a NIC that has only `trunks`, which are ranges of IDs with both ends included.

    `vnet` is set for the VNet of a VLAN zone, which gives the VLAN bridge its name."""

    parent: str
    tag: int
    trunks: tuple[tuple[int, int], ...] = ()
    vnet: str = ""

    @property
    def bridge(self) -> str:
        """The bridge that the NIC is attached to."""
        readable = self.vnet or f"{self.parent}v{self.tag}"
        return readable if len(readable) <= NAME_MAX and not self.trunks else f"qvb{self._digest}"

    @property
    def parent_port(self) -> str:
        """The end of the veth pair that is in the parent."""
        return f"qvp{self._digest}"

    @property
    def uplink(self) -> str:
        """The end of the veth pair that is in the VLAN bridge."""
        return f"qvu{self._digest}"

    @property
    def _digest(self) -> str:
        ranges = ";".join(f"{first}-{last}" for first, last in self.trunks)
        return hashlib.sha256(f"{self.parent}/{self.tag}/{ranges}{self.vnet}".encode()).hexdigest()[:12]


def vlan_of(key: str, nic: Properties) -> Vlan | None:
    """None for an untagged NIC, or one without a bridge. Raises InvalidInput."""
    if "bridge" not in nic:
        return None
    tag = nic.get("tag", "0")
    if not re.fullmatch("[0-9]{1,9}", tag) or int(tag) > ID_MAX:
        raise _invalid(key, "tag", Message("must be a whole number from 0 to {max}", max=ID_MAX))
    trunks = _trunks(key, nic.get("trunks", ""))
    return Vlan(nic["bridge"], int(tag), trunks) if int(tag) or trunks else None


def bridge_of(key: str, nic: Properties) -> str:
    """The bridge that a NIC is attached to; empty if it has none. Raises InvalidInput."""
    vlan = vlan_of(key, nic)
    return vlan.bridge if vlan else nic.get("bridge", "")


def vlans_of(values: Values) -> dict[str, Vlan]:
    """By config key. Invalid NICs are left out: `bridge_of` refuses them when the guest starts."""
    found = {}
    for key, value in values.items():
        with contextlib.suppress(InvalidInput):
            if series_name(key) == "net" and (vlan := vlan_of(key, parse_properties(value))):
                found[key] = vlan
    return found


def bridges_by_tap(guest_id: int, values: Values) -> dict[str, str]:
    """The VLAN bridge of each tagged NIC of a VM."""
    return {Kind.MACHINE.device(guest_id, int(key[3:])): vlan.bridge for key, vlan in vlans_of(values).items()}


@lru_cache(maxsize=256)  # a start reads each NIC many times
def _trunks(key: str, text: str) -> tuple[tuple[int, int], ...]:
    return tuple(sorted({_range(key, item.strip()) for item in text.split(";") if item.strip()}))


def _range(key: str, text: str) -> tuple[int, int]:
    match = _RANGE.fullmatch(text)
    first, last = sorted((int(match[1]), int(match[2] or match[1]))) if match else (0, 0)
    if first < 1 or last > ID_MAX:
        raise _invalid(key, "trunks", Message("must be VLAN IDs from 1 to {max}, like 10;20-29", max=ID_MAX))
    return first, last


def _invalid(key: str, option: str, fault: str) -> InvalidInput:
    reason = joined([option, fault])
    return InvalidInput(Message("{key}: {reason}.", key=key, reason=reason), fields={key: reason})
