"""The IP settings of this host's interfaces, in /proc/sys/net."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from pathlib import Path

from cluster.network.vnets.forwarding import Sysctl


def read(setting: Sysctl) -> str:
    """Empty if the interface is gone, or the host has no IPv6."""
    try:
        return _path(setting).read_text().strip()
    except FileNotFoundError:
        return ""


def write(changes: Iterable[tuple[Sysctl, str]]) -> None:
    """Writes only what differs. Raises OSError."""
    for setting, value in list(changes):
        if read(setting) not in ("", value):
            with contextlib.suppress(FileNotFoundError):
                _path(setting).write_text(value)


def disable_ipv6(*interfaces: str) -> None:
    """Otherwise the host would take addresses and routes from router advertisements in the guests' network."""
    write(((6, each, "disable_ipv6"), "1") for each in interfaces)


def _path(setting: Sysctl) -> Path:
    version, interface, name = setting
    return Path(f"/proc/sys/net/ipv{version}/conf", interface, name)
