"""Reads the ticket, CSRF and corosync keys.

During a join the store is briefly empty. The previous ticket keys then stay in use, so that the browser can follow it.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from cluster.errors import Unavailable
from cluster.node.access.tickets import TicketKeys
from cluster.replica.tree import Tree

TICKET_KEY, TICKET_PUBLIC_KEY, CSRF_KEY = "priv/authkey.key", "authkey.pub", "pve-www.key"
TICKET_FORMER_KEY = "authkey.pub.old"


class Keys:
    def __init__(self, tree: Callable[[], Tree], authkey: Path) -> None:
        self._tree, self._authkey = tree, authkey
        self._parsed: tuple[tuple[bytes, bytes, bytes | None], TicketKeys] | None = None

    def tickets(self) -> TicketKeys:
        tree = self._tree()
        private, public = tree.read(TICKET_KEY), tree.read(TICKET_PUBLIC_KEY)
        if private is None or public is None:
            if self._parsed is not None:
                return self._parsed[1]
            raise Unavailable("This node has no ticket keys yet.")
        found = (private, public, tree.read(TICKET_FORMER_KEY))
        if self._parsed is None or self._parsed[0] != found:
            entry = tree.find(TICKET_KEY)
            self._parsed = (found, TicketKeys(*found, entry.mtime_s if entry is not None else None))
        return self._parsed[1]

    def csrf(self) -> bytes:
        key = self._tree().read(CSRF_KEY)
        if key is None:
            raise Unavailable("This node has no CSRF key yet.")
        return key

    def corosync(self) -> bytes:
        return corosync_key(self._authkey)


def corosync_key(path: Path) -> bytes:
    """The secret that all members share; empty on a standalone node."""
    try:
        return path.read_bytes()
    except OSError:
        return b""
