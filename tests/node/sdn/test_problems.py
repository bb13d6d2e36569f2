"""A problem in the SDN files affects only its own setting or object."""

import pytest

from cluster.network.sdn.applied import applied
from tests.node.sdn.conftest import SUBNET
from tests.node.sdn.files import SDN, VNETS, ZONES, stored

FILES = {
    "zones": "vlan: tags\n bridge vmbr0\n nodes alpha,retired\nvxlan: one\nvxlan: two\n dnszone example.org\n"
    "simple: lab\n dhcp dnsmasq\nsimple: bad\n mtu big\n",
    "vnets": "vnet: office\n zone tags\n tag 20\nvnet: trunk\n zone tags\n tag 30\n vlanaware 1\n"
    "vnet: red\n zone one\n tag 1\nvnet: blue\n zone two\n tag 2\nvnet: nat\n zone lab\nvnet: child\n zone bad\n",
    "subnets": "subnet: tags-10.20.0.0-24\n vnet office\n snat 1\nsubnet: one-10.0.0.0-24\n vnet red\n"
    "subnet: two-10.0.0.0-24\n vnet blue\n dhcp-range 10.0.0.5-10.0.0.9\n"
    "subnet: lab-10.77.0.0-24\n vnet nat\n gateway 10.77.0.1\n dhcp-range 10.77.0.0-10.77.0.255\n",
}


def vnets(root):
    return applied(root.office.daemon.local_store.tree.read).vnets


async def test_the_rest_is_applied_and_each_problem_is_reported(root):
    for kind, text in FILES.items():
        await root.office.node.write(f"sdn/{kind}.cfg", text)
    assert await root.task("PUT", SDN) == "WARNINGS: 8"
    assert list(vnets(root)) == ["blue", "nat", "office", "red"]
    assert vnets(root)["nat"].subnets[0].dhcp_ranges == (("10.77.0.1", "10.77.0.254"),)
    problems = (await root.get(f"{SDN}/status"))["problems"]
    assert {(each["id"], each["key"], each["severity"]) for each in problems} == {
        ("bad", "mtu", "error"),
        ("child", "zone", "error"),
        ("trunk", "vlanaware", "error"),
        ("tags", "nodes", "warning"),
        ("two", "dnszone", "warning"),
        ("tags-10.20.0.0-24", "snat", "warning"),
        ("two-10.0.0.0-24", "dhcp-range", "warning"),
        ("lab-10.77.0.0-24", "dhcp-range", "warning"),
    }
    assert all(each["message"] in root.office.log() for each in problems)
    assert all(stored(root, f"sdn/{kind}.cfg") == text for kind, text in FILES.items())
    tenant = await root.user("tenant@pve", {"/sdn/zones/one": "PVESDNUser"})
    assert "problems" not in await tenant.get(f"{SDN}/status")

    token = await root.call("POST", f"{SDN}/lock")
    await root.call("PUT", f"{ZONES}/two", dnszone="example.org", mtu=1400, lock_token=token)
    await root.call("PUT", f"{VNETS}/trunk", delete="vlanaware", lock_token=token)
    await root.task("PUT", SDN, lock_token=token)
    assert vnets(root)["blue"].zone.mtu == 1400 and "trunk" in vnets(root)


async def test_a_network_in_use_survives_a_mistake_in_any_of_its_files(root):
    await root.nat()
    await root.vm(100)
    before = vnets(root)["nat"]
    await root.call("POST", ZONES, zone="other", type="simple")
    for number, (kind, right, wrong) in enumerate(
        [
            ("zones", "ipam pve", "mtu big"),
            ("zones", "ipam pve", "nodes retired"),
            ("zones", "simple: lab", "evpn: lab"),
            ("zones", "simple: lab", "simple lab"),
            ("vnets", "zone lab", "zone lba"),
            ("vnets", "vnet: nat", "vnet: nta"),
            ("subnets", "gateway 10.77.0.1", "gateway 10.78.0.1"),
            ("subnets", "0-24", "0-2x"),
        ]
    ):
        await root.call("POST", VNETS, vnet=f"new{number}", zone="other")
        text = stored(root, path := f"sdn/{kind}.cfg")
        await root.office.node.write(path, text.replace(right, wrong))
        assert (await root.task("PUT", SDN)).startswith("WARNINGS"), wrong
        assert vnets(root)["nat"] == before and f"new{number}" in vnets(root), wrong
        await root.office.node.write(path, text)
        assert await root.addresses() == {100: 100}


