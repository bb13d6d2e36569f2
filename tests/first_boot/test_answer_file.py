"""Generated answer files, as the installer's parser and the first boot read them."""

import pytest
from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.errors import InvalidInput, NotFound
from cluster.first_boot import answer_file, network, record, section
from cluster.network.host import pending, usage
from cluster.network.host.model import Interface
from cluster.node.guests.runtime.password_hash import hashed
from cluster.secret import Secret
from installer import answer
from tests.first_boot.samples import JOIN, MEMBER, nic, static

NEW = CreateAnswerFile("delta", Secret(), cidr="192.0.2.14", links={1: "10.1.0.14"}, disks="/dev/sda")
AGAIN = CreateAnswerFile("alpha", Secret(), reinstall=True)


def generated(request, former=MEMBER, member=MEMBER):
    former = record.decode(record.encode(former)) if request.reinstall else None
    draft = answer_file.draft(request, member, former, {"10.1.0.12": "beta"})
    text = draft.render(hashed("password"), Secret(JOIN), replaces=request.reinstall, expires_s=1)
    return answer.parse(text.encode())


def network_after(parsed, *nics):
    address = parsed.network.static
    bridge = Interface(
        name="vmbr0", type="bridge", ports=(nics[0].name,), ipv4=static(address.cidr, gateway=address.gateway)
    )
    wanted = section.decode(section.encode(parsed.cluster)).interfaces
    change = network.change_to({each.name: each for each in (*nics, bridge)}, wanted)
    assert usage.problems(change, usage.Usage(node_address=address.cidr.partition("/")[0])) == []
    assert network.change_to(pending.settled(change.after), wanted).names == []
    return change.after


def test_a_new_node_gets_the_dns_time_and_link_settings_of_the_cluster():
    parsed = generated(NEW)
    assert (parsed.fqdn, parsed.timezone) == ("delta.example.com", "Europe/Berlin")
    assert vars(parsed.network.static) == {"cidr": "192.0.2.14/24", "gateway": "192.0.2.1", "dns": MEMBER.dns_servers}
    assert (parsed.disks.names, parsed.disks.overwrite, parsed.cluster.mounts) == (("sda",), False, ())
    assert parsed.cluster.links == {0: "192.0.2.14", 1: "10.1.0.14"}
    assert parsed.network.filter == {"ID_NET_NAME": ("eno1",)}
    assert parsed.cluster.time_servers == MEMBER.time_servers
    after = network_after(parsed, nic("eno1", 7), nic("eno2", 6), nic("eno3", 8))
    assert (after["eno3"].mtu, after["eno3.50"].ipv4) == (9000, static("10.1.0.14/24"))
    with pytest.raises(NotFound, match="no NIC eno3. Its NICs are eno1, eno2"):
        network_after(parsed, nic("eno1", 7), nic("eno2", 6))


@pytest.mark.parametrize("name", ["ens9", "ens9.7"])
def test_a_link_can_use_another_interface(name):
    parsed = generated(replace(NEW, links={1: f"10.1.0.14,interface={name}"}))
    assert network_after(parsed, nic("eno1", 7), nic("eno2", 6), nic("ens9", 8))[name].ipv4 == static("10.1.0.14/24")


@pytest.mark.parametrize(("given", "port"), [("", "eno1"), ("ens9", "ens9"), ("02:00:00:00:00:07", "ens9")])
def test_a_new_node_gets_the_name_mtu_and_vlans_of_the_management_bridge(given, port):
    member = replace(MEMBER, interfaces=tuple(replace(each, mtu=9000) for each in MEMBER.interfaces))
    parsed = generated(replace(NEW, nic=given, plain_network=True), member=member)
    after = network_after(parsed, nic(port, 7), nic("eno3", 8))
    bridge = after["lan"]
    assert (bridge.ports, bridge.mtu, after[port].mtu) == ((port,), 9000, 9000) and "vmbr0" not in after
    assert bridge.vlan_aware and bridge.vlan_ids == MEMBER.layout["lan"].vlan_ids
    assert bridge.ipv4 == static("192.0.2.14/24", gateway="192.0.2.1")


