"""Previews and commits a restore. Every request that writes earlier content goes through here."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial

from cluster.conflicts import TRIES, read_modify_write
from cluster.control.store_requests import Restored, StoreConflictRestore, StoreRestore
from cluster.errors import Changed, Conflict
from cluster.message import Message
from cluster.node.access.sessions import SessionRegistry
from cluster.node.guests.status.watch import GuestWatch
from cluster.node.status.publisher import Publisher
from cluster.node.store.editor import Editor
from cluster.node.store.local_store import LocalStore
from cluster.replica.effects import Done
from cluster.replica.operations import Expect
from cluster.store_files.restore.past import Past
from cluster.store_files.restore.plan import Plan, plan_restore


@dataclass(frozen=True)
class Restorer:
    store: LocalStore
    editor: Editor
    publisher: Publisher
    watcher: GuestWatch
    sessions: SessionRegistry

    def planner(self, path: str | None) -> Callable[[Past], Plan]:
        """For a thread: it plans against a copy of the current state."""
        nodes = self.publisher.state.nodes if self.publisher.state is not None else ()
        # The published state may lag behind this node's own guests.
        machines = (*self.watcher.states(), *(each for node in nodes for each in node.machines))
        running = frozenset(each.guest_id for each in machines)
        return partial(plan_restore, self.store.tree.copy(), path, running, self.sessions.issued_until_s())

    async def carry_out(
        self,
        make_plan: Callable[[], Awaitable[Plan]],
        request: StoreRestore | StoreConflictRestore,
        conditions: Sequence[Expect] = (),
    ) -> Restored:
        """Plans again after a concurrent write, such as a login. A request ID stands for one attempt only."""

        async def attempt() -> Restored:
            return await self._commit(await make_plan(), request, conditions)

        return await read_modify_write(attempt, tries=1 if request.request_id else TRIES)

    async def _commit(
        self, plan: Plan, request: StoreRestore | StoreConflictRestore, conditions: Sequence[Expect]
    ) -> Restored:
        result: Restored = {
            "revision": None,
            "paths": plan.paths,
            "deleted": plan.deleted,
            "skipped": plan.skipped,
            "returning": plan.returning,
            "warnings": plan.warnings,
            "plan": plan.digest,
        }
        if request.dry_run:
            return result
        if isinstance(outcome := self.store.replica.outcome(request.request_id or ""), Done):  # a retry
            return {**result, "revision": [outcome.revision.epoch, outcome.revision.index]}
        if request.plan and request.plan != plan.digest:
            raise Changed(Message("The configuration has changed since the preview. Review the preview again."))
        if plan.refusal:
            raise Conflict(plan.refusal)
        if not plan.operations:
            return result
        return {**result, "revision": await self.editor.commit([*conditions, *plan.operations], request)}