async def test_a_single_address_may_have_a_gateway_outside_it(root):
    await root.nat()
    path, subnet = f"{VNETS}/nat/subnets", "203.0.113.5/32"
    for gateway in ("127.0.0.1", "fd00::1", "10.77.0.100"):
        assert "gateway" in (await root.refused("POST", path, subnet=subnet, gateway=gateway))[1]
    await root.call("POST", path, subnet=subnet, gateway="198.51.100.30")
    await root.apply()
    assert vnets(root)["nat"].subnets[1].gateway == "198.51.100.30"
    await root.call("PUT", SUBNET, dhcp_range="10.77.0.100-10.77.0.255")


async def write(root, **files):
    for kind, text in files.items():
        await root.office.node.write(f"sdn/{kind}.cfg", text)


@pytest.mark.parametrize(("in_zone", "in_vnet"), [(" mtu big\n", ""), ("", " vlanaware 1\n")])
async def test_a_new_bridge_and_a_new_tag_are_applied_together_or_not_at_all(root, in_zone, in_vnet):
    await write(root, zones="vlan: tags\n bridge vmbr0\n", vnets="vnet: office\n zone tags\n tag 10\n")
    await root.apply()
    before = vnets(root)["office"]
    await write(
        root,
        zones=f"simple: lab\nvlan: tags\n bridge vmbr1\n{in_zone}",
        vnets=f"vnet: nat\n zone lab\nvnet: dmz\n zone tags\n tag 30\nvnet: office\n zone tags\n tag 20\n{in_vnet}",
    )
    await root.task("PUT", SDN)
    assert vnets(root)["office"] == before and list(vnets(root)) == ["nat", "office"]


async def test_problems_can_be_corrected_one_at_a_time(root):
    await write(
        root,
        zones="vxlan: over\nsimple: lab\n mtu big\n nodes alpha,retired\n",
        vnets="".join(f"vnet: {name}\n zone over\n tag 1\n" for name in ("blue", "green", "red")),
        subnets="".join(f"subnet: over-10.0.0.0-{length}\n vnet red\n" for length in (8, 16, 24)),
    )
    await root.call("DELETE", f"{VNETS}/blue")
    await root.call("DELETE", f"{VNETS}/red/subnets/over-10.0.0.0-8")
    await root.refused("PUT", f"{ZONES}/lab", mtu=1400, nodes="alpha,typo")
    await root.call("PUT", f"{ZONES}/lab", mtu=1400)
    await root.refused("POST", VNETS, vnet="blue", zone="over", tag=1)


async def test_dhcp_settings_with_a_warning_are_not_applied(root):
    await write(
        root,
        zones="simple: lab\n dhcp dnsmasq\n",
        vnets="vnet: nat\n zone lab\n",
        subnets="subnet: lab-10.0.0.0-24\n vnet nat\n gateway 10.0.0.1\n dhcp-dns-server fd00::1\n"
        "subnet: lab-fd00::-48\n vnet nat\n gateway fd00::1\n dhcp-range fd00::5-fd00::9\n",
    )
    assert await root.task("PUT", SDN) == "WARNINGS: 2"
    assert [(each.dhcp_dns_server, each.dhcp_ranges) for each in vnets(root)["nat"].subnets] == [("", ())] * 2
