"""Compares the nodes' trees by digest at the same log index, to detect a forged file or faulty memory.

Digests of recent changes are kept, so that nodes at different indexes can be compared. A node that differs from the
majority is resynchronized. If no version has a majority, this node stops writing.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Mapping

from cluster.message import Message
from cluster.node.status.messages import Compared
from cluster.replica import electorate as votes
from cluster.replica.effects import Committed
from cluster.replica.entries import TreeIndex
from cluster.store.schema import CHECKSUM_BYTES, digest, tree_checksum

DIGESTS_MAX = 4096
ROUNDS_MAX = 16
RETRIES = 2  # without a majority; a node that has just joined missed the earlier digests
RESPOND_AFTER_S, DECIDE_AFTER_S = 1.0, 3.0  # the first delay lets a pending change arrive

log = logging.getLogger(__name__)


class Digests:
    """The digest of the tree after each of the latest changes."""

    def __init__(self) -> None:
        self._sums: dict[int, int] = {}  # by inode
        self._total = 0
        self._after: deque[tuple[int, bytes]] = deque(maxlen=DIGESTS_MAX)  # log index, digest

    def reset(self, tree: TreeIndex, index: int) -> None:
        self._sums = {entry.inode: int.from_bytes(tree_checksum(entry)) for entry in tree.walk()}
        self._total = 0
        for each in self._sums.values():
            self._total ^= each
        self._after.clear()
        self._after.append((index, self._digest(tree.version)))

    def add(self, change: Committed) -> None:
        if change.applied is None:
            return
        for inode in change.applied.removed:
            self._total ^= self._sums.pop(inode, 0)
        for entry in change.applied.entries:
            checksum = int.from_bytes(tree_checksum(entry))
            self._total ^= self._sums.get(entry.inode, 0) ^ checksum
            self._sums[entry.inode] = checksum
        self._after.append((change.point.index, self._digest(change.version)))

    def at(self, index: int) -> bytes | None:
        """The tree's digest at this commit index, or None if it is no longer retained."""
        return next((found for after, found in reversed(self._after) if after <= index), None)

    def _digest(self, version: int) -> bytes:
        return digest(self._total.to_bytes(CHECKSUM_BYTES), version.to_bytes(8, "big"))


class Comparison:
    """`commit_index` returns -1 while the store is not writable. `on_mismatch(reason, outvoted)` is called if this node
    differs from the others; `outvoted` means that they have a majority."""

    def __init__(
        self,
        node_id: Callable[[], int],
        commit_index: Callable[[], int],
        electorate: Callable[[], Mapping[int, int]],
        send: Callable[[Compared], None],
        call_later: Callable[[float, Callable[[], None]], object],
        on_mismatch: Callable[[str, bool], None],
    ) -> None:
        self.digests = Digests()
        self._node_id, self._commit_index, self._electorate = node_id, commit_index, electorate
        self._send, self._call_later, self._on_mismatch = send, call_later, on_mismatch
        self._rounds: dict[int, dict[int, bytes]] = {}  # log index → node id → digest

    def start_round(self) -> None:
        """Multicast this node's digest. The other nodes respond with theirs at the same index."""
        index = self._commit_index()
        if index >= 0 and index not in self._rounds:
            self._open_round(index)
            self._respond(index)

    def on_digest(self, node_id: int, message: Compared) -> None:
        if message.index not in self._rounds:
            self._open_round(message.index)
            self._call_later(RESPOND_AFTER_S, lambda: self._respond(message.index))
        self._rounds[message.index].setdefault(node_id, message.digest)

    def _open_round(self, index: int) -> None:
        while len(self._rounds) >= ROUNDS_MAX:
            del self._rounds[next(iter(self._rounds))]
        self._rounds[index] = {}
        self._call_later(DECIDE_AFTER_S, lambda: self._decide(index))

    def _respond(self, index: int) -> None:
        own = self.digests.at(index) if index <= self._commit_index() else None
        if own is not None and index in self._rounds:
            self._rounds[index][self._node_id()] = own
            self._send(Compared(index, own))

    def _decide(self, index: int, retries: int = RETRIES) -> None:
        digests = self._rounds.pop(index, {})
        own = digests.get(self._node_id())
        if own is None or len(set(digests.values())) == 1 or self._commit_index() < 0:
            return
        groups = [{node_id for node_id in digests if digests[node_id] == value} for value in set(digests.values())]
        majority = next((side for side in groups if votes.is_majority(self._electorate(), side)), None)
        if majority is None and retries:
            self._rounds[index] = digests
            self._call_later(DECIDE_AFTER_S, lambda: self._decide(index, retries - 1))
            self._send(Compared(index, own))
        elif majority is None:
            self._on_mismatch(
                Message(
                    "The nodes disagree on the content of revision {index}, and no version has a majority.", index=index
                ),
                False,
            )
        elif self._node_id() not in majority:
            self._on_mismatch(
                Message("This node's files differ from the majority's at revision {index}.", index=index), True
            )
        else:
            log.error(
                "Nodes %s do not have what a majority has at revision %d.", sorted(digests.keys() - majority), index
            )
