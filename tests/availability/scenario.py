"""A seeded sequence of faults. Safety: no guest runs twice. Liveness: every guest runs again within a bound."""

from cluster.availability import resources
from cluster.availability.files import COMMANDS
from cluster.replica.events import PersistFailed
from tests.availability.world import Cluster, conf_path

FAULTS_S, HEALED_S, MAJORITY_S = 70.0, 180.0, 25.0
NAMES = ("alpha", "beta", "gamma", "delta", "epsilon")


class FaultScenario:
    other_files: dict[str, bytes] = {}

    def __init__(self, seed: int, trace=None) -> None:
        names, self.sids = list(NAMES[: (3, 3, 3, 4, 5, 2)[seed % 6]]), ["vm:100", "vm:101", "ct:102", "vm:103"]
        files = {conf_path(names[number % len(names)], sid): b"" for number, sid in enumerate(self.sids)}
        files[resources.PATH] = "".join(f"{sid.replace(':', ': ')}\n" for sid in self.sids[:3]).encode()
        files["datacenter.cfg"] = (
            f"ha: shutdown_policy={('conditional', 'failover', 'migrate')[seed % 7 % 3]}\n".encode()
        )
        self.cluster = cluster = Cluster(seed, names, files | self.other_files, trace)
        self.rng, self.names, self.faults = cluster.rng, names, 0
        self.healed_s = 0.0
        cluster.fenceable = frozenset(name for name in names if self.rng.random() < 0.25)
        cluster.fence_failure_rate = self.rng.choice((0.0, 0.5))
        for machine in cluster.machines.values():
            machine.has_watchdog, machine.rate = self.rng.random() < 0.8, self.rng.uniform(0.991, 1.009)
            cluster.power_on(machine.name)
        faults = [
            self.isolate, self.isolate, self.split, self.cut_power, self.kill, self.hang_daemon, self.hang_host,
            self.break_disk, self.slow_disk, self.hang_hypervisor, self.leave, self.crash_guest, self.request_state,
            self.move, self.disarm, self.start_manually, self.protect_late,
        ]  # fmt: skip
        self.kinds, self.gap_s = self.rng.sample(faults, self.rng.randint(2, 8)), self.rng.choice((3.0, 8.0, 30.0))
        cluster.clock.after(self.rng.uniform(0, 12), self.next_fault)
        self.ambush_rate, cluster.on_response = self.rng.choice((0.0, 0.01, 0.03)), self.on_response

    def on_response(self, daemon, error: str) -> None:
        """Inject faults at the worst times: between a response and its use, and on a revoked node's first response."""
        name, is_revoked = daemon.machine.name, daemon.manager.agent.lease.is_revoked
        if (
            not error
            and self.cluster.clock.now_s < FAULTS_S
            and self.rng.random() < self.ambush_rate * (30 if is_revoked else 1)
        ):
            self.faults += 1
            self.isolate(name) if is_revoked else self.hang_daemon(name)

    def next_fault(self) -> None:
        if self.cluster.clock.now_s < FAULTS_S:
            self.faults += 1
            self.rng.choice(self.kinds)(self.rng.choice(self.names))
            self.cluster.clock.after(self.rng.expovariate(1 / self.gap_s), self.next_fault)

    def later(self, call, *arguments) -> None:
        """Schedule a call well before, around or well after the expiry of a lease."""
        delay_s = self.rng.choice((1, 8, 15, 20, 40)) * self.rng.uniform(0.5, 1.3)
        self.healed_s = max(self.healed_s, self.cluster.clock.now_s + delay_s)
        self.cluster.clock.after(delay_s, call, *arguments)

    def number(self, name: str) -> int:
        return self.cluster.machines[name].node_id

    # --- faults -------------------------------------------------------------------------------------------------------

    def isolate(self, name: str) -> None:
        self.cluster.tell(f"{name} is cut off")
        self.cluster.network.split({self.number(name): 100 + self.number(name)})
        self.later(self.rejoin, name)
        if self.rng.random() < 0.5:
            self.later(self.start_manually, name)

    def rejoin(self, name: str) -> None:
        if not self.cluster.machines[name].hangs:
            self.cluster.network.split({self.number(name): 0})

    def split(self, name: str) -> None:
        for each in self.names:
            if not self.cluster.machines[each].hangs:
                self.cluster.network.split({self.number(each): self.rng.randrange(2)})
                self.later(self.rejoin, each)

    def cut_power(self, name: str) -> None:
        self.cluster.power_off(name)
        self.later(self.cluster.power_on, name)

    def kill(self, name: str) -> None:
        if not self.cluster.machines[name].hangs:
            self.cluster.kill(self.number(name))
            self.later(self.cluster.start, self.number(name))

    def hang_daemon(self, name: str) -> None:
        self.cluster.pause(name, whole_host=False)
        if self.rng.random() < 0.5:
            self.isolate(name)
        self.later(lambda: self.cluster.machines[name].hangs or self.cluster.resume(name))

    def hang_host(self, name: str) -> None:
        self.cluster.pause(name, whole_host=True)
        self.later(lambda: (self.cluster.resume(name), self.rejoin(name)))

    def break_disk(self, name: str) -> None:
        if process := self.cluster.processes.get(self.number(name)):
            process.feed(PersistFailed("The disk is full."))

    def slow_disk(self, name: str) -> None:
        self.cluster.slow[self.number(name)] = self.rng.choice((0.5, 3.0))
        self.later(self.cluster.slow.pop, self.number(name), None)

    def hang_hypervisor(self, name: str) -> None:
        """Sometimes while a start is in progress."""
        self.cluster.machines[name].hangs or self.cluster.machines[name].running.clear()
        machine, clock = self.cluster.machines[name], self.cluster.clock
        clock.after(self.rng.random(), lambda: setattr(machine, "stuck_until_s", clock.now_s + self.rng.uniform(5, 40)))
        clock.after(1.0, self.isolate, name)

    def leave(self, name: str) -> None:
        host = self.rng.choice(("stays", "reboot", "poweroff"))
        self.cluster.tell(f"{name} leaves, and its host {host}")
        self.healed_s = max(self.healed_s, self.cluster.clock.now_s + 35)
        self.cluster.leave(name, host, lambda: (self.kill if host == "stays" else self.cut_power)(name))

    def crash_guest(self, name: str) -> None:
        if not self.cluster.machines[name].hangs:
            self.cluster.machines[name].running.discard(self.rng.choice(self.sids))

    def request_state(self, name: str) -> None:
        sid, state = self.rng.choice(self.sids), self.rng.choice(("started", "started", "stopped", "ignored", None))
        self.cluster.tell(f"{sid} is wanted {state}")
        self.set_state(sid, state)

    def protect_late(self, name: str) -> None:
        sid = self.rng.choice(self.sids)
        self.set_state(sid, "ignored")
        for node in self.cluster.where(sid):
            self.cluster.clock.after(2.0, self.isolate, node)
        self.cluster.clock.after(4.0, self.set_state, sid, "started")
        self.healed_s = max(self.healed_s, self.cluster.clock.now_s + 5)

    def set_state(self, sid: str, state: str | None) -> None:
        def changed(files):
            return files.replace(
                resources.PATH, resources.changed(files.tree.read(resources.PATH), sid, state and {"state": state})
            )

        self.cluster.change(changed)

    def move(self, name: str) -> None:
        self.command(f"migrate {self.rng.choice(self.sids)} {name}")

    def disarm(self, name: str) -> None:
        self.command(f"disarm-ha {self.rng.choice(('freeze', 'ignore'))}")
        self.later(self.command, "arm-ha")

    def command(self, *lines: str) -> None:
        self.cluster.tell(f"commands: {lines}")
        self.cluster.change(lambda files: files.replace(COMMANDS, "\n".join((*files.commands, *lines)).encode()))

    def start_manually(self, name: str) -> None:
        """Bypass the agent, as a rollback or a reboot does."""
        if daemon := self.cluster.machines[name].daemon:
            for sid in self.sids:
                daemon.do(daemon.start_manually, sid)

    # --- recovery -----------------------------------------------------------------------------------------------------

    def heal(self) -> None:
        cluster = self.cluster
        cluster.slow.clear()
        for name in self.names:
            cluster.resume(name)
            cluster.power_on(name)
        cluster.network.heal()

    def await_all(self, what: str, within_s: float, meanwhile) -> None:
        cluster, until_s = self.cluster, self.cluster.clock.now_s + within_s
        while not all(self.runs(sid) for sid in self.sids):
            assert cluster.clock.now_s < until_s, f"not every guest runs {what}: {cluster.newest().status}"
            meanwhile()
            cluster.run(5.0)

    def runs(self, sid: str) -> bool:
        files = self.cluster.newest()
        service, agent = files.status.service_status.get(sid), files.agent(files.owner(sid))
        is_guarded = len(self.names) == 2 or bool(agent and agent.is_active and sid in agent.guards)
        return bool(service and service.running and is_guarded) and self.cluster.where(sid) == [files.owner(sid)]

    def repair(self) -> None:
        self.heal()
        files = self.cluster.newest()
        for sid in self.sids:
            if sid not in files.resources or files.resources[sid].state != "started":
                self.set_state(sid, "started")
        retries = [f"retry {sid}" for sid, each in files.status.service_status.items() if each.state == "error"]
        if retries or files.status.disarm:
            self.command("arm-ha", *retries)

    def play(self) -> None:
        cluster = self.cluster
        cluster.run(FAULTS_S)
        while cluster.clock.now_s < self.healed_s:  # every fault ends by itself
            cluster.run(1.0)
        self.await_all("after all is healed", HEALED_S, self.repair)
        cluster.run(8.0)
        self.last_fault()

    def last_fault(self) -> None:
        cluster = self.cluster
        victim = cluster.newest().owner("vm:100")
        survivors = sum(each.is_on for each in cluster.machines.values()) - 1  # a fenced host may still be off
        if 2 * survivors > len(self.names) and cluster.machines[victim].has_watchdog and all(map(self.runs, self.sids)):
            self.faults += 1
            cluster.tell(f"{victim} is cut off for good")
            cluster.network.split({self.number(victim): 99})
            cluster.run(15.0)  # its guests are stopped by then
            self.await_all(f"without {victim}", MAJORITY_S, lambda: None)
