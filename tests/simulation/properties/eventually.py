"""E1-E5: the liveness properties, checked after all faults are healed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.replica.effects import Done, Refused
from cluster.replica.replica import Phase

if TYPE_CHECKING:
    from tests.simulation.judge import Judge


def e1_a_healed_majority_takes_writes(judge: Judge) -> str | None:
    """The probe is submitted while the other nodes are still down."""
    return None if judge.world.was_probed() else "a healed majority did not take a write within a minute"


def e2_all_nodes_are_identical(judge: Judge) -> str | None:
    world = judge.world
    dead = sorted(set(world.votes) - set(world.processes))
    if dead:
        return f"nodes {dead} do not run in the end"
    replicas = world.voters()
    stuck = [(r.node_id, r.phase.value, r.reason) for r in replicas if r.phase is not Phase.ACTIVE]
    if stuck:
        return f"not writable in the end: {stuck}"
    first = replicas[0].machine
    for machine in (replica.machine for replica in replicas[1:]):
        if machine.log.commit != first.log.commit:
            return "the histories differ in the end"
        if machine.tree.entries != first.tree.entries:
            return "the trees differ in the end"
        if list(machine.remembered) != list(first.remembered):
            return "the remembered outcomes differ in the end"
    if first.electorate != world.votes:
        return f"the voters are {first.electorate}, not {world.votes}"
    return None


def e3_every_outcome_is_known(judge: Judge) -> str | None:
    """Every request eventually has an outcome, and every acknowledged one is in the log."""
    request = judge.world.requests.submitted.values()
    unsettled = [one.request_id for one in request if one.outcome is None]
    if unsettled:
        return f"never answered: {unsettled}"
    for one in request:
        place = judge.applied_at.get(one.request_id)
        if isinstance(one.outcome, Done | Refused) and (place is None or place > judge.commit_index()):
            return f"{one.request_id} was answered and is lost"
    return None


def e4_every_reader_is_answered(judge: Judge) -> str | None:
    waiting = judge.world.clients.waiting_reads
    return f"readers still wait: {waiting}" if waiting else None


def e5_returning_nodes_catch_up(judge: Judge) -> str | None:
    for node_id in judge.world.still_down:
        process = judge.world.processes.get(node_id)
        if process is not None and process.replica.machine.log.commit.index != judge.commit_index():
            return f"node {node_id} is still at {process.replica.machine.log.commit.index} of {judge.commit_index()}"
    return None


EVENTUALLY = (
    e1_a_healed_majority_takes_writes, e2_all_nodes_are_identical, e3_every_outcome_is_known,
    e4_every_reader_is_answered, e5_returning_nodes_catch_up,
)  # fmt: skip
