"""Chooses `interface-name-pinning` for a generated answer file, so that the NIC names in it exist. Pure."""

from __future__ import annotations

import re
from typing import Any

from cluster.first_boot.answer_network import Network
from cluster.first_boot.record import HostRecord
from cluster.message import Message

_NUMBERED = re.compile(r"nic\d+")
# The names that the installer can pin, without those that udev or the kernel assigns.
_PINNED = re.compile(r"(?!en[abcdiopsvxPX]|(lo|(eth|vmbr|bond)\d+)$)[A-Za-z]\w{1,14}", re.ASCII)


def choose(network: Network, source: HostRecord) -> tuple[dict[str, Any], list[str]]:
    """The table and its warnings. A new server's MAC addresses are unknown, so its NICs can only be numbered."""
    nics = [each for each in network.interfaces if each.type == "eth"]
    mapping = {f'"{each.mac.lower()}"': each.name for each in nics if each.mac and _PINNED.fullmatch(each.name)}
    unmapped = {network.nic, *(each.name for each in nics)} - {*mapping.values()}
    is_enabled = mapping or any(map(_NUMBERED.fullmatch, (*unmapped, *source.layout)))
    custom = sorted(each for each in unmapped if _PINNED.fullmatch(each) and not _NUMBERED.fullmatch(each))
    warning = Message(
        "Add the MAC addresses of these NICs to network.interface-name-pinning in the file: {names}.",
        names=", ".join(custom),
    )
    return {"enabled": True, "mapping": mapping} if is_enabled else {}, [warning] if custom else []
