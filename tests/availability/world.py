"""Hosts with guests and watchdogs around the replicas of `tests/simulation`: every renewal and change of high
availability passes the real store's core, on its pretended network and disks.

A guest counts as running from when it begins until it is killed or its host loses power, also while that host hangs.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from cluster.availability import resources
from cluster.availability.agent import leaving
from cluster.availability.effects import Ended, Guard, Propose, Renew, Sight, SwitchOff, Work
from cluster.availability.files import Files
from cluster.availability.member import Member
from cluster.availability.situation import Guest, Host
from cluster.availability.timing import WATCHDOG_S, Timing
from cluster.node.store.operations import writes
from cluster.replica.effects import Done
from cluster.replica.events import Expired, Proposed, ReadAsked, ReadGivenUp
from cluster.replica.operations import Command, Mkdir, Rename, encode_body
from cluster.replica.snapshot import Snapshot
from cluster.replica.tree import Tree
from cluster.store.base import first_point
from tests.simulation.disk import WatchedDisk
from tests.simulation.process import configuration
from tests.simulation.world import LINEAGE, World

TIMING = Timing(4.0)
TICK_S, SILENT_S, GATE_S, STORE_S = 0.7, 8.0, 20.0, 5.0


def conf_path(node: str, sid: str) -> str:
    return f"nodes/{node}/{'qemu-server' if sid.startswith('vm:') else 'lxc'}/{resources.guest_of(sid)}.conf"


class Unjudged:
    """The store's own properties are judged by its own simulation."""

    electorate: dict = {}
    ever_configured: set = set()
    wiped: set = set()

    def __getattr__(self, name):
        return lambda *arguments: None


@dataclass
class Machine:
    """`rate` is how fast its clock goes. `life` counts its boots; what an earlier one began never ends."""

    name: str
    node_id: int
    has_watchdog: bool = True
    has_fence_device: bool = False
    is_on: bool = False
    hangs: bool = False
    rate: float = 1.0
    life: int = 0
    running: set[str] = field(default_factory=set)
    order: Guard = Guard()
    orders: int = 0
    stuck_until_s: float = 0.0  # its hypervisor does nothing before
    daemon: Daemon | None = None
    held: list = field(default_factory=list)


