"""A new prefix length or MTU on an interface in one of Ceph's networks."""

import pytest

from cluster.network.host.model import Addressing, Change, Route
from cluster.network.host.usage import Usage, problems, warnings
from tests.network.host.hosts import BRIDGE, applied, edited, host

NETWORKS = ("10.1.0.0/24", "fd00::/64", "192.0.2.0/24")
SERVER, CLIENT = Usage(ceph=NETWORKS, ceph_in_use=("10.1.0.7", "fd00::7", "192.0.2.7")), Usage(ceph=NETWORKS)
HOST = applied(host(), "update eno1 cidr=10.1.0.7/23 cidr6=fd00::7/64 autostart=1")


@pytest.mark.parametrize("setting", ["cidr=10.1.0.7/32", "cidr=10.1.0.7/25", "cidr6=fd00::7/112"])
def test_a_prefix_that_cuts_off_part_of_the_network_is_refused_for_daemons(setting):
    change = edited(HOST, f"update eno1 {setting}")
    (problem,) = problems(change, SERVER)
    assert problem.field == setting.partition("=")[0] and "Ceph network" in problem.reason
    assert not problems(change, CLIENT) and list(warnings(change, CLIENT)) == [problem.reason]


@pytest.mark.parametrize(
    "call", ["update eno1 cidr=10.1.0.7/24", "update eno1 cidr=10.1.0.7/16", "update eno3 mtu=9000", BRIDGE]
)
def test_harmless_changes_pass_silently(call):
    change = edited(HOST, call)
    assert not problems(change, SERVER) and not list(warnings(change, SERVER))


def test_a_route_can_replace_the_subnet_and_an_existing_gap_blocks_nothing():
    def layout(prefix, *routes):
        return host(Addressing(method="static", addresses=(f"10.1.0.7/{prefix}",), routes=routes))

    route = Route(destination="10.1.0.128/25", gateway="10.1.0.1")
    assert not problems(Change(layout(24), layout(25, route)), SERVER)
    assert problems(Change(layout(24), layout(26, route)), SERVER)
    assert not problems(Change(layout(26), layout(25)), SERVER)


@pytest.mark.parametrize("usage", [SERVER, CLIENT])
@pytest.mark.parametrize(
    ("layout", "call", "words"),
    [
        (HOST, "update eno1 mtu=9000", "eno1 changes from 1500 to 9000"),
        (applied(HOST, BRIDGE), "update eno2 mtu=1400", "vmbr0 changes from 1500 to 1400"),
    ],
)
def test_a_new_mtu_only_warns_because_some_node_must_be_the_first(layout, call, words, usage):
    change = edited(layout, call)
    (warning,) = warnings(change, usage)
    assert words in warning and "Ceph" in warning
    assert not problems(change, usage) and not list(warnings(change, Usage()))
