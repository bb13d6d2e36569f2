"""Changes the links of a running cluster, one at a time, pending confirmation.

Each step commits a corosync.conf, reloads it, and waits until all nodes are connected. This task reverts a failed
change while the store is writable; otherwise every node reverts it after the timeout (`trial.py`)."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Protocol

from cluster.corosync import conf
from cluster.errors import Conflict, InvalidInput, NoQuorum, Unavailable
from cluster.membership.configuration import CHANGED_MEANWHILE, NO_QUORUM, read_configuration
from cluster.membership.host import BaseHost
from cluster.membership.links.plan import LinkPlan, LinkStep
from cluster.membership.links.trial import Trial, confirmed
from cluster.membership.workflow.clock import Clock
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import Run, Step, TaskLog, UndoStep, Workflow, run
from cluster.message import Message, joined
from cluster.model import LinkState
from cluster.replica.machine import CONFIGURATION

STEP_S = 30.0
POLL_S = 0.1


class LinkHost(BaseHost, Protocol):
    """Implemented by `cluster/node/links/host.py`."""

    async def commit_links(self, document: bytes, expected_digest: str, trial: Trial | None) -> None:
        """Commits corosync.conf, with the trial if given, and reloads it. Raises NoQuorum, Conflict, OutcomeUnknown."""

    async def trial(self) -> Trial | None: ...

    async def confirm(self) -> None:
        """Deletes the trial. Raises NoQuorum, NotFound, Conflict, OutcomeUnknown."""

    async def go_back(self) -> None:
        """Commits the fallback and deletes the trial, if there is one. Raises NoQuorum."""

    async def missing_addresses(self, needed: tuple[tuple[str, str], ...]) -> tuple[tuple[str, str], ...]:
        """The (node, address) pairs that are not configured on their node."""

    async def link_states(self) -> Mapping[int, tuple[LinkState, ...]]:
        """The latest link states, by node ID."""


async def change_links(
    host: LinkHost, plan: LinkPlan, trial: Trial, at_once: bool, journal: Journal, task: TaskLog, clock: Clock
) -> None:
    """With `at_once`, the change is confirmed as soon as all nodes are connected. Raises TaskFailed."""
    await run(_Changing(host, plan, trial, at_once, clock).workflow(), journal, task)


def undo_steps(host: LinkHost, *, at_start: bool = False) -> dict[str, UndoStep]:
    """With `at_start` the store is not open, so the trial is left to time out."""

    async def go_back(facts: Mapping[str, str]) -> str | None:
        if "trial" not in facts:
            return ""
        if at_start:
            return "An unconfirmed link change is reverted automatically after its timeout."
        await host.go_back()
        return None

    return {"arm": UndoStep(Message("Restore the previous links"), go_back)}


class _Changing:
    def __init__(self, host: LinkHost, plan: LinkPlan, trial: Trial, at_once: bool, clock: Clock) -> None:
        self._host, self._plan, self._trial, self._at_once, self._clock = host, plan, trial, at_once, clock

    def workflow(self) -> Workflow:
        first, *others = self._plan.steps
        return Workflow(
            "links",
            [
                Step(
                    "check", Message("Check that all nodes are online and have their new addresses"), self._check, 20.0
                ),
                Step("arm", first.title, partial(self._change, first, armed=False), STEP_S),
                *(
                    Step(f"link{index}", each.title, partial(self._change, each, armed=True), STEP_S)
                    for index, each in enumerate(others, 1)
                ),
                Step("confirm", Message("Wait for confirmation"), self._confirm, self._trial.lasts_s + 2 * STEP_S),
            ],
            [],
            undo_steps(self._host),
            "The links were changed.",
        )

    async def _check(self, run: Run) -> None:
        state = await self._host.store_state()
        if not state.writable:
            raise NoQuorum(Message("The links cannot be changed now: {reason}", reason=state.reason or NO_QUORUM))
        absent = {node.name for node in self._plan.fallback.nodes()} - await self._host.online_nodes()
        if absent:
            raise Conflict(
                Message("All nodes must be online to change links. Offline: {names}.", names=", ".join(sorted(absent)))
            )
        missing = await self._host.missing_addresses(self._plan.needed)
        if missing:
            lacking = (Message("{node} does not have {address}", node=node, address=ip) for node, ip in missing)
            raise InvalidInput(
                Message("{problems}. Configure the addresses on the nodes first.", problems=joined(lacking, "; "))
            )
        await self._host.check_configuration(self._trial.wanted.encode())  # intermediate files only lack a link
        for warning in self._plan.warnings:
            run.log(warning)

    async def _change(self, step: LinkStep, run: Run, *, armed: bool) -> str:
        stored = await read_configuration(self._host)
        if not armed:
            if conf.parse(stored.data).config_version >= step.document.config_version:
                raise Conflict(CHANGED_MEANWHILE)
            run.note(trial=self._trial.id)
            self._trial = self._trial.from_now(self._clock.unix_s())
            await self._host.cluster_log(
                f"link change started by {run.user}, to be confirmed in {self._trial.lasts_s} s"
            )
        await self._host.commit_links(
            conf.render(step.document).encode(), stored.digest, None if armed else self._trial
        )
        began_s = self._clock.monotonic_s()
        while True:
            pending = unheard(step.document, await self._host.link_states())
            if await self._confirmed():
                return "OK, confirmed"
            if not pending:
                break
            run.last_status = pending
            await self._clock.sleep(POLL_S)
        return f"OK, all nodes are connected after {self._clock.monotonic_s() - began_s:.1f} s"

    async def _confirmed(self) -> bool:
        """A user may confirm before all links are up. Raises Unavailable if the change was reverted."""
        if await self._host.trial() is not None:
            return False
        if not await self._is_wanted():
            raise Unavailable(Message("the change timed out and was reverted"))
        return True

    async def _is_wanted(self) -> bool:
        stored = await self._host.store_read(CONFIGURATION)
        return stored is not None and stored.data in (self._trial.wanted.encode(), confirmed(self._trial))

    async def _confirm(self, run: Run) -> str:
        if await self._host.trial() is not None:
            if self._at_once:
                await self._host.confirm()
                return "OK, all changed links are up"
            left_s = self._trial.deadline_s - self._clock.unix_s()
            run.log(f"Confirm the change within {left_s:.0f} s, or it is reverted.")
        while await self._host.trial() is not None:
            await self._clock.sleep(POLL_S)
        if not await self._is_wanted():
            raise Unavailable(
                Message("the change was not confirmed in time, so all nodes reverted to the previous links")
            )
        return "OK, confirmed"


def unheard(document: conf.Document, link_states: Mapping[int, tuple[LinkState, ...]]) -> str:
    """Describes the first link that does not match `document` yet, or returns ""."""
    nodes = document.nodes()
    for node in nodes:
        states = {(state.peer_id, state.link): state for state in link_states.get(node.node_id, ())}
        for peer in nodes:
            for link in peer.links:
                state = states.pop((peer.node_id, link.number), None)
                if peer is not node and (state is None or not state.connected or state.peer_address != link.address):
                    return f"{node.name} cannot reach {peer.name} at {link.address} on link {link.number} yet"
        if states:
            peer_id, number = next(iter(states))
            return f"{node.name} still uses link {number} to node {peer_id}"
    return ""
