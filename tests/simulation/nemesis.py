"""Injects faults. Each seed draws their kinds and frequency, and ends with all of them healed."""

from __future__ import annotations

from collections.abc import Callable

from cluster.model import Member
from cluster.replica import electorate as votes
from cluster.replica.replica import Phase
from tests.simulation.load import Load
from tests.simulation.world import FOREIGN_NODE, World

Enough = Callable[[votes.Electorate, list[int]], bool]
FORKING_EVERY = 11  # one seed in so many also has forks, which the other faults almost never cause


class Nemesis:
    def __init__(self, world: World, load: Load) -> None:
        self.world, self.rng, self.load = world, world.rng, load
        self.faults = 0
        self.active, self.view_faults = True, 0
        often = [self.strand, self.kill, self.add, self.remove]
        every: list[Callable[[], None]] = [
            *often, *often, self.split, self.isolate, self.glitch, self.cut_power, self.cut_power_everywhere,
            self.slow_disk, self.pause, self.break_disk, self.break_disks, self.wipe_disk, self.trim, self.garbage,
            self.boot_removed_node, self.add_foreign_node, self.lose_half,
        ]  # fmt: skip
        self.kinds = self.rng.sample(every, self.rng.randint(2, len(every)))
        if world.seed % FORKING_EVERY == FORKING_EVERY - 1:
            self.kinds += [self.fork] * len(self.kinds)
        self.gap_s = self.rng.choice(load.pace.gaps_s)
        self.at_views = self.rng.choice((0.0, 0.0, 0.1, 0.3))
        self.duration_factor = self.rng.choice((0.05, 0.3, 1.0))
        world.network.on_view = self.view
        world.clock.after(self.rng.uniform(0.0, 6.0), self.next_fault)

    def next_fault(self) -> None:
        if self.active:
            self.faults, self.view_faults = self.faults + 1, 0
            self.load.burst()
            wait_s = self.rng.random() * 0.5 if self.load.pace.burst else 0.0
            self.world.clock.after(wait_s, self.rng.choice(self.kinds))
            self.world.clock.after(self.rng.expovariate(1 / self.gap_s), self.next_fault)

    def view(self, members: tuple[Member, ...]) -> None:
        """A view change is the most vulnerable moment for another fault."""
        if self.active and self.view_faults < self.load.pace.view_faults_max and self.rng.random() < self.at_views:
            self.view_faults += 1
            victim = self.rng.choice(members).node_id
            fault = self.rng.choice((self._kill, self._cut, self._isolate, self._glitch))
            self.world.clock.after(self.rng.random() * 0.03, fault, victim)

    # --- kinds of faults --------------------------------------------------------------------------------------------

    def random_node(self) -> int:
        return self.rng.choice(sorted(self.world.network.hosts))

    def split(self) -> None:
        sides = self.rng.choice((2, 2, 3))
        self._split({node_id: self.rng.randrange(sides) for node_id in self.world.network.hosts})

    def isolate(self) -> None:
        self._isolate(self.random_node())

    def glitch(self) -> None:
        self._glitch(self.random_node())

    def strand(self) -> None:
        """Isolate a node while it has the token and many proposals, so that only its log grows."""
        node_id = self.random_node()
        if node_id not in self.world.processes:
            return
        self.world.tell(f"node {node_id} is isolated while it sends")
        self.world.network.split({node_id: 100 + node_id}, token_to=node_id)
        for _ in range(self.rng.randint(1, 20)):
            self.world.requests.submit(self.load.random_operations(), node_id=node_id)
        if self.rng.random() < 0.5:
            self.world.clock.after(self.rng.random() * self.world.timings.reform_s, self._kill, node_id)
        self.world.clock.after(self.rng.uniform(0.05, 3.0), self._heal)

    def fork(self) -> None:
        """A node misses what the others commit, flushes its own entries instead, and dies before the next view."""
        world, victim = self.world, self.random_node()
        if victim not in world.processes or world.network.deaf:
            return
        world.tell(f"node {victim} loses the messages of the others")
        world.network.deaf.add(victim)
        for node_id in sorted(world.processes, key=lambda each: each == victim):
            for _ in range(self.rng.randint(1, 12 if node_id == victim else 2)):
                world.requests.submit(self.load.random_operations(), node_id=node_id)
        commit_s = 4 * world.timings.latency_s + world.timings.flush_s
        world.clock.after(self.rng.uniform(0.3, 4) * commit_s + 0.01, self._break_ring, victim)

    def _break_ring(self, victim: int) -> None:
        world, network = self.world, self.world.network
        doomed = {victim, *(each for each in sorted(network.hosts) if self.rng.random() < 0.3)}

        def die(node_id: int) -> None:
            if node_id in doomed and (process := world.processes.get(node_id)):
                doomed.remove(node_id)
                process.disk.complete(process.disk.waiting)
                self._kill(node_id)

        network.deaf.clear()
        if self.active:
            network.on_gap = die
            network.split({each: 100 + each for each in network.hosts})
            apart_s = 2 * world.timings.reform_s + 4
            world.clock.after(apart_s, self._split, dict.fromkeys(network.hosts, 0) | {self.random_node(): 1})

    def _isolate(self, node_id: int) -> None:
        self._split({node_id: 100 + node_id})

    def _split(self, sides: dict[int, int]) -> None:
        if self.active:
            self.world.tell(f"the network splits: {sides}")
            self.world.network.split(sides)
            self.world.clock.after(self.rng.uniform(0.5, 12) * self.duration_factor, self._heal)

    def _glitch(self, node_id: int) -> None:
        if self.active:
            self.world.tell(f"node {node_id} is cut off for a moment")
            self.world.network.split({node_id: 100 + node_id})
            self.world.clock.after(self.rng.uniform(0.01, 1.0), self._heal)

    def _heal(self) -> None:
        self.world.tell("the network heals")
        self.world.network.heal()

    def kill(self) -> None:
        self._kill(self.random_node())

    def _kill(self, node_id: int) -> None:
        if self.active and self.world.kill(node_id):
            self.world.clock.after(self.rng.choice((0.002, 0.05, 0.5, 4.0)) * self.rng.random(), self._start, node_id)

    def _start(self, node_id: int) -> None:
        self.world.start(node_id)

    def cut_power(self) -> None:
        self._cut(self.random_node())

    def _cut(self, node_id: int) -> None:
        if self.active and self.world.cut_power(node_id):
            self.world.clock.after(self.rng.uniform(0.2, 10) * self.duration_factor, self._boot, node_id)

    def _boot(self, node_id: int) -> None:
        if node_id in self.world.votes:
            self.world.boot(node_id)

    def cut_power_everywhere(self) -> None:
        for node_id in sorted(self.world.network.hosts):
            self._cut(node_id)

    def slow_disk(self) -> None:
        node_id = self.random_node()
        self.world.slow[node_id] = self.rng.choice((0.05, 0.3, 3.0))
        self.world.tell(f"the disk of node {node_id} becomes slow")
        self.world.clock.after(self.rng.uniform(1, 10), self.world.slow.pop, node_id, None)

    def pause(self) -> None:
        process = self.world.processes.get(self.random_node())
        if process is not None and not process.paused:
            self.world.tell(f"node {process.member.node_id} is paused")
            process.paused = True
            self.world.clock.after(self.rng.choice((0.05, 1.0, 6.0)) * self.rng.random(), process.resume)

    def break_disk(self) -> None:
        process = self.world.processes.get(self.random_node())
        if process is not None:
            self.world.tell(f"the disk of node {process.member.node_id} fails")
            process.disk.fail()

    def break_disks(self) -> None:
        """A majority's disks fail at once, as when a shared volume runs full."""
        whole = sorted(self.world.processes)
        victims = self.rng.sample(whole, len(whole) // 2 + 1) if whole else []
        self.world.tell(f"the disks of nodes {victims} fail")
        for node_id in victims:
            self.world.processes[node_id].disk.fail()
        failed = {one for one in victims if self.world.processes[one].replica.phase is Phase.FAILED}
        if votes.is_majority(self.world.votes, failed):
            self.world.judge.saw("S13 fsync failure on majority")

    def wipe_disk(self) -> None:
        """Erase a voter's disk, provided that the others intersect every majority."""
        node_id = self.random_node()
        is_tolerable = self.can_do_without({node_id}, votes.intersects_every_majority)
        if node_id in self.world.votes and is_tolerable and not self.world.administrator.busy:
            self.world.wipe(node_id)
            self.world.clock.after(self.rng.uniform(0.2, 5), self._boot, node_id)

    def can_do_without(self, away: set[int], enough: Enough) -> bool:
        """Whether the other nodes with data satisfy `enough` for every committed or pending electorate."""
        world = self.world
        ours = [one for one in world.disks if one != FOREIGN_NODE]
        whole = [one for one in ours if not world.disks[one].load().blank and one not in away]
        counting = [electorate for one in ours for electorate in world.administrator.in_force(one) if electorate]
        return all(enough(electorate, whole) for electorate in counting)

    def add_foreign_node(self) -> None:
        self.world.add_foreign_node()
        self.world.clock.after(self.rng.uniform(1, 10), self.world.cut_power, FOREIGN_NODE)

    def boot_removed_node(self) -> None:
        """The manual forbids this."""
        if self.world.administrator.retired:
            node_id = self.rng.choice(self.world.administrator.retired)
            self.world.boot(node_id)
            self.world.clock.after(self.rng.uniform(1, 10), self.world.cut_power, node_id)

    def trim(self) -> None:
        for disk in self.world.disks.values():
            disk.trim(keep_entries=self.rng.randrange(5))

    def garbage(self) -> None:
        process = self.world.processes.get(self.random_node())
        if process is not None:
            junk = bytes(self.rng.randrange(256) for _ in range(self.rng.randrange(40)))
            self.world.network.multicast(process.member, self.rng.choice((b"", b"\x01")) + junk)

    def add(self) -> None:
        if not self.world.administrator.busy and len(self.world.votes) < 7:
            self.world.administrator.add_node()

    def remove(self) -> None:
        """Not while a disk is blank, because its recovery may need this node."""
        lost = any(disk.load().blank for disk in self.world.disks.values())
        if not self.world.administrator.busy and not lost and len(self.world.votes) > 1:
            self.world.administrator.remove_node()

    def lose_half(self) -> None:
        """Power off or partition about half of the nodes, and declare one of them lost."""
        world = self.world
        lost = any(disk.load().blank for disk in world.disks.values())
        if world.administrator.busy or lost or len(world.votes) < 2:
            return
        victim, *others = self.rng.sample(sorted(world.votes), len(world.votes))
        away = [victim, *others[: len(world.votes) // 2 - self.rng.choice((0, 1, 1, 1))]]
        if self.rng.random() < 0.5:
            self._split(dict.fromkeys(away, 1))
        else:
            for node_id in away:
                self._cut(node_id)
        world.administrator.declare_lost(victim)

    # --- the end ----------------------------------------------------------------------------------------------------

    def heal_majority(self) -> None:
        """Heal a majority. The other nodes return at `heal_all`."""
        world = self.world
        self.active = False
        self.load.calm()
        world.slow.clear()
        for process in list(world.processes.values()):
            process.resume()
        world.network.heal()
        candidates = [node_id for node_id in sorted(world.votes) if self.rng.random() < 0.5]
        while candidates and not self.can_do_without(set(candidates), votes.is_majority):
            candidates.pop()
        world.still_down = tuple(candidates) if not world.administrator.busy else ()
        world.tell(f"everything is healed, except that {list(world.still_down)} stay away")
        for node_id in sorted(world.disks):
            if node_id in (*world.administrator.retired, *world.still_down, FOREIGN_NODE):
                if node_id in world.network.hosts:
                    world.cut_power(node_id)
            elif node_id in world.votes or world.administrator.busy:
                world.boot(node_id)
        world.submit_probe()

    def heal_all(self) -> None:
        self.world.tell("those who were left away come back")
        for node_id in self.world.still_down:
            if node_id in self.world.votes:
                self.world.boot(node_id)
