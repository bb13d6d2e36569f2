"""The addresses of Ceph monitors, as `monhost` and Ceph's `mon_host` list them. Pure."""

from __future__ import annotations

import ipaddress
import re

MONITORS_MAX = 32
# Ceph writes both protocols of one monitor in brackets: [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]
_GROUP = re.compile(r"\[(v[12]:(?:\[[^\]]*\]|[^\]])*)\]")
_ENTRY = re.compile(r"\[v[12]:(?:\[[^\[\]]*\]|[^\[\]])*\]|[^\s,;]+")
_ADDRESS = re.compile(r"(?:v[12]:)?(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9][A-Za-z0-9.-]*))(?::([0-9]{1,5}))?(?:/0)?")


def monitors(text: str) -> list[tuple[str, int]]:
    """Host and port of each monitor; port 0 stands for Ceph's defaults. Raises ValueError."""
    found = list(dict.fromkeys(map(_monitor, _addresses(text))))
    if not 0 < len(found) <= MONITORS_MAX:
        raise ValueError(text)
    return found


def protocols(text: str) -> set[str]:
    """The protocols, `v1` and `v2`, that the list states for the addresses in `monitors`."""
    return {word[:2] for word in _addresses(text) if word.startswith(("v1:", "v2:"))}


def _addresses(text: str) -> list[str]:
    """The first of each monitor."""
    return re.findall(r"[^\s,;]+", _GROUP.sub(lambda group: group[1].partition(",")[0], text))


def mon_host(text: str) -> str:
    """The list as Ceph's tools take it. Raises ValueError."""
    hosts = ((f"[{host}]" if ":" in host else host, port) for host, port in monitors(text))
    return ",".join(f"{host}:{port}" if port else host for host, port in hosts)


def with_host(text: str, address: str) -> str:
    return text if address in map(host_of, _ENTRY.findall(text)) else f"{text} {address}".strip()


def without_host(text: str, address: str) -> str:
    """The other entries keep their spelling."""
    return " ".join(each for each in _ENTRY.findall(text) if host_of(each) != address)


def host_of(entry: str) -> str:
    """One monitor's address without protocol and port. An invalid entry is returned unchanged."""
    try:
        return monitors(entry)[0][0]
    except ValueError:
        return entry


def _monitor(word: str) -> tuple[str, int]:
    found = _ADDRESS.fullmatch(word)
    if found is None or found[1]:
        host = str(ipaddress.IPv6Address(found[1] if found else word))
    else:
        host = str(ipaddress.IPv4Address(found[2])) if found[2].rpartition(".")[2].isdecimal() else found[2]
    port = int(found[3] or 0) if found else 0
    if port > 65535:
        raise ValueError(word)
    return host, port
