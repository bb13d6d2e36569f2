"""The withdrawal policy on a simulated network. `tests/scenarios/test_partial_partitions.py` uses real corosync."""

import random

import pytest

from cluster.membership.partitions import reports
from cluster.membership.partitions.choice import choose
from cluster.membership.partitions.connectivity import FRESH_TICKS, MEMORY_TICKS, Connectivity
from cluster.membership.partitions.reports import Report, Standing
from cluster.membership.partitions.withdrawal import HOLD_TICKS, UNHELPFUL_TICKS, Withdrawal, is_enabled
from tests.membership.examples import directed, has_connected_majority, is_connected, subsets

SETTLED = 20  # ticks; corosync's first membership change takes 28


class Mesh:
    """`cuts` are (sender, receiver) pairs. corosync notices a change of a link after a random delay."""

    def __init__(self, size, cuts=(), seed=0):
        self.nodes, self.cuts, self.dice = set(range(1, size + 1)), set(cuts), random.Random(seed)
        self.policies = {each: Withdrawal(Connectivity(each)) for each in self.nodes}
        self.standings = dict.fromkeys(self.nodes, Standing())
        self.connected = {each: self.nodes - {each} for each in self.nodes}
        self.off, self.stalled, self.loses_probes = set(), set(), False
        self.now_ms = self.changes = self.sent = 0
        self.clocks_ms = {}

    @property
    def withdrawn(self):
        return {each for each, policy in self.policies.items() if policy.is_active}

    def reach(self, node):
        active = self.nodes - self.withdrawn - self.off
        return {each for each in active if node in active and is_connected((node, each), self.cuts)}

    def majority(self):
        group = max(map(self.reach, self.nodes), key=len)
        return group if 2 * len(group) > len(self.nodes) and all(self.reach(each) == group for each in group) else None

    def run(self, ticks):
        for _ in range(ticks):
            self.now_ms += 250
            for node in self.dice.sample(sorted(self.nodes), len(self.nodes)):
                if node not in self.off | self.stalled:
                    self.tick(node)
        return self

    def tick(self, node):
        policy, peers = self.policies[node], self.nodes - {node}
        was_active = policy.is_active
        self.connected[node] ^= {each for each in self.connected[node] ^ self.reach(node) if self.dice.random() < 0.5}
        policy.links.tick(
            peers, self.connected[node], self.standings[node], self.now_ms + self.clocks_ms.get(node, 0), was_active
        )
        outgoing = policy.links.outgoing()
        for peer in peers if outgoing else ():
            self.sent += 1
            if (node, peer) not in self.cuts:
                self.policies[peer].links.on_reports(outgoing)
                if not self.loses_probes:
                    self.policies[peer].links.on_probe(node)
        policy.step(len(self.nodes) // 2 + 1)
        self.changes += was_active != policy.is_active


def assert_settles(mesh):
    changes = mesh.run(3 * SETTLED).changes
    assert bool(mesh.majority()) == has_connected_majority(mesh.nodes, mesh.cuts), mesh.cuts
    if majority := mesh.majority():
        assert mesh.run(HOLD_TICKS + SETTLED).majority() >= majority, mesh.cuts
        assert mesh.changes - changes == len(mesh.majority() - majority), mesh.cuts


def test_every_cut_of_three_nodes_ends_with_a_stable_majority_if_there_is_one():
    for cuts in subsets(directed((1, 2, 3))):
        assert_settles(Mesh(3, cuts))


@pytest.mark.parametrize("seed", range(40))
def test_five_nodes_settle_after_each_of_two_random_cuts(seed):
    mesh = Mesh(5, seed=seed)
    for _ in range(2):
        mesh.cuts = set(mesh.dice.sample(directed(mesh.nodes), mesh.dice.randint(1, 8)))
        assert_settles(mesh)


def test_a_healthy_cluster_sends_nothing():
    assert Mesh(3).run(SETTLED).sent == 0


@pytest.mark.parametrize(
    ("first", "third", "withdrawn"),
    [
        (Standing(), Standing(), 3),
        (Standing(guests=9), Standing(ha_guests=1, guests=1), 1),
        (Standing(), Standing(guests=1), 1),
        (Standing(is_witness=True), Standing(), 1),
        (Standing(votes=0, ha_guests=5), Standing(), 1),
    ],
)
def test_the_side_with_the_most_ha_guests_stays(first, third, withdrawn):
    mesh = Mesh(3, directed((1, 3)))
    mesh.standings |= {1: first, 3: third}
    assert mesh.run(SETTLED).withdrawn == {withdrawn}


@pytest.mark.parametrize("seed", range(10))
def test_no_node_withdraws_because_another_one_fails_stalls_or_returns(seed):
    mesh = Mesh(5, seed=seed)
    for _ in range(20):
        off, stalled, isolated = mesh.dice.choices(range(1, 8), k=3)
        mesh.off, mesh.stalled = {off}, {stalled}
        mesh.cuts = {pair for pair in directed(mesh.nodes) if isolated in pair}
        assert mesh.run(mesh.dice.randint(3, SETTLED)).changes == 0


def test_lost_probes_do_not_count_while_corosync_reports_a_link():
    mesh = Mesh(5)
    mesh.off, mesh.loses_probes = {5}, True
    assert not any(each.unheard - {5} for each in mesh.run(SETTLED).policies[1].links.fresh())


def test_a_node_rejoins_after_a_wait_that_doubles_if_the_link_breaks_again():
    mesh = Mesh(3)
    for wait in HOLD_TICKS, 2 * HOLD_TICKS:
        mesh.cuts = {(1, 3)}
        mesh.run(MEMORY_TICKS).cuts = set()
        assert mesh.run(wait).withdrawn == {3}
        assert mesh.run(SETTLED).withdrawn == set()


@pytest.mark.parametrize(("down", "up"), [(6, 6), (20, 20), (8, 60)])
def test_a_flapping_link_causes_one_withdrawal(down, up):
    mesh = Mesh(3)
    for _ in range(20):
        mesh.cuts = set(directed((1, 3)))
        mesh.run(down).cuts = set()
        mesh.run(up)
    assert (mesh.withdrawn, mesh.changes) == ({3}, 1)


def test_a_withdrawn_node_returns_at_once_if_its_vote_is_needed_but_not_for_a_daemon_restart():
    mesh = Mesh(3, directed((1, 3))).run(SETTLED)
    mesh.stalled = {1}
    assert mesh.run(HOLD_TICKS).withdrawn == {3}
    mesh.off = {1}
    assert mesh.run(SETTLED).majority() == {2, 3}


def test_the_cluster_recovers_if_all_nodes_have_withdrawn():
    mesh = Mesh(3, directed((1, 3)))
    for policy in mesh.policies.values():
        policy.is_active = True
    assert mesh.run(SETTLED).majority() == {1, 2}


def test_the_choice_among_32_nodes_is_bounded_and_connected():
    pairs = {(each, each + 1) for each in range(1, 31, 2)}
    chosen = choose(dict.fromkeys(range(1, 33), Standing()), pairs, 17)
    assert len(chosen) == 17 and is_connected(chosen, pairs)


def test_forged_reports_are_ignored():
    report = Report(2, 0, Standing(), frozenset({1}), frozenset({1}), False)
    datagram = reports.encode([report], b"key")
    assert reports.decode(datagram, b"key") == [report]
    assert reports.decode(datagram, b"other") == reports.decode(datagram[:-1], b"key") == []


def test_recorded_reports_do_not_withdraw_a_node_whose_links_work():
    policy = Withdrawal(Connectivity(3))
    for tick in range(3 * SETTLED):
        unheard = {1: frozenset({3}), 2: frozenset()}
        policy.links.on_reports(Report(node, tick, Standing(), lost, lost, False) for node, lost in unheard.items())
        policy.links.tick({1, 2}, {1, 2}, Standing(), tick, False)
        policy.step(2)
        assert not policy.is_active


def test_a_partial_partition_is_healed_whatever_the_clocks_show():
    mesh = Mesh(3, directed((1, 3)))
    mesh.clocks_ms = {1: 3 * 3_600_000, 3: -30 * 86_400_000}
    assert mesh.run(SETTLED).majority() == {1, 2}


def test_a_node_that_reboots_with_an_earlier_clock_is_heard_again():
    links, late = Connectivity(1), Report(2, 86_400_000, Standing(), frozenset(), frozenset(), False)
    early = Report(2, 0, Standing(), frozenset(), frozenset({1}), False)
    links.on_reports([late, early])
    assert links.fresh() == [late]
    for tick in range(FRESH_TICKS + 1):
        links.tick({2}, set(), Standing(), tick, False)
    links.on_reports([early])
    assert early in links.fresh()


@pytest.mark.parametrize("unable", [Standing(config_version=3), Standing(config_version=4, is_stable=False)])
@pytest.mark.parametrize("size", [4, 5])
def test_a_healthy_node_does_not_withdraw_for_one_that_cannot_be_a_member(unable, size):
    mesh = Mesh(size, directed((3, size)))
    mesh.standings = dict.fromkeys(mesh.nodes, Standing(config_version=4)) | {3: unable}
    assert mesh.run(SETTLED).withdrawn == {3}


def test_a_withdrawal_is_undone_if_the_chosen_majority_stays_read_only():
    mesh = Mesh(3, directed((1, 3)))
    mesh.standings = dict.fromkeys(mesh.nodes, Standing(is_writable=False))
    assert mesh.run(SETTLED).withdrawn == {3}
    assert mesh.run(UNHELPFUL_TICKS).withdrawn == set()
    assert mesh.run(HOLD_TICKS - 2 * SETTLED).withdrawn == set()


@pytest.mark.parametrize(
    ("text", "enabled"), [("", True), ("partition-healing: 1 # on\r\n", True), ("partition-healing: Off", False)]
)
def test_the_option_disables_healing(text, enabled):
    assert is_enabled(text.encode()) == enabled
