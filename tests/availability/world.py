"""Simulates hosts, guests and watchdogs around the real replicas of `tests/simulation`.

A guest counts as running from its start until it is killed or its host loses power, even while the host hangs.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from cluster.availability import resources
from cluster.availability.agent import shutdown_mode
from cluster.availability.effects import Completed, GuestAction, Observation, PowerOff, Propose, RenewLease, SetWatchdog
from cluster.availability.files import Files
from cluster.availability.inputs import Guest, Host
from cluster.availability.manager import Manager
from cluster.availability.timing import WATCHDOG_S, Timing
from cluster.node.store.operations import writes
from cluster.replica.effects import Done
from cluster.replica.events import Expired, Proposed, ReadCancelled, ReadRequested
from cluster.replica.operations import Command, Mkdir, Rename, encode_body
from cluster.replica.snapshot import Snapshot
from cluster.replica.tree import Tree
from cluster.store.base import first_point
from tests.simulation.disk import WatchedDisk
from tests.simulation.process import configuration
from tests.simulation.world import LINEAGE, World

TIMING = Timing(4.0)
TICK_S, SILENT_S, ADMIT_S, STORE_S = 0.7, 8.0, 20.0, 5.0


def conf_path(node: str, sid: str) -> str:
    return f"nodes/{node}/{'qemu-server' if sid.startswith('vm:') else 'lxc'}/{resources.guest_of(sid)}.conf"


class NoChecks:
    """The store's own simulation checks the store's properties."""

    electorate: dict = {}
    ever_configured: set = set()
    wiped: set = set()

    def __getattr__(self, name):
        return lambda *arguments: None


@dataclass
class Machine:
    name: str
    node_id: int
    has_watchdog: bool = True
    is_on: bool = False
    hangs: bool = False
    rate: float = 1.0  # of its clock
    boot_id: int = 0  # counts power cycles, which cancel pending callbacks
    running: set[str] = field(default_factory=set)
    watchdog: SetWatchdog = SetWatchdog()
    watchdog_serial: int = 0
    stuck_until_s: float = 0.0  # its hypervisor hangs until then
    daemon: Daemon | None = None
    held: list = field(default_factory=list)


class Daemon:
    def __init__(self, cluster: Cluster, machine: Machine) -> None:
        self.cluster, self.machine, self.process = cluster, machine, cluster.processes[machine.node_id]
        self.files = Files(lambda: self.process.replica.machine.tree)
        self.manager = Manager(machine.name, self.files)
        self.busy: set[str] = set()
        self.pending_starts: dict[str, tuple[float, Callable[[str], None]]] = {}
        self.held: list = []
        self.then: Callable[[], None] | None = None
        self.after(cluster.rng.random() * TICK_S, self._tick)

    def after(self, delay_s: float, call, *arguments) -> None:
        self.cluster.clock.after(delay_s, self.do, call, *arguments)

    def do(self, call, *arguments) -> None:
        if self.process.paused and self.process.alive:
            self.held.append((call, *arguments))
        elif self.process.alive:
            call(*arguments)

    def observe(self) -> Observation:
        cluster, machine, replica = self.cluster, self.machine, self.process.replica
        ring = cluster.network.hosts[machine.node_id].ring
        online = frozenset(cluster.names[each] for each in replica.members if not cluster.is_silent(each))
        is_stuck = cluster.clock.now_s < machine.stuck_until_s
        return Observation(
            cluster.clock.now_s * machine.rate, int(cluster.clock.now_s), TIMING, replica.writable, online,
            lambda: cluster.survey(self.files, online), frozenset(map(cluster.names.get, ring.nodes if ring else ())),
            cluster.fenceable, frozenset(() if is_stuck else machine.running), frozenset(self.busy),
            unknown_kinds=frozenset(("vm", "ct") if is_stuck else ()), quorum_critical=len(cluster.names) <= 2,
        )  # fmt: skip

    def _tick(self) -> None:
        self.after(TICK_S, self._tick)
        self.step()

    def on_completed(self, effect, error: str = "", watchdog_s: float = 0.0) -> None:
        self.manager.on_completed(Completed(effect, error, watchdog_s), self.observe())
        self.step()

    def step(self) -> None:
        observed = self.observe()
        for effect in self.manager.step(observed):
            if isinstance(effect, GuestAction):
                self.busy.add(effect.sid)
            self.after(0.0, self.PERFORM[type(effect)], self, effect)
        for sid, (until_s, then) in list(self.pending_starts.items()):
            if (passes := self.manager.agent.may_start(sid, observed)) or self.cluster.clock.now_s > until_s:
                del self.pending_starts[sid]
                then("" if passes else "no lease")
        if self.then and self.manager.agent.may_exit(observed):
            then, self.then = self.then, None
            self.after(0.0, then)

    # --- the store ----------------------------------------------------------------------------------------------------

    def ask(self, event, give_up, then: Callable[[str], None]) -> None:
        name = self.cluster.expect(lambda error: (self.cluster.on_response(self, error), self.after(0.0, then, error)))
        self.after(STORE_S, lambda: (self.process.feed(give_up(name)), self.cluster.answer(name, "no answer")))
        self.process.feed(event(name))

    def propose(self, operations, then: Callable[[str], None] = lambda error: None) -> None:
        def proposed(name: str) -> Proposed:
            return Proposed(
                name, encode_body(Command(name, self.machine.node_id, 0, "root@pam", "ha", tuple(operations)))
            )

        self.ask(proposed, Expired, then)

    def _renew(self, effect: RenewLease) -> None:
        self.ask(ReadRequested, ReadCancelled, lambda error: self.on_completed(effect, error))

    def _propose(self, effect: Propose) -> None:
        def done(error: str) -> None:
            for line in () if error else effect.log_lines:
                self.cluster.tell(f"{self.machine.name}: {line}")
            self.cluster.failovers += 0 if error else sum(isinstance(each, Rename) for each in effect.operations)
            self.on_completed(effect, error)

        self.cluster.proposed(self, effect, done)

    # --- the host -----------------------------------------------------------------------------------------------------

    def _set_watchdog(self, effect: SetWatchdog) -> None:
        self.cluster.set_watchdog(self.machine, effect)
        self.on_completed(effect, "", WATCHDOG_S if self.machine.has_watchdog else 0.0)

    def _power_off(self, effect: PowerOff) -> None:
        def switch() -> None:
            if not (error := "no answer" if self.cluster.rng.random() < self.cluster.fence_failure_rate else ""):
                self.cluster.power_off(effect.node)
            self.after(0.01, self.on_completed, effect, error)

        self.cluster.clock.after(self.cluster.rng.uniform(0.1, 2.0), switch)

    def _guest_action(self, action: GuestAction) -> None:
        def done(error: str) -> None:
            self.busy.discard(action.sid)
            self.on_completed(action, error)

        if error := self.cluster.refusal(self.machine.name, action):
            self.after(0.1, done, error)
        elif action.kind == "start":
            self.start(action.sid, done)
        else:
            moved = [conf_path(self.machine.name, action.sid), conf_path(action.target, action.sid)]
            moving = [Mkdir(moved[1].rpartition("/")[0], parents=True), Rename(*moved)]
            then = (lambda: self.propose(moving, done)) if action.target else (lambda: done(""))
            self.cluster.hypervisor(self.machine, lambda: self.machine.running.discard(action.sid), self, then)

    def start(self, sid: str, done: Callable[[str], None]) -> None:
        def passed(error: str) -> None:
            if error:
                self.after(0.0, done, error)
            else:
                self.cluster.hypervisor(
                    self.machine, lambda: self.cluster.begin(self.machine, sid), self, lambda: done("")
                )

        self.pending_starts[sid] = self.cluster.clock.now_s + ADMIT_S, passed
        self.step()

    def start_manually(self, sid: str) -> None:
        if sid not in self.busy and self.files.owner(sid) == self.machine.name:
            self.busy.add(sid)
            self.start(sid, lambda error: self.busy.discard(sid))

    PERFORM = {
        RenewLease: _renew,
        Propose: _propose,
        SetWatchdog: _set_watchdog,
        PowerOff: _power_off,
        GuestAction: _guest_action,
    }


class Cluster(World):
    """All hosts start powered off. `files` is the store's initial content."""

    def __init__(self, seed: int, names: list[str], files: dict[str, bytes], trace=None) -> None:
        self.names = dict(enumerate(names, 1))
        self.machines = {name: Machine(name, node_id) for node_id, name in self.names.items()}
        self._files, self._expected, self._count = files, {}, 0
        self.fenceable: frozenset[str] = frozenset()
        self.fence_failure_rate, self.failovers = 0.0, 0
        self.fenced_itself: list[str] = []
        self.paused_s: dict[int, float] = {}
        super().__init__(seed, len(names), trace)
        self.judge, self.requests, self.clients, self.versions_mix = NoChecks(), self, self, False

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
        """The files of the most up-to-date replica, even if its daemon has died."""
        every = (each.daemon for each in self.machines.values() if each.daemon)
        return max(every, key=lambda each: each.process.replica.machine.log.commit.index).files

    def change(self, operations: Callable[[Files], list], tries: int = 20) -> None:
        """Commit an administrator's change on a writable node."""
        writable = [each for each in self.daemons() if each.process.replica.writable and not each.process.paused]

        def retry(error: str) -> None:
            if error and tries:
                self.clock.after(0.2, self.change, operations, tries - 1)

        writable[0].propose(operations(writable[0].files), retry) if writable else retry("nobody")

    def is_silent(self, node_id: int) -> bool:
        process = self.processes.get(node_id)
        return process is not None and process.paused and self.clock.now_s > self.paused_s[node_id] + SILENT_S

    def where(self, sid: str) -> list[str]:
        return [name for name, machine in self.machines.items() if sid in machine.running]

    # --- hooks for scenarios ------------------------------------------------------------------------------------------

    def survey(self, files: Files, online: frozenset[str]) -> tuple[dict[str, Host], dict[str, Guest]]:
        guests = {sid: Guest(node) for sid in files.resources if (node := files.owner(sid))}
        return {name: Host(name in online) for name in self.machines}, guests

    def on_response(self, daemon: Daemon, error: str) -> None:
        """Called after the store has responded, and before the HA manager is notified."""

    def refusal(self, node: str, action: GuestAction) -> str:
        return ""

    def proposed(self, daemon: Daemon, effect: Propose, then: Callable[[str], None]) -> None:
        daemon.propose(effect.operations, then)

    def begin(self, machine: Machine, sid: str) -> None:
        self.tell(f"{sid} begins on {machine.name}")
        machine.running.add(sid)
        assert self.where(sid) == [machine.name], f"{sid} runs on {' and '.join(self.where(sid))}"
        if machine.watchdog.until_s is not None and self.clock.now_s * machine.rate >= machine.watchdog.until_s:
            self.clock.after(0.2, self._on_host, machine, machine.boot_id, lambda: self._kill_guests(machine))

    # --- store responses ----------------------------------------------------------------------------------------------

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
        process.disk.cut(survive=self.rng.randint(0, process.disk.waiting))

    def power_on(self, name: str) -> None:
        machine = self.machines[name]
        machine.is_on = True
        self.boot(machine.node_id)

    def power_off(self, name: str) -> None:
        machine = self.machines[name]
        if machine.is_on:
            self.cut_power(machine.node_id)
            machine.is_on, machine.hangs, machine.watchdog, machine.boot_id = (
                False,
                False,
                SetWatchdog(),
                machine.boot_id + 1,
            )
            machine.running, machine.held, machine.stuck_until_s = set(), [], 0.0

    def leave(self, name: str, host: str, then: Callable[[], None], within_s: float = 30.0) -> None:
        """Shut the daemon down cleanly."""
        if (daemon := self.machines[name].daemon) and daemon.process.alive and not daemon.manager.agent.shutdown:
            daemon.manager.agent.shutdown, daemon.then = (
                shutdown_mode(daemon.files.settings.shutdown_policy, host),
                then,
            )
            daemon.after(within_s, then)

    def pause(self, name: str, *, whole_host: bool) -> None:
        machine = self.machines[name]
        if process := self.processes.get(machine.node_id):
            self.tell(f"{name} hangs{' as a whole' if whole_host else ''}")
            self.paused_s[machine.node_id] = self.clock.now_s
            process.paused, machine.hangs = True, machine.hangs or whole_host
            if whole_host:
                self.network.split({machine.node_id: 100 + machine.node_id})
                if machine.has_watchdog and machine.watchdog.until_s is not None:
                    self.clock.after(WATCHDOG_S / machine.rate, self._reset_host, machine, machine.boot_id, None)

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
        """Run a hypervisor operation, which continues even if the daemon dies."""

        def done() -> None:
            if self.clock.now_s < machine.stuck_until_s:
                return self.clock.after(0.5, self._on_host, machine, machine.boot_id, done)
            act()
            return daemon.after(0.0, then)

        self.clock.after(self.rng.uniform(0.1, 1.0), self._on_host, machine, machine.boot_id, done)

    def _on_host(self, machine: Machine, boot_id: int, call: Callable[[], None]) -> None:
        if machine.boot_id == boot_id:
            machine.held.append(call) if machine.hangs else call()

    # --- watchdog process ---------------------------------------------------------------------------------------------

    def set_watchdog(self, machine: Machine, watchdog: SetWatchdog) -> None:
        machine.watchdog, machine.watchdog_serial = replace(watchdog), machine.watchdog_serial + 1
        if watchdog.until_s is not None:
            number, left_s = machine.watchdog_serial, max(watchdog.until_s / machine.rate - self.clock.now_s, 0.0)
            self.clock.after(left_s, self._on_host, machine, machine.boot_id, lambda: self._expire(machine, number))

    def _expire(self, machine: Machine, number: int) -> None:
        if number == machine.watchdog_serial:
            self.tell(f"the lease of {machine.name} is over")
            self.fenced_itself.append(machine.name)
            self._kill_guests(machine)
            if machine.has_watchdog and machine.watchdog.reset:
                self.clock.after(WATCHDOG_S / machine.rate, self._reset_host, machine, machine.boot_id, number)

    def _kill_guests(self, machine: Machine) -> None:
        """A killed container counts as running, because the kernel still writes back its file system."""
        if machine.watchdog.until_s is not None and self.clock.now_s * machine.rate >= machine.watchdog.until_s - 1e-6:
            lasting = machine.has_watchdog and self.dirty_containers
            machine.running -= {sid for sid in machine.watchdog.guests if sid.startswith("vm:") or not lasting}

    dirty_containers = True

    def _reset_host(self, machine: Machine, boot_id: int, number: int | None) -> None:
        if machine.boot_id == boot_id and (machine.hangs if number is None else machine.watchdog_serial == number):
            self.tell(f"the watchdog resets {machine.name}")
            self.power_off(machine.name)
