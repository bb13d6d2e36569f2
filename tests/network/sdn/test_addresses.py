"""The addresses that guests get in a dual-stack VNet."""

import json

import pytest

from cluster.errors import InvalidInput
from cluster.guests.config import parse
from cluster.network.sdn import reservations
from cluster.network.sdn.address_book import AddressBook
from cluster.network.sdn.guests import guest_of
from cluster.network.sdn.ipam import Ipam
from cluster.network.sdn.model import Sdn, Subnet, Vnet, Zone

RANGES = {"10.1.0.0/24": ("10.1.0.1", "10.1.0.9"), "fd01::/64": ("fd01::1", "fd01::9")}
SUBNETS = tuple(Subnet(cidr, ends[0], dhcp_ranges=(ends,)) for cidr, ends in RANGES.items())
VNET = Vnet("nat", Zone("lab", "simple", dhcp=True), subnets=SUBNETS)
MAC = "BC:24:11:00:00:0"


def test_static_reserved_and_dynamic_addresses():
    ipam = Ipam(b"")
    reservations.reserve(ipam, reservations.located(VNET, "10.1.0.2", f"{MAC}9"))
    book = AddressBook(Sdn(vnets={"nat": VNET}), ipam)

    def assign(number, static=""):
        guest = guest_of(parse(f"net0: virtio={MAC}{number},bridge=nat\nipconfig0: {static}\n".encode()))
        return guest, [each.cause for each in book.assign(100 + number, guest)]

    assert assign(1, "ip=dhcp")[1] == []
    static, _ = assign(2, "ip6=fd01::50/64")
    for taken in ("10.1.0.1", "10.1.0.2", "10.1.0.3"):
        assert assign(3, f"ip={taken}/24")[1] == ["taken"]
    assert json.loads(ipam.files()["sdn/mac-cache.json"])["macs"] == {
        f"{MAC}1": {"ip4": "10.1.0.3", "ip6": "fd01::2"}, f"{MAC}2": {"ip4": "10.1.0.4", "ip6": "fd01::50"},
        f"{MAC}3": {"ip6": "fd01::3"}, f"{MAC}9": {"ip4": "10.1.0.2"},
    }  # fmt: skip
    for address, reason in (("10.1.0.3", "guest 101"), ("fd01::51", "config of guest 102")):
        wanted = reservations.located(VNET, address, f"{MAC}2")
        with pytest.raises(InvalidInput, match=reason):
            reservations.move(ipam, reservations.owner_of(ipam, VNET, wanted), wanted, static)
    reservations.follow_subnets(ipam, ["lab-fd01::-64"], Sdn())
    assert ipam.subnets() == [("lab", "fd01::/64")]
