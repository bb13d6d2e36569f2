"""Adds and removes nodes one at a time, and declares nodes lost without verifying that they are."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from cluster.replica.effects import Done
from cluster.replica.events import DeclaredLost
from cluster.replica.machine import CONFIGURATION, StateMachine
from cluster.replica.operations import Remove, Write
from tests.simulation.process import configuration, nodelist

if TYPE_CHECKING:
    from tests.simulation.world import World

# Frees space for the nodelist in a full store.
FILES = [f"f{number}" for number in range(5)]
FREE_SPACE = tuple(Remove(f"{folder}{file}", missing_ok=True) for folder in ("", "d0/", "d1/", "d2/") for file in FILES)


class Administrator:
    def __init__(self, world: World) -> None:
        self.world = world
        self.busy = False
        self.retired: list[int] = []

    def add_node(self) -> None:
        world = self.world
        node_id = max(one for one in world.disks if one < 900) + 1
        if len(set(world.network.side.values())) > 1:
            world.judge.saw("S10 join during partition")
        self._reconfigure({**world.votes, node_id: 1}, lambda: self._install(node_id))

    def _install(self, node_id: int) -> None:
        self.world.judge.saw("newcomer")
        self.busy = False
        self.world.add_disk(node_id)
        self.world.boot(node_id)

    def remove_node(self) -> None:
        world = self.world
        victim = world.rng.choice(sorted(world.votes))
        process = world.processes.get(victim)
        if process is not None and process.replica.machine.proposals.pending:
            world.judge.saw("S11 removal of a proposer")
        votes = {node_id: count for node_id, count in world.votes.items() if node_id != victim}
        self._reconfigure(votes, lambda: self._retire(victim))

    def declare_lost(self, victim: int) -> None:
        """Repeat the declaration in every partition until one can write, and then remove the node."""
        self.busy = True
        self.world.tell(f"node {victim} is declared lost")
        self.world.clock.after(3 * self.world.timings.reform_s, self._declare, victim)  # after the view change

    def _declare(self, victim: int) -> None:
        world = self.world
        others = [process for node_id, process in sorted(world.processes.items()) if node_id in world.votes]
        if any(process.replica.writable for process in others):
            votes = {node_id: count for node_id, count in world.votes.items() if node_id != victim}
            self._reconfigure(votes, lambda: self._retire(victim))
            return
        for process in others:
            if process.member.node_id != victim:
                process.feed(DeclaredLost(victim))
        world.clock.after(0.5, self._declare, victim)

    def _retire(self, node_id: int) -> None:
        """Power off a removed node once no voter depends on it, in memory or on disk."""
        world = self.world
        running = [world.processes[voter].replica for voter in world.votes if voter in world.processes]
        on_disk = any(node_id in electorate for voter in world.votes for electorate in self.in_force(voter))
        if not running or on_disk or any(replica.depends_on(node_id) for replica in running):
            world.clock.after(0.5, self._retire, node_id)
            return
        world.judge.saw("removal")
        self.retired.append(node_id)
        self.busy = False
        world.cut_power(node_id)

    def in_force(self, node_id: int) -> list[dict[int, int]]:
        """The node's committed and pending electorates, on disk and in memory."""
        found = [one.votes for one in StateMachine(self.world.disks[node_id].load(), nodelist).electorates()]
        if node_id in self.world.processes:
            replica = self.world.processes[node_id].replica
            found += [one.votes for one in replica.machine.electorates()]
            found += [replica.view.proposed_change.after] if replica.view.proposed_change is not None else []
        return found

    def _reconfigure(self, votes: dict[int, int], then: Callable[[], None]) -> None:
        self.world.votes, self.busy = votes, True
        self.world.judge.ever_configured.update(votes)
        write = (*FREE_SPACE, Write(CONFIGURATION, configuration(votes)))
        self.world.requests.submit(write, retry_failed=True, then=lambda request: self._written(request.outcome, then))

    def _written(self, outcome: object, then: Callable[[], None]) -> None:
        assert isinstance(outcome, Done), f"the nodelist could not be written: {outcome}"
        then()
