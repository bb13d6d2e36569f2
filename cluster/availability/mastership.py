"""Who is the master, what it has waited for, and its round as one change of the store.

Nothing rests on there being one master: a change names the files that it was decided on, and is refused where one of
them is another by now. So the next master begins at once.
"""

from __future__ import annotations

import math

from cluster.availability import decisions, master, resources, rules, status
from cluster.availability.affinities import affinities
from cluster.availability.effects import Effect, Ended, Propose, Sight, SwitchOff
from cluster.availability.files import COMMANDS, Files
from cluster.availability.master import Move
from cluster.availability.reservations import unchanged_guests
from cluster.availability.situation import Situation
from cluster.availability.status import UNHEARD
from cluster.availability.timing import AGAIN_S, GREETING_S, ROUND_S, SWITCH_OFF_AGAIN_S, certain_after_s
from cluster.guests import config, unfinished
from cluster.guests.keys import Kind
from cluster.replica.operations import AnyOperation, Expire, Mkdir, Remove, Rename, Write

# Of work that died with its node, and leaves the guest whole.
DEAD_LOCKS = (
    "backup", "mounted", "migrate", "clone", "rollback", "snapshot", "snapshot-delete", "suspending", "suspended",
)  # fmt: skip


class Mastership:
    def __init__(self, node: str, files: Files) -> None:
        self._node, self._files = node, files
        self._seen: dict[tuple[str, int], float] = {}  # by fence, since when this node knows it to be committed
        self._switching: dict[tuple[str, int], float] = {}  # when it may be tried next
        self._off: set[tuple[str, int]] = set()
        self._troubles: dict[tuple[str, int], str] = {}
        self._is_writing, self._failed_s = False, -math.inf
        self._uneven_s: float | None = None
        self._first_s = math.inf
        self._round_of: object = None
        self.outcome: master.Outcome | None = None  # of its last round

    def master(self, sight: Sight) -> str | None:
        """The one before if it is there, else the first by name."""
        able = [node for node in sorted(sight.online) if self._files.agent(node) is not None]
        return self._files.status.master_node if self._files.status.master_node in able else next(iter(able), None)

    def certain_in_s(self, node: str, clock_s: float) -> float | None:
        """Until its revoked lease is over; None for one that is not revoked."""
        fence, agent = self._files.status.fences.get(node), self._files.agent(node) or UNHEARD
        if fence is None:
            return None
        return (
            self._seen.get((node, fence.serial), clock_s) + certain_after_s(agent.lease_s, agent.watchdog_s) - clock_s
        )

    def ended(self, ended: Ended, sight: Sight) -> None:
        if isinstance(ended.effect, SwitchOff):
            key = ended.effect.node, ended.effect.serial
            self._switching[key], self._troubles[key] = sight.clock_s + SWITCH_OFF_AGAIN_S, ended.error
            if not ended.error:
                self._off.add(key)
        else:
            self._is_writing, self._failed_s = False, sight.clock_s if ended.error else -math.inf

    def step(self, sight: Sight) -> list[Effect]:
        fences = self._files.status.fences
        keys = [(node, fence.serial) for node, fence in fences.items()]
        self._seen = {key: self._seen.get(key, sight.clock_s) for key in keys}
        self._switching = {key: at_s for key, at_s in self._switching.items() if key in self._seen}
        self._troubles = {key: error for key, error in self._troubles.items() if key in self._seen and error}
        self._off = {key for key in self._off if key in self._seen and not fences[key[0]].proof}
        if not sight.writable or self.master(sight) != self._node:
            self._uneven_s = None
            return []
        self._first_s = min(self._first_s, sight.clock_s)
        if sight.clock_s < self._first_s + GREETING_S and None in map(self._files.agent, sight.online):
            return []
        effects: list[Effect] = [SwitchOff(*key) for key in keys if self._is_to_switch_off(key, sight)]
        self._switching |= {(each.node, each.serial): math.inf for each in effects if isinstance(each, SwitchOff)}
        if self._is_due(sight) and (proposal := self._without_groups() or self._round(sight)):
            self._is_writing, self._round_of = True, None
            effects.append(proposal)
        return effects

    def _is_due(self, sight: Sight) -> bool:
        """When the store, the nodes or a proof have changed; for loads, now and then."""
        if self._is_writing or sight.clock_s < self._failed_s + AGAIN_S:
            return False
        lapsed = [self._has_lapsed(node, sight) for node in self._files.status.fences]
        now = self._files.tree.version, sight.online, lapsed, {*self._off}, {**self._troubles}, sight.clock_s // ROUND_S
        before, self._round_of = self._round_of, now
        return now != before

    def situation(self, sight: Sight) -> Situation:
        files, (hosts, guests) = self._files, sight.survey()
        nodes = {*hosts, *(guest.node for guest in guests.values())}
        return Situation(
            self._node, sight.wall_s, files.status, hosts, guests, files.resources,
            {node: agent for node in sorted(nodes) if (agent := files.agent(node))}, files.rules, files.settings,
            files.commands, tuple(node for node in files.status.fences if self._has_lapsed(node, sight)),
            tuple(sorted(node for node, _ in self._off)), {key[0]: error for key, error in self._troubles.items()},
            0.0 if self._uneven_s is None else sight.clock_s - self._uneven_s,
        )  # fmt: skip

    def _has_lapsed(self, node: str, sight: Sight) -> bool:
        left_s = self.certain_in_s(node, sight.clock_s)
        return left_s is not None and left_s <= 0

    def _is_to_switch_off(self, key: tuple[str, int], sight: Sight) -> bool:
        """A node that only lacks its daemon has until its lease ends to bring it back."""
        node, now = key[0], self._files.status
        if node not in sight.switchable or node in sight.online or key in self._off or now.fences[node].proof:
            return False
        if now.node_status.get(node) != "fence" or now.disarm or sight.clock_s < self._switching.get(key, -math.inf):
            return False
        agent = self._files.agent(node) or UNHEARD
        if not agent.is_active:
            return False  # it holds no lease, and has nothing to do with high availability now
        return node not in sight.in_ring or (self._has_lapsed(node, sight) and not agent.watchdog_s)

    def _round(self, sight: Sight) -> Propose | None:
        files, now = self._files, self.situation(sight)
        outcome = self.outcome = master.decide(now)
        if not outcome.is_uneven:
            self._uneven_s = None
        elif self._uneven_s is None:
            self._uneven_s = sight.clock_s
        if outcome.status == now.status and not now.commands:
            return None
        operations = [files.unchanged(resources.PATH), *files.writing(status.PATH, status.render(outcome.status))]
        if now.commands:
            operations += [files.unchanged(COMMANDS), Remove(COMMANDS)]
        if outcome.stopped:
            data = files.tree.read(resources.PATH) or b""
            for sid in outcome.stopped:
                data = resources.changed(data, sid, {"state": "stopped"})
            operations.append(Write(resources.PATH, data))
        for node, fence in outcome.status.fences.items():
            operations.append(files.unchanged(status.agent_path(node)))
            if fence.proof and (lock := files.tree.find(status.lock_path(node))) is not None:
                operations.append(Expire(status.lock_path(node), lock.version))
        if outcome.moves:
            apart = affinities(now.rules, now.hosts).apart
            operations += unchanged_guests(files, {each for move in outcome.moves for each in apart.get(move.sid, ())})
        for move in outcome.moves:
            operations += self._taking(move) if move.how == "recover" else ()
        if outcome.moves:
            operations += decisions.keeping(files.tree, outcome.status.serial, now, outcome.moves)
        said = [
            *(
                f"{node} is not responding, so its HA lease is revoked."
                for node in outcome.status.fences.keys() - now.status.fences
            ),
            *map(decisions.sentence, outcome.moves),
            *(f"{sid} is in the error state. {each.reason}" for sid, each in outcome.steps if each.state == "error"),
            *(f"The HA command '{command[:80]}' was refused." for command in outcome.refused),
        ]
        return Propose("master", tuple(operations), tuple(said))

    def _taking(self, move: Move) -> list[AnyOperation]:
        kind = Kind.MACHINE if move.sid.startswith("vm:") else Kind.CONTAINER
        name = f"{kind.folder}/{resources.guest_of(move.sid)}.conf"
        old, new = f"nodes/{move.source}/{name}", f"nodes/{move.target}/{name}"
        folder = Mkdir(new.rpartition("/")[0], parents=True)
        moving: list[AnyOperation] = [self._files.unchanged(old), folder, Rename(old, new)]
        found = config.parse(self._files.tree.read(old) or b"", kind)
        if found.main.get("lock") not in DEAD_LOCKS:
            return moving
        if found.main["lock"] == "migrate" or unfinished.read(found) is None:
            unfinished.end(found)  # other work that is noted is settled by the node that has the guest next
        return [*moving, Write(new, config.render(found))]

    def _without_groups(self) -> Propose | None:
        files = self._files
        if (groups := files.tree.read(rules.GROUPS_PATH)) is None:
            return None
        old = [files.tree.read(path) or b"" for path in (resources.PATH, rules.PATH)]
        of_resources, of_rules = rules.from_groups(groups, *old)
        operations = [*files.writing(resources.PATH, of_resources), *files.writing(rules.PATH, of_rules)]
        kept = Rename(rules.GROUPS_PATH, f"{rules.GROUPS_PATH}.old")
        return Propose(
            "master",
            (files.unchanged(rules.GROUPS_PATH), *operations, kept),
            ("The HA groups were converted to rules.",),
        )
