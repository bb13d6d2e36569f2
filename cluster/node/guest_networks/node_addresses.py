"""The addresses of the cluster's nodes, which are the default VXLAN peers."""

from __future__ import annotations

import contextlib
import ipaddress
import json
from collections.abc import Callable
from pathlib import Path

from cluster.model import ClusterState


class NodeAddresses:
    """A node announces its address only while its daemon runs, but its guests run without it. So the last known
    addresses are kept in `file`."""

    def __init__(self, node: str, address: str, state: Callable[[], ClusterState | None], file: Path) -> None:
        self._node, self._address, self._state, self._file = node, address, state, file
        self._known: dict[str, str] = {}
        with contextlib.suppress(OSError, ValueError, AttributeError):
            self._known = {name: _canonical(str(each)) for name, each in json.loads(file.read_bytes()).items()}
        self._saved = self._known

    def current(self) -> dict[str, str]:
        """By node name. A node that has never announced an IP address is missing."""
        state = self._state()
        announced = {each.name: each.address for each in state.guest_nodes} if state else self._known
        found = {
            name: _canonical(address) or self._known.get(name, "")
            for name, address in (announced | {self._node: self._address}).items()
        }
        self._known = {name: address for name, address in found.items() if address}
        return self._known

    def save(self) -> None:
        if (known := self._known) != self._saved:
            with contextlib.suppress(OSError):  # a full disk must not stop the guests' networks
                self._file.with_suffix(".new").write_text(json.dumps(known))
                self._file.with_suffix(".new").replace(self._file)
                self._saved = known


def _canonical(address: str) -> str:
    try:
        return "" if "%" in address else str(ipaddress.ip_address(address))
    except ValueError:
        return ""
