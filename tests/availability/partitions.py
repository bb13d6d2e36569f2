"""Scenarios with partial partitions, the real withdrawal policy, and guests that are started without quorum.

While some running corosyncs reach only part of the others, the membership changes at random every few seconds.
"""

import itertools

from cluster.availability.resources import guest_of
from cluster.guests import without_quorum
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.membership.partitions.connectivity import Connectivity
from cluster.membership.partitions.reports import Standing
from cluster.membership.partitions.withdrawal import Withdrawal
from cluster.node.guests.config.files import Found
from cluster.node.guests.runtime import start_rule
from cluster.node.store.quorum import StoreQuorum
from cluster.replica.events import ReadCancelled, ReadRequested
from cluster.replica.operations import Mkdir, Rename
from tests.availability.scenario import FAULTS_S, FaultScenario
from tests.availability.world import conf_path

TICK_S = 0.25
SHARED, LOCAL = "vm:200", "vm:201"
CONFIGS = {SHARED: b"scsi0: nas:200/vm-200-disk-0.raw\n", LOCAL: b"scsi0: local:201/vm-201-disk-0.raw\n"}
LOCK = b"lock: migrate\n"


class PartitionScenario(FaultScenario):
    other_files = {conf_path("alpha", sid): config for sid, config in CONFIGS.items()}

    def __init__(self, seed, trace=None):
        super().__init__(seed, trace)
        self.cuts, self.policies, self.reach, self.reform_at_s = set(), {}, {}, 0.0
        self.ambush_rate, self.gap_s = 0.0, self.rng.choice((3.0, 8.0))
        self.kinds = [self.cut_link, self.cut_link, self.flap, self.isolate, self.misjudge, self.cut_power, self.kill]
        self.kinds += [self.start_manually, self.take_stopped_guest, self.migrate_offline]
        self.tick()
        self.use_guests()

    # --- the network --------------------------------------------------------------------------------------------------

    def policy(self, number):
        """A restarted daemon remembers only whether it was withdrawn."""
        process, policy = self.policies.get(number, (None, None))
        if policy is None or process is not self.cluster.processes.get(number):
            policy = Withdrawal(Connectivity(number), is_active=bool(policy and policy.is_active))
            self.policies[number] = self.cluster.processes.get(number), policy
        return policy

    def tick(self):
        cluster, now_ms = self.cluster, int(self.cluster.clock.now_s * 1000)
        cluster.clock.after(TICK_S, self.tick)
        self.form_rings()
        for daemon in cluster.daemons():
            number, standing = daemon.machine.node_id, Standing(ha_guests=len(daemon.machine.running - CONFIGS.keys()))
            policy, peers = self.policy(number), cluster.names.keys() - {number}
            policy.links.tick(peers, self.reach[number], standing, now_ms, policy.is_active)
            for peer in peers if (outgoing := policy.links.outgoing()) else ():
                if (number, peer) not in self.cuts:
                    self.policy(peer).links.on_reports(outgoing)
                    self.policy(peer).links.on_probe(number)
            policy.step(len(self.names) // 2 + 1)

    def form_rings(self):
        cluster, numbers = self.cluster, list(self.cluster.names)
        active = {each.node_id for each in cluster.machines.values() if each.is_on}
        active -= {each for each in numbers if self.policy(each).is_active}
        reach = {each: {each} for each in numbers}
        for one, other in itertools.permutations(active, 2):
            if self.cuts.isdisjoint([(one, other), (other, one)]):
                reach[one].add(other)
        is_unstable = any(reach[one] != reach[other] for one in numbers for other in reach[one])
        if reach != self.reach or (is_unstable and cluster.clock.now_s > self.reform_at_s):
            self.reach, self.reform_at_s, rings = reach, cluster.clock.now_s + self.rng.uniform(1, 6), []
            for number in self.rng.sample(numbers, len(numbers)):
                rings.append(set())
                next(ring for ring in rings if ring <= reach[number]).add(number)
            cluster.network.split({number: min(ring) for ring in rings for number in ring})

    def cut(self, pairs):
        self.cluster.tell(f"the links {sorted(pairs)} are cut")
        self.cuts |= set(pairs)
        self.later(self.cuts.difference_update, pairs)

    def random_link(self, name):
        pair = self.number(name), self.number(self.rng.choice([each for each in self.names if each != name]))
        return [pair, pair[::-1]][: self.rng.randint(1, 2)]

    def cut_link(self, name):
        self.cut(self.random_link(name))

    def isolate(self, name):
        self.cut([pair for pair in itertools.permutations(self.cluster.names, 2) if self.number(name) in pair])

    def flap(self, name):
        link, period_s = self.random_link(name), self.rng.uniform(0.5, 3)
        for turn in range(8):
            self.cluster.clock.after(turn * period_s, (self.cuts.update, self.cuts.difference_update)[turn % 2], link)
        self.healed_s = max(self.healed_s, self.cluster.clock.now_s + 8 * period_s)

    def misjudge(self, name):
        """Safety must not depend on the choice."""
        self.policy(self.number(name)).is_active ^= True

    # --- guests without HA --------------------------------------------------------------------------------------------

    def use_guests(self):
        if self.cluster.clock.now_s < FAULTS_S:
            self.cluster.clock.after(self.rng.uniform(1, 6), self.use_guests)
            for daemon, sid in itertools.product(self.cluster.daemons(), CONFIGS):
                self.start_guest(daemon, sid)

    def start_guest(self, daemon, sid):
        """Like `StartRule`: a read confirms the quorum, and otherwise the rule decides."""

        def confirmed(no_quorum):
            config = daemon.files.tree.read(path := conf_path(daemon.machine.name, sid))
            if config is None or sid in daemon.busy:
                return
            found = Found(guest_of(sid), daemon.machine.name, Kind.MACHINE, path, parse(config), "", "")
            uncommitted = StoreQuorum(daemon.process, None, None, None).uncommitted()
            in_doubt = any(start_rule.puts_in_doubt(each, found) for each in uncommitted)
            guest = without_quorum.Guest(found.config, has_ha=False, has_replica=False, is_in_doubt=in_doubt)
            if not (without_quorum.refusal(guest, {"local"}, others_are_off=False) if no_quorum else LOCK in config):
                self.cluster.begin(daemon.machine, sid)

        daemon.ask(ReadRequested, ReadCancelled, confirmed)

    def take_stopped_guest(self, name):
        """An administrator moves the config of a stopped guest away from a node that is cut off."""
        cluster, owner = self.cluster, self.cluster.newest().owner(SHARED)
        source, target = cluster.machines[owner], cluster.machines[name].daemon

        def move():
            if target.process.replica.writable and len(self.reach[source.node_id]) == 1:
                source.running.discard(SHARED)
                source.daemon.busy.add(SHARED)
                target.propose(moving(SHARED, owner, name), lambda error: error or source.daemon.busy.discard(SHARED))

        if owner != name and target and source.daemon:
            self.isolate(owner)
            target.after(6.0, move)

    def migrate_offline(self, name):
        """The source is cut off while it hands the guest over, so it may not learn that the guest has left."""
        cluster, owner = self.cluster, self.cluster.newest().owner(LOCAL)
        source, path = cluster.machines[owner].daemon, conf_path(owner, LOCAL)

        def locked(error):
            source.busy.discard(LOCAL)
            if not error:
                self.isolate(owner)
                cluster.clock.after(1.0, cluster.change, hand_over)

        def hand_over(files):
            return [*files.replace(path, CONFIGS[LOCAL]), *moving(LOCAL, owner, name)]

        if owner != name and source in cluster.daemons() and source.files.tree.read(path) == CONFIGS[LOCAL]:
            source.machine.running.discard(LOCAL)
            source.busy.add(LOCAL)
            source.propose(source.files.replace(path, CONFIGS[LOCAL] + LOCK), locked)

    # --- recovery -----------------------------------------------------------------------------------------------------

    def heal(self):
        self.cuts.clear()
        self.policies.clear()
        for name in self.names:
            self.cluster.power_on(name)

    def last_fault(self):
        """One link stays broken. One node withdraws, and all guests run on the others."""
        cluster = self.cluster
        if len(self.names) > 2 and all(each.has_watchdog for each in cluster.machines.values()):
            self.heal()
            cluster.run(15.0)
            self.cuts.update(self.random_link(cluster.newest().owner("vm:100")))
            cluster.fenceable = frozenset()
            cluster.run(30.0)
            withdrawn = {name for name in self.names if self.policy(self.number(name)).is_active}
            assert len(withdrawn) == 1, "the majority has not settled"
            self.await_all("despite a broken link", 30.0, lambda: None)


def moving(sid, source, target):
    path = conf_path(target, sid)
    return [Mkdir(path.rpartition("/")[0], parents=True), Rename(conf_path(source, sid), path)]
