"""Elects the master, times the fences, and turns each round into one store transaction.

Safety does not depend on a single master: a transaction is conditional on the files that its round has read. A new
master can therefore take over immediately.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass

from cluster.availability import decisions, master, resources, rules, status
from cluster.availability.affinities import affinities
from cluster.availability.effects import Completed, Effect, Observation, PowerOff, Propose
from cluster.availability.files import COMMANDS, Files
from cluster.availability.inputs import Inputs
from cluster.availability.master import Move
from cluster.availability.reservations import unchanged_guests
from cluster.availability.resources import config_path, kind_of
from cluster.availability.status import NO_REPORT
from cluster.availability.timing import POWER_OFF_RETRY_S, RETRY_S, ROUND_S, STARTUP_GRACE_S, fence_delay_s
from cluster.guests import config, unfinished
from cluster.replica.operations import AnyOperation, Expire, Mkdir, Remove, Rename, Write

# The locks of operations that leave the guest intact when their node fails.
STALE_LOCKS = (
    "backup", "mounted", "migrate", "clone", "rollback", "snapshot", "snapshot-delete", "suspending", "suspended",
)  # fmt: skip


@dataclass(slots=True)
class _FenceProgress:
    serial: int
    seen_s: float  # when this node first saw the fence committed
    retry_s: float = -math.inf  # the earliest time for the next power-off attempt
    is_off: bool = False
    error: str = ""


class MasterRole:
    def __init__(self, node: str, files: Files) -> None:
        self._node, self._files = node, files
        self._fences: dict[str, _FenceProgress] = {}  # by node
        self._is_writing, self._failed_s = False, -math.inf
        self._imbalanced_since_s: float | None = None
        self._elected_s = math.inf
        self._last_trigger: object = None
        self.outcome: master.Outcome | None = None  # of the last round

    def master(self, observed: Observation) -> str | None:
        """The previous master while it is online, or else the first online node by name."""
        candidates = [node for node in sorted(observed.online) if self._files.agent(node) is not None]
        previous = self._files.status.master_node
        return previous if previous in candidates else next(iter(candidates), None)

    def fence_remaining_s(self, node: str, clock_s: float) -> float | None:
        """The time until the node's revoked lease and its watchdog have expired. None if it has no fence."""
        if node not in self._files.status.fences:
            return None
        agent = self._files.agent(node) or NO_REPORT
        return self._progress(node, clock_s).seen_s + fence_delay_s(agent.lease_s, agent.watchdog_s) - clock_s

    def on_completed(self, completed: Completed, observed: Observation) -> None:
        effect = completed.effect
        if not isinstance(effect, PowerOff):
            self._is_writing, self._failed_s = False, observed.clock_s if completed.error else -math.inf
        elif (progress := self._fences.get(effect.node)) and progress.serial == effect.serial:
            progress.retry_s, progress.error = observed.clock_s + POWER_OFF_RETRY_S, completed.error
            if not completed.error:
                progress.is_off = True

    def step(self, observed: Observation) -> list[Effect]:
        fences = self._files.status.fences
        self._fences = {node: self._progress(node, observed.clock_s) for node in fences}
        for node, fence in fences.items():
            if fence.proof:  # a power-off counts once: the node may have booted since
                self._fences[node].is_off = False
        if not observed.writable or self.master(observed) != self._node:
            self._imbalanced_since_s = None
            return []
        self._elected_s = min(self._elected_s, observed.clock_s)
        if observed.clock_s < self._elected_s + STARTUP_GRACE_S and None in map(self._files.agent, observed.online):
            return []
        effects: list[Effect] = []
        for node, progress in self._fences.items():
            if self._should_power_off(node, observed):
                progress.retry_s = math.inf
                effects.append(PowerOff(node, progress.serial))
        if self._is_due(observed) and (proposal := self._convert_groups() or self._round(observed)):
            self._is_writing, self._last_trigger = True, None
            effects.append(proposal)
        return effects

    def _is_due(self, observed: Observation) -> bool:
        """A round runs when the store, the membership or a fence has changed, and periodically for the loads."""
        if self._is_writing or observed.clock_s < self._failed_s + RETRY_S:
            return False
        fences = [(self._has_expired(node, observed), each.is_off, each.error) for node, each in self._fences.items()]
        trigger = self._files.tree.version, observed.online, fences, observed.clock_s // ROUND_S
        previous, self._last_trigger = self._last_trigger, trigger
        return trigger != previous

    def inputs(self, observed: Observation) -> Inputs:
        files, (hosts, guests) = self._files, observed.inventory()
        nodes = {*hosts, *(guest.node for guest in guests.values())}
        return Inputs(
            master=self._node,
            now_s=observed.wall_s,
            status=files.status,
            hosts=hosts,
            guests=guests,
            resources=files.resources,
            agents={node: agent for node in sorted(nodes) if (agent := files.agent(node))},
            rules=files.rules,
            settings=files.settings,
            commands=files.commands,
            lapsed=tuple(node for node in files.status.fences if self._has_expired(node, observed)),
            off=tuple(sorted(node for node, each in self._fences.items() if each.is_off)),
            troubles={node: each.error for node, each in self._fences.items() if each.error},
            uneven_s=0.0 if self._imbalanced_since_s is None else observed.clock_s - self._imbalanced_since_s,
        )

    def _progress(self, node: str, clock_s: float) -> _FenceProgress:
        """A new fence restarts the wait, because the node may have renewed its lease since the previous one."""
        serial, known = self._files.status.fences[node].serial, self._fences.get(node)
        return known if known and known.serial == serial else _FenceProgress(serial, clock_s)

    def _has_expired(self, node: str, observed: Observation) -> bool:
        left_s = self.fence_remaining_s(node, observed.clock_s)
        return left_s is not None and left_s <= 0

    def _should_power_off(self, node: str, observed: Observation) -> bool:
        """A node that has lost only its daemon gets until its lease expires to restart it."""
        current, progress = self._files.status, self._fences[node]
        if node not in observed.fenceable or node in observed.online or progress.is_off or current.fences[node].proof:
            return False
        if current.node_status.get(node) != "fence" or current.disarm or observed.clock_s < progress.retry_s:
            return False
        agent = self._files.agent(node) or NO_REPORT
        if not agent.is_active:
            return False  # without a lease, it runs no guarded guest
        return node not in observed.in_ring or (self._has_expired(node, observed) and not agent.watchdog_s)

    def _round(self, observed: Observation) -> Propose | None:
        files, inputs = self._files, self.inputs(observed)
        outcome = self.outcome = master.decide(inputs)
        if not outcome.is_imbalanced:
            self._imbalanced_since_s = None
        elif self._imbalanced_since_s is None:
            self._imbalanced_since_s = observed.clock_s
        if outcome.status == inputs.status and not inputs.commands:
            return None
        operations = [files.unchanged(resources.PATH), *files.replace(status.PATH, status.render(outcome.status))]
        if inputs.commands:
            operations += [files.unchanged(COMMANDS), Remove(COMMANDS)]
        if outcome.stopped:
            data = files.read(resources.PATH)
            for sid in outcome.stopped:
                data = resources.changed(data, sid, {"state": "stopped"})
            operations.append(Write(resources.PATH, data))
        for node, fence in outcome.status.fences.items():
            operations.append(files.unchanged(status.agent_path(node)))  # the proof depends on the node's status
            if fence.proof and (lock := files.tree.find(status.lock_path(node))) is not None:
                operations.append(Expire(status.lock_path(node), lock.version))
        if outcome.moves:
            apart = affinities(inputs.rules, inputs.hosts).apart
            operations += unchanged_guests(files, {each for move in outcome.moves for each in apart.get(move.sid, ())})
            for move in outcome.moves:
                operations += self._reassign(move) if move.how == "recover" else ()
            operations += decisions.record(files.tree, outcome.status.serial, inputs, outcome.moves)
        return Propose("master", tuple(operations), tuple(_log_lines(inputs.status, outcome)))

    def _reassign(self, move: Move) -> list[AnyOperation]:
        """Move a recovered guest's config to its new node, and clear a lock that died with the old one."""
        old, new = config_path(move.source, move.sid), config_path(move.target, move.sid)
        folder = Mkdir(new.rpartition("/")[0], parents=True)
        operations: list[AnyOperation] = [self._files.unchanged(old), folder, Rename(old, new)]
        guest = config.parse(self._files.read(old), kind_of(move.sid))
        if guest.main.get("lock") not in STALE_LOCKS:
            return operations
        if guest.main["lock"] == "migrate" or unfinished.read(guest) is None:
            unfinished.end(guest)  # the new owner finishes or undoes any other pending operation
        return [*operations, Write(new, config.render(guest))]

    def _convert_groups(self) -> Propose | None:
        files = self._files
        if (groups := files.tree.read(rules.GROUPS_PATH)) is None:
            return None
        old = [files.read(path) for path in (resources.PATH, rules.PATH)]
        resources_cfg, rules_cfg = rules.from_groups(groups, *old)
        operations = (
            files.unchanged(rules.GROUPS_PATH),
            *files.replace(resources.PATH, resources_cfg),
            *files.replace(rules.PATH, rules_cfg),
            Rename(rules.GROUPS_PATH, f"{rules.GROUPS_PATH}.old"),
        )
        return Propose("master", operations, ("The HA groups were converted to rules.",))


def _log_lines(before: status.Status, outcome: master.Outcome) -> Iterator[str]:
    for node in outcome.status.fences.keys() - before.fences:
        yield f"{node} is not responding, so its HA lease is revoked."
    yield from map(decisions.describe, outcome.moves)
    for sid, service in outcome.transitions:
        if service.state == "error":
            yield f"{sid} is in the error state. {service.reason}"
    for command in outcome.refused:
        yield f"The HA command '{command[:80]}' was refused."