def test_a_reinstalled_node_gets_its_former_settings_even_if_its_nics_are_renamed():
    parsed = generated(AGAIN)
    assert (parsed.cluster.interfaces, parsed.cluster.mounts) == (MEMBER.interfaces, MEMBER.disks.mounts)
    assert parsed.disks.filter["ID_SERIAL"] == ("SSD_1", "SSD_2")
    assert parsed.cluster.replace and parsed.disks.mirror and not parsed.disks.overwrite
    assert parsed.network.filter == {"ID_NET_NAME_MAC": ("*020000000001",), "ID_NET_NAME": ("eno1",)}
    after = network_after(parsed, nic("eno3", 1), nic("eno2", 9), nic("eno1", 3))
    assert after.keys() == {"eno1", "eno2", "eno3", "eno1.50", "bond0", "lan"}
    assert (after["bond0"].ports, after["bond0"].bond_primary, after["eno1"].mtu) == (("eno2", "eno3"), "eno3", 9000)
    assert after["lan"].ipv4 == MEMBER.layout["lan"].ipv4


def test_a_vlan_on_a_renamed_nic_gets_a_name_that_the_kernel_accepts():
    after = network_after(generated(AGAIN), nic("eno1", 1), nic("eno2", 2), nic("enp129s0f1np1", 3))
    assert after["vlan50"].vlan_parent == "enp129s0f1np1"


def test_interfaces_that_cannot_be_restored_are_named():
    layout = {**MEMBER.layout, "eno3": nic("eno3", 3, read_only="Another program manages it.")}
    draft = answer_file.draft(AGAIN, MEMBER, replace(MEMBER, interfaces=tuple(layout.values())), {})
    assert "These interfaces must be set up manually: eno3, eno3.50." in draft.warnings


@pytest.mark.parametrize(
    ("field", "changes"),
    [
        *(("cidr", {"cidr": each}) for each in ("", "192.0.2.14/33", "198.51.100.4", "192.0.2.0/24", "169.254.1.2/16")),
        *(
            ("disks", {"disks": each})
            for each in ("", "SSD*", "sda SSD_1", "sda sdb sdc", "/dev/sda1", "nvme0n1p2", 'a"b')
        ),
        *(("link1", {"links": {1: each}}) for each in ("", "10.1.0.12", "192.0.2.14/24", "10.1.0.14,interface=a b")),
        ("link2", {"links": {1: "10.1.0.14", 2: "10.2.0.14/24"}}),
        ("gateway", {"gateway": "10.0.0.1"}),
        *(("gateway", {"gateway": each}) for each in ("192.0.2.0", "192.0.2.255")),
        *(("nic", {"nic": each}) for each in ("bond0", "eno1, en*")),
        ("nic", {"nic": "eno1, eno2", "plain_network": True}),
        ("link1", {"nic": "eno1, eno3"}),
        ("cidr", {"reinstall": True, "cidr": "", "links": {}, "plain_network": True}),
        ("dns", {"dns": "none, 192.0.2.53"}),
        ("domain", {"domain": 'a"\n[b]'}),
        ("dns", {"dns": "dns.example.com"}),
        ("dns", {"dns": "127.0.0.1"}),
        ("name", {"name": "101"}),
        ("link1", {"links": {1: "192.0.2.15/24"}}),
        ("nic", {"nic": "en*"}),
        ("disks", {"overwrite": True}),
        ("disks", {"reinstall": True, "overwrite": True}),
    ],
)
def test_bad_input_is_refused_at_its_field(field, changes):
    with pytest.raises(InvalidInput) as refusal:
        generated(replace(NEW, **changes))
    assert list(refusal.value.fields) == [field]
