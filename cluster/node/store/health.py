"""Connects the scrub, the digest comparison and the recovery to the store and the status group."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping

from cluster.node.lifecycle import NodeService
from cluster.node.signals import Signal
from cluster.node.status.board import Board
from cluster.node.status.messages import Compared
from cluster.node.store.comparison import Comparison
from cluster.node.store.local_store import LocalStore
from cluster.node.store.recovery import Recovery
from cluster.node.store.scrubbing import Scrubber
from cluster.replica.effects import Committed
from cluster.replica.replica import Replica


class StoreHealth(NodeService):
    """`send` multicasts to the status group. `busy` returns whether a workflow is using the store."""

    def __init__(
        self,
        local_store: LocalStore,
        board: Board,
        scrub_every_s: float,
        busy: Callable[[], bool],
        send: Callable[[Compared], None],
    ) -> None:
        self._local_store = local_store
        self._replica: Replica | None = None
        self._was_writable = False
        self.changed: Signal[[str]] = Signal()  # the new `trouble`
        self.writable_changed: Signal[[]] = Signal()
        self.recovery = Recovery(local_store, busy, self.changed.emit, time.monotonic)
        self.comparison = Comparison(
            lambda: local_store.replica.node_id,
            self._commit_index,
            self._electorate,
            send,
            self._call_later,
            self._on_mismatch,
        )
        self.scrubbing = Scrubber(local_store, scrub_every_s, self.comparison.start_round)
        board.subscribe(Compared, self.comparison.on_digest)
        local_store.committed.connect(self._on_commit)
        local_store.phase_changed.connect(self._on_phase)

    @property
    def trouble(self) -> str:
        return self.recovery.trouble

    async def watch(self) -> None:
        await asyncio.gather(self.recovery.watch(), self.scrubbing.watch())

    def _on_commit(self, changes: tuple[Committed, ...], whole: bool) -> None:
        if whole or self._local_store.replica is not self._replica:
            self._reset_digests()
        else:
            for change in changes:
                self.comparison.digests.add(change)

    def _on_phase(self) -> None:
        """A node that has just become writable compares its store with the others."""
        if self._local_store.replica is not self._replica:
            self._reset_digests()
        writable, before = self._local_store.replica.writable, self._was_writable
        self._was_writable = writable
        if writable and not before and self._local_store.clustered:
            self.comparison.start_round()
        if writable != before:
            self.writable_changed.emit()

    def _reset_digests(self) -> None:
        self._replica = self._local_store.replica
        self.comparison.digests.reset(self._replica.machine.tree, self._replica.machine.log.commit.index)

    def _commit_index(self) -> int:
        local_store = self._local_store
        if not local_store.is_open or not local_store.replica.writable or local_store.replica.blank:
            return -1
        return local_store.replica.machine.log.commit.index

    def _electorate(self) -> Mapping[int, int]:
        return self._local_store.replica.machine.electorate

    def _call_later(self, delay_s: float, call: Callable[[], None]) -> None:
        asyncio.get_running_loop().call_later(delay_s, call)

    def _on_mismatch(self, reason: str, outvoted: bool) -> None:
        if outvoted:
            self._local_store.fail(reason, damaged=True)
        else:
            self.recovery.halt(reason)
