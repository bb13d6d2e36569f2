"""The status rows of guests. What follows from a config is computed only when that config changes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from cluster.control.guest_requests import GuestStatus
from cluster.model import NodeState
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.status import listing
from cluster.node.status.guest_states import state_on


class GuestRows:
    """The rows are shared: do not change them."""

    def __init__(self, files: GuestFiles) -> None:
        self._files, self.node = files, files.node
        self._stopped = files.index(self._stopped_row)

    def select(
        self, nodes: Mapping[str, NodeState], now_s: float, guest_id: int = 0, node: str = "", kind: str = ""
    ) -> Iterator[GuestStatus]:
        """In ID order. `guest_id`, `node` and `kind` narrow the list."""
        every = self._stopped()
        for row in filter(None, [every.get(guest_id)]) if guest_id else every.values():
            owner = row["node"]
            if node in ("", owner) and kind in ("", row["type"]):
                host = nodes.get(owner)
                yield listing.current_row(row, host, state_on(host, row["vmid"]), now_s)

    def _stopped_row(self, guest_id: int) -> GuestStatus:
        node, kind = self._files.ids()[guest_id]
        row = listing.stopped_row(guest_id, node, kind, self._files.settings(guest_id))
        if guest_id in self._files.adopted(kind):
            row["adopted"] = 1
        return row
