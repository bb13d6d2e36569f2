"""The interface that carries a link's address: its MTU, its bond, and other traffic on it."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from cluster.health.survey import LinkFacts
from cluster.node.host.interfaces import SYSFS_NET, beneath, list_interfaces, local_addresses


def link_facts(links: Mapping[int, str], loopback: bool) -> tuple[LinkFacts, ...]:
    """With `loopback`, all nodes are on this host, so there is no shared network."""
    interfaces = local_addresses()
    advice = {} if loopback else _advice()
    return tuple(
        LinkFacts(number, address, name, _mtu(name), *_bond(name), advice.get(address, ""))
        for number, address in sorted(links.items())
        for name in (interfaces.get(address, ""),)
    )


def mtu_of(address: str) -> int:
    """0 if unknown."""
    return _mtu(local_addresses().get(address, ""))


def _advice() -> dict[str, str]:
    return {row[key]: row["advice"] for row in list_interfaces() for key in ("address", "address6") if key in row}


def _mtu(interface: str) -> int:
    text = _read(SYSFS_NET / interface / "mtu") if interface else ""
    return int(text) if text.isdecimal() else 0


def _bond(interface: str) -> tuple[str, str]:
    """The mode and the LACP rate of the bond below an interface, or empty strings."""
    for name in sorted(beneath(interface)) if interface else ():
        mode = _read(SYSFS_NET / name / "bonding/mode").partition(" ")[0]
        if mode:
            return mode, _read(SYSFS_NET / name / "bonding/lacp_rate").partition(" ")[0]
    return "", ""


def _read(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8", errors="replace").strip()
    except OSError:
        return ""
