"""A host's routes, forwarding, tunnel endpoints and VNet states."""

from cluster.network.sdn.model import Zone
from cluster.network.vnets import forwarding, routes
from cluster.network.vnets.forwarding import Enabled
from cluster.network.vnets.peers import peers_of
from cluster.network.vnets.report import NodeReport, VnetState, states_of, worst


def test_the_longest_prefix_wins_and_then_the_lowest_metric():
    table = list(routes.parse(4, [
        {"dst": "default", "dev": "slow", "metric": 9}, {"dst": "default", "nexthops": [{"dev": "up", "gateway": "g"}]},
        {"dst": "128.0.0.0/1", "dev": "vpn"}, {"dst": "10.2.0.0/16", "dev": "lo", "type": "blackhole"},
        {"dst": "10.1.0.0/16", "dev": "lan", "metric": 50, "metrics": [{"mtu": 1400}]},
    ]))  # fmt: skip
    found = [routes.towards(each, table) for each in ("10.1.0.1", "10.2.0.1")]
    assert [(each.interface, each.mtu, each.gateway) for each in found] == [("lan", 1400, ""), ("up", 0, "g")]
    assert [routes.overlapping(each, table) for each in ("10.0.0.0/8", "192.0.2.0/24")] == [found[0], None]


def test_forwarding_is_enabled_only_where_needed_and_disabled_only_if_quire_enabled_it():
    values = {(6, "eno1", "accept_ra"): "1", (4, "eno2", "forwarding"): "1"}

    def read(key):
        return values.get(key, "0")

    def apply(before, uplinks, bridges):
        after = forwarding.needed(read, before, uplinks, uplinks[:1])
        four = list(forwarding.ipv4_changes(read, before, after, bridges))
        for key, value in four + list(forwarding.ipv6_changes(read, before, after, bridges, ["eno1", *bridges])):
            if (key, value) == ((6, "all", "forwarding"), "1"):
                assert read((6, "eno1", "accept_ra")) == "2", "the host loses its default route"
                values.update({(6, name, "forwarding"): "1" for name in ("default", "eno1", *bridges)})
            values[key] = value
        return after, {f"{key[1]}/{key[0]}" for key in values if key[2] == "forwarding" and values[key] == "1"}

    own = Enabled(("eno1",), ("eno1",))
    for before in (Enabled(), own):
        assert apply(before, ["eno1", "eno2"], ["nat"]) == (own, {"eno1/4", "eno2/4", "nat/4", "all/6", "nat/6"})
    assert read((6, "eno1", "accept_ra")) == "1"
    assert apply(own, [], []) == (Enabled(), {"eno2/4", "nat/4", "nat/6"})
    values.update({(version, name, "forwarding"): "1" for version in (4, 6) for name in ("all", "default", "eno1")})
    assert apply(own, ["eno1"], [])[0] == Enabled(former_ipv4=("eno1",), had_ipv6=True)
    assert apply(own, [], [])[1] >= {"eno1/4", "all/6"}


def test_the_peers_default_to_the_nodes_of_the_zone():
    nodes = {"a": "192.0.2.1", "b": "192.0.2.2"}
    assert peers_of(Zone("z", "vxlan", frozenset("b")), nodes) == ("192.0.2.2",)
    assert peers_of(Zone("z", "vxlan", peers=("FD00:0::1",)), nodes) == ("fd00::1",)


def test_only_the_current_report_of_an_online_node_counts():
    report = NodeReport(3, (VnetState("nat", "error"),))
    for version, is_online, status in ((3, True, "error"), (4, True, "pending"), (3, False, "pending")):
        assert (
            worst(each.status for each in states_of("a", ["nat", "x"], version, report, is_online=is_online)) == status
        )
