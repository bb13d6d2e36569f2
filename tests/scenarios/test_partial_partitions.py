"""Partial partitions on real corosync."""

import contextlib
import random

import pytest
from playwright.sync_api import expect

from demo import partitions
from demo.machines import lab_of
from demo.partitions import SOON_S, await_majority, is_withdrawn
from demo.visitor import eventually
from lab import corosync, faults
from lab.kernel import nft
from tests.browser.actions import at
from tests.browser.conftest import browser, visitor
from tests.cheap import EXHAUSTIVE
from tests.membership.examples import directed, has_connected_majority, subsets
from tests.scenarios.conftest import IDLE_TURNS, demo_of, set_totem
from tests.scenarios.load import Load
from tests.scenarios.office import NAMES, office_of

__all__ = ["browser", "visitor"]
pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]
EVERY_CUT = [sorted(each) for each in subsets(directed(NAMES)) if each and has_connected_majority(NAMES, each)]
ONE_PAIR = directed(("alpha", "gamma"))


@pytest.fixture(scope="module")
def three():
    with office_of(disk_mib=64) as office:
        yield office


@contextlib.contextmanager
def broken(visit, cuts):
    faults.cut_pairs(lab_of(visit), cuts)
    try:
        yield await_majority(visit, cuts)
    finally:
        partitions.repair(visit)


@pytest.mark.browser
@pytest.mark.exhaustive
def test_a_withdrawal_is_shown_survives_a_reboot_and_ends_after_the_repair(three, visitor):
    page = at(visitor, three.visit, "beta", "/datacenter/cluster")
    with broken(three.visit, ONE_PAIR) as majority:
        assert majority == {"alpha", "beta"}
        ring = corosync.membership(three.lab, "beta")
        expect(page.locator("#cluster-topology")).to_contain_text("alpha and gamma cannot reach each other.")
        expect(page.locator("#cluster-topology")).to_contain_text("gamma: withdrawn")
        eventually("an alert", lambda: "partial-partition" in str(three["beta"].get("/cluster/alerts/current")), SOON_S)

        three.lab.kill("gamma")
        three.power_on(["gamma"])
        banner = at(visitor, three.visit, "gamma", "/datacenter/cluster").locator("#read-only")
        expect(banner).to_contain_text("alpha and gamma cannot reach each other.")
        expect(banner.page.locator("#cluster-topology")).to_contain_text("beta: unknown")
        assert not corosync.running(three.lab, "gamma") and corosync.membership(three.lab, "beta") == ring

        faults.heal(three.lab)
        three.visit.await_online(3, three.nodes, SOON_S)
        expect(banner).to_be_hidden()
        expect(page.locator("#cluster-topology")).not_to_contain_text("withdrawn")


def test_a_firewall_rule_on_corosyncs_ports_is_detected_and_no_write_is_lost(three):
    alpha = ", ".join(three.lab.address("alpha", link) for link in (0, 1))
    rule = f"ip saddr {{ {alpha} }} udp dport 5405-5406 drop"
    with Load(three.nodes) as load:
        nft(
            three.lab.netns("beta"), [f"table ip typo {{ chain in {{ type filter hook input priority 0; {rule}; }}; }}"]
        )
        try:
            assert await_majority(three.visit, [("alpha", "beta")]) == {"alpha", "gamma"}
        finally:
            nft(three.lab.netns("beta"), ["delete table ip typo"])
            partitions.repair(three.visit)
    three.judged(load)


@pytest.mark.parametrize("cuts", EVERY_CUT if EXHAUSTIVE else [[("gamma", "beta")]], ids=str)
def test_three_nodes_settle(three, cuts):
    with broken(three.visit, cuts) as majority:
        assert len(majority) == 2


def test_opposite_one_way_losses_on_two_links_count_as_a_cut(three):
    try:
        for link, pair in enumerate(ONE_PAIR):
            faults.cut_pairs(three.lab, [pair], link)
        assert await_majority(three.visit, ONE_PAIR) == {"alpha", "beta"}
    finally:
        partitions.repair(three.visit)


def test_a_restarted_node_still_notices_that_the_others_are_running(three):
    with broken(three.visit, [*ONE_PAIR, ("gamma", "beta")]):
        three.stop("gamma")
        three.start(["gamma"])
        refusal = f"alpha answers at {three.lab.management_address('alpha')}"
        eventually("a refusal", lambda: refusal in three["gamma"].pvecm("expected", "1").stderr, SOON_S)


def test_a_withdrawn_node_keeps_corosync_stopped_and_returns_when_its_vote_is_needed(three):
    with broken(three.visit, ONE_PAIR):
        assert is_withdrawn(three["gamma"])
        three["gamma"].command("corosync", "-f", timeout_s=SOON_S)  # returns when the daemon has stopped it
        faults.cut(three.lab, ["alpha"], ["beta"])
        assert await_majority(three.visit, [*ONE_PAIR, ("alpha", "beta")]) == {"beta", "gamma"}


@pytest.mark.exhaustive
@pytest.mark.timeout(1800)
def test_five_nodes_settle_after_random_cuts():
    with demo_of("corosync", 5) as visit:
        partitions.form_on_link(visit)
        set_totem(visit, IDLE_TURNS)
        dice, names = random.Random(48), list(visit.nodes)
        for count in range(1, 8):
            cuts = dice.sample(directed(names), count)
            if has_connected_majority(names, set(cuts)):
                with broken(visit, cuts) as majority:
                    assert len(majority) >= 3
