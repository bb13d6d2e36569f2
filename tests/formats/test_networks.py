"""Which address a link takes when nobody says: the one in the cluster's network on that link."""

from __future__ import annotations

from cluster.formats.networks import in_their_networks

OWN = {"127.0.0.1": "127.0.0.1/8", "192.168.7.2": "192.168.7.2/24", "10.0.0.2": "10.0.0.2/24", "fd00::2": "fd00::2/64"}


def test_it_is_in_the_network_of_the_member_that_is_asked() -> None:
    assert in_their_networks({0: ("10.0.0.1",), 1: ("fd00::1",)}, OWN, "192.168.7.2") == {0: "10.0.0.2", 1: "fd00::2"}


def test_where_no_network_is_shared_the_first_link_takes_the_usual_address_and_the_others_none() -> None:
    assert in_their_networks({0: ("172.16.0.1",), 1: ("172.17.0.1",)}, OWN, "192.168.7.2") == {0: "192.168.7.2"}
    assert in_their_networks({0: ()}, OWN, "192.168.7.2") == {0: "192.168.7.2"}


def test_two_links_in_one_network_take_two_addresses() -> None:
    peers = {0: ("10.0.0.1",), 1: ("10.0.0.11",)}
    assert in_their_networks(peers, OWN, "192.168.7.2") == {0: "10.0.0.2"}
    more = {**OWN, "10.0.0.12": "10.0.0.12/24"}
    assert in_their_networks(peers, more, "192.168.7.2") == {0: "10.0.0.2", 1: "10.0.0.12"}
