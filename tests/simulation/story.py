"""Explains a failing seed: the violation, the events before it, the affected requests and each node's state."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator

from tests.simulation.mutants import mutated
from tests.simulation.properties.always import holds
from tests.simulation.run import Verdict, simulate
from tests.simulation.world import World

LINES_BEFORE = 40
MENTIONS_MAX = 30


class Trace:
    """Collects the lines of a run."""

    def __init__(self) -> None:
        self.lines: list[str] = []

    def __call__(self, line: str) -> None:
        self.lines.append(line)

    def about(self, request_id: str) -> list[str]:
        word = re.compile(rf"\b{re.escape(request_id)}\b")
        return [line for line in self.lines if word.search(line)]


def explain(seed: int, mutant: str = "", *, whole: bool = False) -> int:
    """Returns the exit status."""
    trace, worlds = Trace(), list[World]()
    with mutated(mutant):
        verdict = simulate(seed, trace, on_world=worlds.append)
    for line in explained(verdict, trace, worlds[0], whole=whole):
        print(line)
    return 1 if verdict.finding else 0


def explained(verdict: Verdict, trace: Trace, world: World, *, whole: bool) -> Iterator[str]:
    if whole:
        yield from trace.lines
    if not verdict.finding:
        yield f"seed {verdict.seed}: nothing found in {verdict.simulated_s / 3600:.2f} cluster-hours"
        yield f"{verdict.faults} faults, {verdict.answers} answers; {sum(verdict.coverage.values())} sightings"
        return
    if not whole:
        yield f"... {max(0, len(trace.lines) - LINES_BEFORE)} lines before; --whole shows them"
        yield from deque(trace.lines, LINES_BEFORE)
    yield ""
    yield f"FOUND in seed {verdict.seed}, at {world.clock.now_s:.4f} s of it: {verdict.finding}"
    yield from _requests(verdict, trace, world)
    yield from _nodes(world)


def _requests(verdict: Verdict, trace: Trace, world: World) -> Iterator[str]:
    """The calls, events and disks of each request that the violation names, by ID or by value."""
    words = set(re.findall(r"\br\d+\b", verdict.finding))
    values = set(re.findall(r"\bv\d+\b", verdict.finding))
    calls = [call for call in world.clients.calls if call.value in values or call.request_id in words]
    words |= {call.request_id for call in calls if call.request_id}
    for call in calls[:MENTIONS_MAX]:
        yield f"  call     {call}"
    for request_id in sorted(words):
        place = world.judge.applied_at.get(request_id)
        request = world.requests.submitted.get(request_id)
        outcome = request.outcome if request is not None else "nobody asked"
        yield f"  request  {request_id}: outcome {outcome}; in the order at {place}"
        for line in trace.about(request_id)[:MENTIONS_MAX]:
            yield f"             {line}"
        if place in world.judge.order:
            point = world.judge.order[place]
            holders = [node_id for node_id, disk in sorted(world.disks.items()) if holds(disk, point)]
            yield f"             on the disks of nodes {holders} now"


def _nodes(world: World) -> Iterator[str]:
    yield f"  network  sides {world.network.side}; voters by configuration {world.votes}"
    for node_id, disk in sorted(world.disks.items()):
        process = world.processes.get(node_id)
        durable = disk.load()
        last = durable.suffix[-1].point if durable.suffix else durable.snapshot.point
        on_disk = f"disk kept {durable.snapshot.point.index}, last {last.epoch}.{last.index}"
        if process is None:
            yield f"  node {node_id}   not running; {on_disk}"
            continue
        replica = process.replica
        log, view = replica.machine.log, replica.view
        phase = replica.phase.value + (" (paused)" if process.paused else "")
        yield (
            f"  node {node_id}   {phase}, epoch {view.epoch}, "
            f"committed {log.commit.index}, last {log.last.epoch}.{log.last.index}; acks heard {view.acked}; {on_disk}"
        )
