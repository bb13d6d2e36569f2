"""The configured networks, and the addresses that are chosen in them."""

import pytest

from cluster.formats.transport import Transport, read_transports
from cluster.guests.routes import Addresses, Route, Routing, routing
from cluster.node.migration.addresses import usable_addresses

ALPHA = "alpha", Addresses("10.0.0.1", ("10.0.0.1", "10.1.2.1", "fd00:1::1", "10.9.0.1", "10.9.1.1"))
BETA = "beta", Addresses("10.0.0.2", ("10.0.0.2", "10.1.2.2", "fd00:1::2", "10.9.0.2", "10.3.0.2"))


@pytest.mark.parametrize(
    "data",
    [
        b"migration: secure,network=10.1.2.0/24\n",
        b"migration: network=10.1.2.0/24,type=secure",
        b"migration:network=10.1.2.7/255.255.255.0,\n",
        b"\xef\xbb\xbf# B\xc3\xbcro\r\n\r\nMigration : Secure , Network = 10.1.2.0/24  # 25 GbE\r\n",
        "migration: network=10.1.2.0/24\n".encode("utf-16"),
    ],
)
def test_the_option_is_read_as_people_type_it(data):
    found = read_transports(data)
    assert found.migration == found.replication == Transport("10.1.2.0/24")


@pytest.mark.parametrize(
    ("replication", "expected"),
    [
        ("", Transport("10.1.2.0/24", insecure=True)),
        ("secure", Transport("10.1.2.0/24")),
        ("network=FD00:0001::5/64", Transport("fd00:1::/64", insecure=True)),
    ],
)
def test_replication_takes_what_it_lacks_from_migration(replication, expected):
    data = f"migration: insecure,network=10.1.2.0/24\nreplication: {replication}\n".encode()
    assert read_transports(data).replication == expected


@pytest.mark.parametrize(
    "value", ["10.1.2.0/24", "netwrok=10.1.2.0/24", "network=10.1.2.0", "network=", "fast", "secure network=10.0.0.0/8"]
)
def test_an_invalid_option_blocks_until_a_call_names_a_network(value):
    found = read_transports(f"migration: {value}\n".encode())
    for transport in (found.migration, found.replication, found.migration.overridden("", "secure")):
        (hindrance,) = routing(transport, ALPHA, BETA).hindrances
        assert f"'migration: {value}'" in hindrance.cause
    assert routing(found.migration.overridden("10.1.2.0/24", ""), ALPHA, BETA).route


@pytest.mark.parametrize(
    "route",
    [
        Route("10.0.0.1", "10.0.0.2"),
        Route("10.1.2.1", "10.1.2.2", "10.1.2.0/24"),
        Route("fd00:1::1", "fd00:1::2", "fd00:1::/64"),
    ],
)
def test_each_node_uses_its_address_in_the_network(route):
    assert routing(Transport(route.network), ALPHA, BETA) == Routing(route)


@pytest.mark.parametrize(
    ("network", "causes"),
    [
        ("10.3.0.0/24", ["alpha has no"]),
        ("fd00:2::/64", ["alpha has no", "beta has no"]),
        ("10.9.0.0/16", ["alpha has several addresses in the network 10.9.0.0/16: 10.9.0.1 and 10.9.1.1"]),
    ],
)
def test_a_node_needs_exactly_one_address_there(network, causes):
    routed = routing(Transport(network), ALPHA, BETA)
    assert routed.route is None
    assert all(each.cause.startswith(cause) for each, cause in zip(routed.hindrances, causes, strict=True))


def test_an_older_target_gets_a_warning_unless_the_call_names_the_network():
    older, configured = ("beta", None), Transport("10.1.2.0/24")
    assert routing(Transport(), ALPHA, older) == Routing()
    warned = routing(configured, ALPHA, older)
    assert warned.warnings and not warned.hindrances and not warned.route
    assert routing(configured.overridden("10.1.2.0/24", ""), ALPHA, older).hindrances


def test_only_stable_addresses_on_active_interfaces_count():
    def address(local, scope="global", **flags):
        return {"local": local, "scope": scope, **flags}

    addresses = [
        address("fd00::1"),
        address("fd00::2", temporary=True),
        address("fd00::3", tentative=True),
        address("fe80::1", "link"),
    ]
    links = {
        "eno1": {"flags": ["UP", "LOWER_UP"], "addr_info": addresses},
        "unplugged": {"flags": ["UP", "NO-CARRIER"], "addr_info": [address("10.0.0.1")]},
    }
    assert usable_addresses(links) == ("fd00::1",)