class Daemon:
    def __init__(self, cluster: Cluster, machine: Machine) -> None:
        self.cluster, self.machine, self.process = cluster, machine, cluster.processes[machine.node_id]
        self.files = Files(lambda: self.process.replica.machine.tree)
        self.member = Member(machine.name, self.files)
        self.busy: set[str] = set()
        self.gates: dict[str, tuple[float, Callable[[str], None]]] = {}
        self.held: list = []
        self.then: Callable[[], None] | None = None
        self.after(cluster.dice.random() * TICK_S, self._tick)

    def after(self, delay_s: float, call, *arguments) -> None:
        self.cluster.clock.after(delay_s, self.do, call, *arguments)

    def do(self, call, *arguments) -> None:
        if self.process.paused and self.process.alive:
            self.held.append((call, *arguments))
        elif self.process.alive:
            call(*arguments)

    def sight(self) -> Sight:
        cluster, machine, replica = self.cluster, self.machine, self.process.replica
        ring = cluster.network.hosts[machine.node_id].ring
        online = frozenset(cluster.names[each] for each in replica.members if not cluster.is_silent(each))
        is_stuck = cluster.clock.now_s < machine.stuck_until_s
        return Sight(
            cluster.clock.now_s * machine.rate, int(cluster.clock.now_s), TIMING, replica.writable, online,
            lambda: cluster.survey(self.files, online), frozenset(map(cluster.names.get, ring.nodes if ring else ())),
            cluster.switchable, frozenset(() if is_stuck else machine.running), frozenset(self.busy),
            unseen=frozenset(("vm", "ct") if is_stuck else ()), indispensable=len(cluster.names) <= 2,
        )  # fmt: skip

    def _tick(self) -> None:
        self.after(TICK_S, self._tick)
        self.step()

    def hear(self, effect, error: str = "", watchdog_s: float = 0.0) -> None:
        self.member.hear(Ended(effect, error, watchdog_s), self.sight())
        self.step()

    def step(self) -> None:
        sight = self.sight()
        for effect in self.member.step(sight):
            if isinstance(effect, Work):
                self.busy.add(effect.sid)
            self.after(0.0, self.PERFORM[type(effect)], self, effect)
        for sid, (until_s, then) in list(self.gates.items()):
            if (passes := self.member.agent.may_start(sid, sight)) or self.cluster.clock.now_s > until_s:
                del self.gates[sid]
                then("" if passes else "no lease")
        if self.then and self.member.agent.has_left(sight):
            then, self.then = self.then, None
            self.after(0.0, then)

    # --- the store ----------------------------------------------------------------------------------------------------

    def ask(self, event, give_up, then: Callable[[str], None]) -> None:
        name = self.cluster.expect(lambda error: (self.cluster.answering(self, error), self.after(0.0, then, error)))
        self.after(STORE_S, lambda: (self.process.feed(give_up(name)), self.cluster.answer(name, "no answer")))
        self.process.feed(event(name))

    def propose(self, operations, then: Callable[[str], None] = lambda error: None) -> None:
        def proposed(name: str) -> Proposed:
            return Proposed(
                name, encode_body(Command(name, self.machine.node_id, 0, "root@pam", "ha", tuple(operations)))
            )

        self.ask(proposed, Expired, then)

    def _renew(self, effect: Renew) -> None:
        self.ask(ReadAsked, ReadGivenUp, lambda error: self.hear(effect, error))

    def _propose(self, effect: Propose) -> None:
        def ended(error: str) -> None:
            for line in () if error else effect.said:
                self.cluster.tell(f"{self.machine.name}: {line}")
            self.cluster.takeovers += 0 if error else sum(isinstance(each, Rename) for each in effect.operations)
            self.hear(effect, error)

        self.cluster.proposed(self, effect, ended)

    # --- the host -----------------------------------------------------------------------------------------------------

    def _guard(self, effect: Guard) -> None:
        self.cluster.guard(self.machine, effect)
        self.hear(effect, "", WATCHDOG_S if self.machine.has_watchdog else 0.0)

    def _switch_off(self, effect: SwitchOff) -> None:
        def switch() -> None:
            if not (error := "no answer" if self.cluster.dice.random() < self.cluster.failing else ""):
                self.cluster.power_off(effect.node)
            self.after(0.01, self.hear, effect, error)

        self.cluster.clock.after(self.cluster.dice.uniform(0.1, 2.0), switch)

    def _work(self, work: Work) -> None:
        def ended(error: str) -> None:
            self.busy.discard(work.sid)
            self.hear(work, error)

        if error := self.cluster.refusal(self.machine.name, work):
            self.after(0.1, ended, error)
        elif work.action == "start":
            self.start(work.sid, ended)
        else:
            moved = [conf_path(self.machine.name, work.sid), conf_path(work.target, work.sid)]
            moving = [Mkdir(moved[1].rpartition("/")[0], parents=True), Rename(*moved)]
            then = (lambda: self.propose(moving, ended)) if work.target else (lambda: ended(""))
            self.cluster.hypervisor(self.machine, lambda: self.machine.running.discard(work.sid), self, then)

    def start(self, sid: str, ended: Callable[[str], None]) -> None:
        def passed(error: str) -> None:
            if error:
                self.after(0.0, ended, error)
            else:
                self.cluster.hypervisor(
                    self.machine, lambda: self.cluster.begin(self.machine, sid), self, lambda: ended("")
                )

        self.gates[sid] = self.cluster.clock.now_s + GATE_S, passed
        self.step()

    def start_by_hand(self, sid: str) -> None:
        if sid not in self.busy and self.files.owner(sid) == self.machine.name:
            self.busy.add(sid)
            self.start(sid, lambda error: self.busy.discard(sid))

    PERFORM = {Renew: _renew, Propose: _propose, Guard: _guard, SwitchOff: _switch_off, Work: _work}


