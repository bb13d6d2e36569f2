"""Both sides of the limits at which the cluster's health, its advice and the checks change."""

from dataclasses import replace

from cluster.health import partial_partition, preflight, releases, spare_votes
from cluster.health.advice import advice
from cluster.health.hosts.facts import ArcLimit
from cluster.health.hosts.iptables import ForwardChain
from cluster.health.hosts.zfs import check_arc
from cluster.health.summary import health
from cluster.health.survey import LinkFacts, Listed, NodeFacts, Way
from cluster.model import AlertState, ClusterState, NodeState, PartialPartition, Quorum, WitnessState

DAY_S, MIB, GIB = 86400, 1 << 20, 1 << 30


def cluster(**of_c):
    nodes = [NodeState(name, number, 1, online=True, version="0.4.0") for number, name in enumerate("abc", 1)]
    return ClusterState("a", "office", 1, (*nodes[:2], replace(nodes[2], **of_c)), Quorum(True, 3, 3, 2))


def test_the_limits_of_the_preflight_checks():
    def way(**measured):
        return preflight.about_ways([Way("a", "b", 0, "udp", 5405, True, **measured)])[1:]

    def link(**facts):
        return NodeFacts("a", links=(LinkFacts(0, "192.0.2.1", **facts),))

    for check, expected in [
        (lambda ms: way(round_trip_ms=ms), {5: "ok", 5.1: "warning", 20: "warning", 20.1: "error"}),
        (lambda share: way(loss=share), {0.01: "warning", 0.19: "warning", 0.2: "error"}),
        (lambda s: preflight.about_clocks([("b", s)]), {2: "ok", 2.1: "warning", 30: "warning", -30.1: "error"}),
        (lambda mtu: preflight.about_mtus([link(mtu=mtu)]), {0: "", 1279: "error", 1280: ""}),
        (lambda mode: preflight.about_bonds(link(bond=mode)), {"balance-tlb": "error", "balance-xor": "ok"}),
        (
            lambda size: preflight.about_space(NodeFacts("a", free_bytes=size)),
            {64 * MIB - 1: "error", 64 * MIB: "warning", GIB - 1: "warning", GIB: "ok"},
        ),
        (
            lambda other: preflight.about_networks({1: "own"}, {"own": "10.0.1.0/24"}, [Listed("b", 2, {1: other})]),
            {"10.0.1.2": "ok", "10.0.0.2": "warning", "beta": "ok"},
        ),
    ]:
        assert {value: "".join(each.severity for each in check(value)) for value in expected} == expected
    assert "300 MiB" in preflight.about_space(NodeFacts("a", free_bytes=300 * MIB))[0].sentence


def test_certificates_and_clocks_become_advice_and_then_a_problem():
    for key, value, level, codes in [
        ("certificate_ends_s", 28 * DAY_S, "good", []),
        ("certificate_ends_s", 28 * DAY_S - 1, "good", ["certificate"]),
        ("certificate_ends_s", 7 * DAY_S, "good", ["certificate"]),
        ("certificate_ends_s", 7 * DAY_S - 1, "warning", ["certificate"]),
        ("certificate_ends_s", 0, "bad", ["certificate"]),
        ("clock_apart_s", 2, "good", []),
        ("clock_apart_s", -3, "warning", ["clocks"]),
        ("online", None, "unknown", []),
        ("votes", 0, "good", ["two-nodes"]),
        ("votes", 2, "good", ["even-votes"]),
    ]:
        state = cluster(**{key: value})
        assert (health(state, 0).level, [each.code for each in advice(state, 0)]) == (level, codes), (key, value)
    assert "3 s ahead" in health(cluster(clock_apart_s=3), 0).sentence


def test_workload_alerts_and_a_resting_qdevice_leave_the_cluster_healthy():
    workload = "node-cpu guest-cpu guest-memory guest-filesystem guest-stopped snapshot-failed store-read-only"
    for kind, node, level in [*((each, "a", "good") for each in workload.split()), ("store-read-only", "b", "warning")]:
        assert health(replace(cluster(), alerts=(AlertState("id", kind, node, "Text.", 0),)), 0).level == level
    for fields, level in [({}, "warning"), ({"resting": True}, "good"), ({"connected": True}, "good")]:
        assert health(replace(cluster(), witness=WitnessState("qnetd", **fields)), 0).level == level


def test_a_node_may_stop_while_the_others_have_a_majority():
    assert not spare_votes.quorum_risk(cluster(), "a") and not spare_votes.quorum_risk(cluster(online=False), "c")
    assert "1 of the 2 votes needed. Wait for c " in spare_votes.quorum_risk(cluster(online=False), "a")
    assert "2 of the 3 votes needed. Add " in spare_votes.quorum_risk(cluster(votes=2), "c")
    assert not spare_votes.quorum_risk(replace(cluster(), nodes=cluster().nodes[:1]), "a")
    assert releases.upgrade_needed(cluster(version="0.3.9"), "0.4.0").endswith("Upgrade c.")
    assert not releases.upgrade_needed(cluster(version="0.4.0~rc1"), "0.4.0")


def test_a_broken_link_is_named_once_with_its_direction():
    partition = PartialPartition((("a", "b"), ("b", "a"), ("c", "a")), ("c",))
    assert [*partial_partition.broken_links(partition)] == [("a", "b"), ("c", "a")]
    text = partial_partition.describe(partition)
    assert "a and b cannot" in text and "c receives nothing from a" in text and text.endswith(": c.")


def test_the_zfs_cache_gets_a_tenth_of_the_memory_within_limits():
    for memory, mib in {512 * MIB: 64, 10 * GIB: 1024, 200 * GIB: 16384}.items():
        assert check_arc("a", ArcLimit(memory, MIB, mib * MIB + 1, 0)).command.startswith(f"echo {mib * MIB} >")
        assert check_arc("a", ArcLimit(memory, MIB, mib * MIB, 0)).severity == "ok"


def test_a_rule_for_bridged_traffic_does_not_accept_routed_traffic():
    chain = ForwardChain(":FORWARD DROP [0:0]\n-A FORWARD -m physdev --physdev-is-bridged -j ACCEPT")
    assert [chain.verdict("vmbr0", is_routed=each) for each in (False, True)] == ["accepted", "dropped"]
