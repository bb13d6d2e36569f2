"""Submits write requests, and retries them with the same ID until their outcome is final."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from cluster.model import Member
from cluster.replica.effects import NotSent, Outcome, Unknown
from cluster.replica.events import Expired, Proposed
from cluster.replica.operations import AnyOperation, Command, encode_body

if TYPE_CHECKING:
    from tests.simulation.process import Process
    from tests.simulation.world import World

TIMEOUT_S = 10.0

Settled = Callable[["Request"], None]


class Request:
    """A write request. `retry_failed` forces a retry after FAILED, and `retry_unknown` after UNKNOWN."""

    def __init__(
        self,
        request_id: str,
        operations: tuple[AnyOperation, ...],
        time_ms: int,
        retry_failed: bool,
        retry_unknown: bool,
    ) -> None:
        self.request_id, self.operations, self.time_ms = request_id, operations, time_ms
        self.retry_failed, self.retry_unknown = retry_failed, retry_unknown
        self.tries = 0
        self.was_unknown = False
        self.waiting_on: set[Member] = set()
        self.outcome: Outcome | None = None
        self.then: Settled = lambda request: None


class Requests:
    def __init__(self, world: World) -> None:
        self.world = world
        self.submitted: dict[str, Request] = {}
        self.open: dict[str, Request] = {}

    def submit(
        self,
        operations: tuple[AnyOperation, ...],
        *,
        then: Settled | None = None,
        retry_failed: bool = False,
        retry_unknown: bool = True,
        node_id: int | None = None,
    ) -> Request:
        """`then` is called once, when it is settled."""
        request_id = f"r{len(self.submitted) + 1}"
        request = Request(request_id, operations, int(self.world.clock.now_s * 1000), retry_failed, retry_unknown)
        request.then = then or request.then
        self.submitted[request_id] = self.open[request_id] = request
        self.send(request, node_id)
        if self.world.rng.random() < 0.03:
            self.send(request)  # a concurrent duplicate
        return request

    def send(self, request: Request, node_id: int | None = None) -> None:
        """Send the request to a node, or retry later if none is running."""
        world = self.world
        running = [one for one in world.processes if one in world.votes and not world.processes[one].paused]
        if request.outcome is not None:
            return
        if not running:
            world.clock.after(1.0, self.send, request)
            return
        process = world.processes[node_id if node_id in running else world.rng.choice(running)]
        if request.was_unknown:
            world.judge.saw("S8 duplicate request after UNKNOWN")
        request.tries += 1
        if world.told is not None:
            world.tell(f"node {process.member.node_id} is asked {request.request_id}, try {request.tries}")
        request.waiting_on.add(process.member)
        command = Command(
            request.request_id, process.member.node_id, request.time_ms, "alice@pve", "api", request.operations
        )
        process.feed(Proposed(request.request_id, encode_body(command)))
        if process.member in request.waiting_on:
            world.clock.after(TIMEOUT_S, self._expire, request, process)

    def _expire(self, request: Request, process: Process) -> None:
        if process.member in request.waiting_on:
            process.feed(Expired(request.request_id))

    def answered(self, process: Process, request_id: str, outcome: Outcome) -> None:
        request = self.submitted.get(request_id)
        if request is None or process.member not in request.waiting_on:
            return
        request.waiting_on.discard(process.member)
        request.was_unknown |= isinstance(outcome, Unknown)
        self.world.judge.saw_answer(process, request, outcome)
        if isinstance(outcome, Unknown) and not request.retry_unknown and not request.waiting_on:
            self._settle(request, outcome)
        elif isinstance(outcome, Unknown | NotSent):
            must_retry = request.tries > 1 or request.retry_failed or isinstance(outcome, Unknown)
            if must_retry or self.world.rng.random() < 0.5:
                self.world.clock.after(self.world.rng.uniform(0.3, 4.0), self.send, request)  # perhaps to another node
            else:
                self._settle(request, outcome)
                self.world.judge.saw_given_up(request)
        else:
            self._settle(request, outcome)

    def _settle(self, request: Request, outcome: Outcome) -> None:
        first = request.outcome is None
        if first or not isinstance(outcome, Unknown | NotSent):
            request.outcome = outcome
        if first:
            self.open.pop(request.request_id, None)
            request.then(request)

    def connection_lost(self, member: Member) -> None:
        """Retry the requests that were waiting on a dead process."""
        for request in [one for one in self.open.values() if member in one.waiting_on]:
            request.waiting_on.discard(member)
            self.world.clock.after(0.5, self.send, request)