class Cluster(World):
    """Every host is off at first. `files` are in the store."""

    def __init__(self, seed: int, names: list[str], files: dict[str, bytes], told=None) -> None:
        self.names = dict(enumerate(names, 1))
        self.machines = {name: Machine(name, node_id) for node_id, name in self.names.items()}
        self._files, self._expected, self._count = files, {}, 0
        self.switchable: frozenset[str] = frozenset()
        self.failing, self.takeovers = 0.0, 0
        self.fenced_itself: list[str] = []
        self.paused_s: dict[int, float] = {}
        super().__init__(seed, len(names), told)
        self.judge, self.requests, self.clients, self.versions_mix = Unjudged(), self, self, False

    def _form(self, votes: dict[int, int]) -> None:
        tree, self.votes = Tree(), votes
        tree.apply(
            Command("first", 1, 0, "", "", tuple(writes({"corosync.conf": configuration(votes), **self._files})))
        )
        for node_id in votes:
            entries = tuple(entry for entry in tree.entries.values() if entry.inode)
            snapshot = Snapshot(first_point(LINEAGE), tree.version, 0, entries, dict(votes))
            self.disks[node_id] = WatchedDisk(LINEAGE, node_id, snapshot, blank=False, at_once=False)

    def run(self, duration_s: float) -> None:
        self.clock.run(self.clock.now_s + duration_s)

    def daemons(self) -> list[Daemon]:
        return [each.daemon for each in self.machines.values() if each.daemon and each.daemon.process.alive]

    def newest(self) -> Files:
        """As the daemon that is furthest has them, or had."""
        every = (each.daemon for each in self.machines.values() if each.daemon)
        return max(every, key=lambda each: each.process.replica.machine.log.commit.index).files

    def change(self, operations: Callable[[Files], list], tries: int = 20) -> None:
        """As an administrator would, at a node that can write."""
        able = [each for each in self.daemons() if each.process.replica.writable and not each.process.paused]

        def again(error: str) -> None:
            if error and tries:
                self.clock.after(0.2, self.change, operations, tries - 1)

        able[0].propose(operations(able[0].files), again) if able else again("nobody")

    def is_silent(self, node_id: int) -> bool:
        process = self.processes.get(node_id)
        return process is not None and process.paused and self.clock.now_s > self.paused_s[node_id] + SILENT_S

    def where(self, sid: str) -> list[str]:
        return [name for name, machine in self.machines.items() if sid in machine.running]

    # --- what a story may do otherwise --------------------------------------------------------------------------------

    def survey(self, files: Files, online: frozenset[str]) -> tuple[dict[str, Host], dict[str, Guest]]:
        guests = {sid: Guest(node) for sid in files.resources if (node := files.owner(sid))}
        return {name: Host(name in online) for name in self.machines}, guests

    def answering(self, daemon: Daemon, error: str) -> None:
        """The store has answered, and the member has not heard it yet."""

    def refusal(self, node: str, work: Work) -> str:
        return ""

    def proposed(self, daemon: Daemon, effect: Propose, then: Callable[[str], None]) -> None:
        daemon.propose(effect.operations, then)

    def begin(self, machine: Machine, sid: str) -> None:
        self.tell(f"{sid} begins on {machine.name}")
        machine.running.add(sid)
        assert self.where(sid) == [machine.name], f"{sid} runs on {' and '.join(self.where(sid))}"
        if machine.order.until_s is not None and self.clock.now_s * machine.rate >= machine.order.until_s:
            self.clock.after(0.2, self._on_host, machine, machine.life, lambda: self._kill_guests(machine))

    # --- answers of the store -----------------------------------------------------------------------------------------

    def expect(self, then: Callable[[str], None]) -> str:
        self._count += 1
        self._expected[str(self._count)] = then
        return str(self._count)

    def answer(self, name: str, error: str) -> None:
        if then := self._expected.pop(name, None):
            then(error)

    def answered(self, process, request_id: str, outcome) -> None:
        self.answer(request_id, "" if isinstance(outcome, Done) else outcome.message)

    def may_read(self, process, read_id: str) -> None:
        self.answer(read_id, "")

    def may_not_read(self, read_id: str) -> None:
        self.answer(read_id, "refused")

    def connection_lost(self, member) -> None:
        return

    # --- hosts --------------------------------------------------------------------------------------------------------

    def start(self, node_id: int) -> None:
        machine = self.machines[self.names[node_id]]
        if node_id not in self.processes and machine.is_on and not machine.hangs:
            super().start(node_id)
            machine.daemon = Daemon(self, machine)

    def _end(self, process) -> None:
        process.alive = False
        process.disk.cut(survive=self.dice.randint(0, process.disk.waiting))

    def power_on(self, name: str) -> None:
        machine = self.machines[name]
        machine.is_on = True
        self.boot(machine.node_id)

    def power_off(self, name: str) -> None:
        machine = self.machines[name]
        if machine.is_on:
            self.cut_power(machine.node_id)
            machine.is_on, machine.hangs, machine.order, machine.life = False, False, Guard(), machine.life + 1
            machine.running, machine.held, machine.stuck_until_s = set(), [], 0.0

    def leave(self, name: str, host: str, then: Callable[[], None], within_s: float = 30.0) -> None:
        """The daemon ends in good order."""
        if (daemon := self.machines[name].daemon) and daemon.process.alive and not daemon.member.agent.leaving:
            daemon.member.agent.leaving, daemon.then = leaving(daemon.files.settings.shutdown_policy, host), then
            daemon.after(within_s, then)

    def pause(self, name: str, *, whole_host: bool) -> None:
        machine = self.machines[name]
        if process := self.processes.get(machine.node_id):
            self.tell(f"{name} hangs{' as a whole' if whole_host else ''}")
            self.paused_s[machine.node_id] = self.clock.now_s
            process.paused, machine.hangs = True, machine.hangs or whole_host
            if whole_host:
                self.network.split({machine.node_id: 100 + machine.node_id})
                if machine.has_watchdog and machine.order.until_s is not None:
                    self.clock.after(WATCHDOG_S / machine.rate, self._bite, machine, machine.life, None)

    def resume(self, name: str) -> None:
        machine = self.machines[name]
        held, machine.held, machine.hangs = machine.held, [], False
        for call in held:
            call()
        if (process := self.processes.get(machine.node_id)) and process.paused:
            process.resume()
            held, machine.daemon.held = machine.daemon.held, []
            for call in held:
                machine.daemon.do(*call)

    def hypervisor(self, machine: Machine, act: Callable[[], None], daemon: Daemon, then: Callable[[], None]) -> None:
        """It goes on with what it was asked, whatever becomes of the daemon."""

        def done() -> None:
            if self.clock.now_s < machine.stuck_until_s:
                return self.clock.after(0.5, self._on_host, machine, machine.life, done)
            act()
            return daemon.after(0.0, then)

        self.clock.after(self.dice.uniform(0.1, 1.0), self._on_host, machine, machine.life, done)

    def _on_host(self, machine: Machine, life: int, call: Callable[[], None]) -> None:
        if machine.life == life:
            machine.held.append(call) if machine.hangs else call()

    # --- the watchdog's process ---------------------------------------------------------------------------------------

    def guard(self, machine: Machine, order: Guard) -> None:
        machine.order, machine.orders = replace(order), machine.orders + 1
        if order.until_s is not None:
            number, left_s = machine.orders, max(order.until_s / machine.rate - self.clock.now_s, 0.0)
            self.clock.after(left_s, self._on_host, machine, machine.life, lambda: self._lapse(machine, number))

    def _lapse(self, machine: Machine, number: int) -> None:
        if number == machine.orders:
            self.tell(f"the lease of {machine.name} is over")
            self.fenced_itself.append(machine.name)
            self._kill_guests(machine)
            if machine.has_watchdog and machine.order.reset:
                self.clock.after(WATCHDOG_S / machine.rate, self._bite, machine, machine.life, number)

    def _kill_guests(self, machine: Machine) -> None:
        """A container's file system is still written afterwards."""
        if machine.order.until_s is not None and self.clock.now_s * machine.rate >= machine.order.until_s - 1e-6:
            lasting = machine.has_watchdog and self.dirty_containers
            machine.running -= {sid for sid in machine.order.guests if sid.startswith("vm:") or not lasting}

    dirty_containers = True

    def _bite(self, machine: Machine, life: int, number: int | None) -> None:
        if machine.life == life and (machine.hangs if number is None else machine.orders == number):
            self.tell(f"the watchdog resets {machine.name}")
            self.power_off(machine.name)
