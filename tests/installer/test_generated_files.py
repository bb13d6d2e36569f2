"""What the installer does with the files from Add node and Reinstall."""

import dataclasses

import pytest
from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.errors import InvalidInput
from cluster.first_boot import answer_file, record
from cluster.first_boot.record import Disks
from cluster.network.host.model import Interface
from cluster.secret import Secret
from installer.model import Nic, Region
from tests.first_boot.samples import JOIN, MEMBER, nic, static
from tests.installer.examples import ANSWER, NEWER, NOW_S, OLD, disk, installed, plan

NODE = replace(MEMBER, disks=Disks(system=("S-sda",), system_uuid=OLD))
ADD = CreateAnswerFile("delta", Secret(), cidr="192.0.2.14", links={1: "10.1.0.14"}, disks="S-sda")
REINSTALL = CreateAnswerFile("alpha", Secret(), reinstall=True)
DATA = disk("sda", Region(("zfs_member",)))


def nics(*numbers):
    def udev(number):
        return {"ID_NET_NAME": f"eno{number}", "ID_NET_NAME_MAC": f"enx02000000000{number}"}

    return tuple(Nic(f"eno{each}", f"02:00:00:00:00:0{each}", True, udev(each)) for each in numbers)


def planned(request, *disks, node=NODE, recorded=True, hours=24, present=(1, 2, 3)):
    draft = answer_file.draft(request, node, node if request.reinstall and recorded else None, {})
    text = draft.render(f"$6$s${'x' * 86}", Secret(JOIN), replaces=request.reinstall, expires_s=NOW_S + hours * 3600)
    return plan(text, *disks, nics=nics(*present))


def with_names(*names):
    data = record.encode(NODE).decode()
    for number, name in enumerate(names, 1):
        data = data.replace(f"eno{number}", name)
    return record.decode(data.encode())


@pytest.mark.parametrize("overwrite", [False, True])
def test_only_the_recorded_installation_is_erased(overwrite):
    assert planned(replace(REINSTALL, overwrite=overwrite), installed("sda"))
    for request in (ADD, REINSTALL):
        with pytest.raises(InvalidInput, match="already installed"):
            planned(replace(request, overwrite=overwrite), installed("sda", uuid=NEWER))


@pytest.mark.parametrize("target", [installed("sda"), installed("sda", "")], ids=["quire", "proxmox"])
def test_without_a_record_no_installation_is_erased(target):
    with pytest.raises(InvalidInput, match="disk-setup.overwrite"):
        planned(replace(ADD, reinstall=True, disks="sda"), target, recorded=False)


@pytest.mark.parametrize(("hours", "reason"), [(-1, "expired"), (24 * 365, "more than 31 days")])
def test_nothing_is_erased_after_the_expiry_or_with_a_clock_that_was_reset(hours, reason):
    for request, target in ((REINSTALL, installed("sda")), (replace(ADD, overwrite=True), DATA)):
        assert planned(request, target, hours=720) and planned(request, disk("sda"), hours=hours)
        with pytest.raises(InvalidInput, match=f"overwrite-until: .*{reason}"):
            planned(request, target, hours=hours)


@pytest.mark.parametrize("uuid", [NEWER, OLD], ids=["its own UUID", "the tag of the group"])
def test_a_disk_that_was_added_to_the_volume_group_is_kept(uuid):
    added = disk("sdb", Region(("LVM2_member",), group="pve", uuid=uuid))
    with pytest.raises(InvalidInput, match="sdb holds data"):
        planned(replace(REINSTALL, disks="sdb"), disk("sda"), added)
    for disks in ("", "S-sda S-sdb"):
        with pytest.raises(InvalidInput, match="sdb (holds|already has)"):
            planned(replace(REINSTALL, disks=disks), installed("sda"), added)


def test_a_missing_nic_stops_the_installer():
    with pytest.raises(InvalidInput, match="cluster.interface: This host has no NIC eno3"):
        planned(REINSTALL, installed("sda"), present=(1, 2))


def test_a_reinstalled_node_keeps_its_pinned_names():
    node = with_names("mgmt", "nic7", "nic0")
    host = planned(REINSTALL, node=node).host
    assert [host.pinned.get(each.mac) for each in nics(1, 2, 3)] == ["mgmt", "nic7", "nic0"]
    assert planned(replace(REINSTALL, nic="02:00:00:00:00:09"), node=node, present=(2, 3, 9)).host.port == "mgmt"
    assert planned(REINSTALL).host.pinned == {}


@pytest.mark.parametrize("nic", ["", "eno4", "nic0", "02:00:00:00:00:04"])
@pytest.mark.parametrize("interface", ["", ",interface=eno6.50", ",interface=nic2.50"])
def test_a_new_node_is_pinned_like_the_member(nic, interface):
    request = replace(ADD, nic=nic, links={1: f"10.1.0.14{interface}"})
    result = planned(request, node=with_names("nic0", "nic1", "nic2"), present=(4, 5, 6))
    assert (result.host.nic.name, result.host.port) == ("eno4", "nic0")
    assert "nic2.50" in [each.name for each in result.answer.cluster.interfaces]


def test_custom_names_of_the_member_cause_a_warning():
    warnings = answer_file.draft(ADD, with_names("mgmt", "nic0", "ring"), None, {}).warnings
    assert any("mgmt, ring" in each for each in warnings)


def with_interfaces(*more):
    return replace(NODE, interfaces=(*NODE.interfaces, *more))


@pytest.mark.parametrize(
    "more",
    [
        [nic("eno4", 4, ipv4=static("10.15.0.1/24")), nic("eno5", 5, ipv4=static("10.15.0.1/24"))],
        [nic("eno5", 5, ipv4=static("192.0.2.21/24"))],
    ],
    ids=["routed mesh", "same subnet"],
)
def test_interfaces_that_the_first_boot_would_refuse_become_manual_steps(more):
    node = with_interfaces(*more)
    cluster = planned(REINSTALL, node=node, present=range(1, 6)).answer.cluster
    assert cluster.interfaces == node.interfaces[:-1]
    assert more[-1].ipv4.addresses[0] in cluster.former_files[0].text
    assert "These interfaces must be set up manually: eno5." in answer_file.draft(REINSTALL, node, node, {}).warnings


def test_a_search_domain_may_contain_underscores():
    node = replace(NODE, dns_search=("example.com", "my_lab.local"))
    assert planned(REINSTALL, node=node).answer.network.search == "example.com my_lab.local"


def test_the_management_nic_is_found_by_its_mac_address_and_then_by_its_name():
    for recorded, expected in (9, "eno1"), (4, "eno4"):
        node = replace(NODE, interfaces=(nic("eno1", recorded), *NODE.interfaces[1:]))
        assert planned(REINSTALL, node=node, present=(1, 2, 3, 4)).host.port == expected


def test_the_usb_interface_of_a_bmc_is_not_a_candidate():
    bmc, onboard = nics(1, 2)
    assert plan(ANSWER, nics=(dataclasses.replace(bmc, udev={"ID_BUS": "usb"}), onboard)).host.nic == onboard


def test_a_sas_disk_is_found_by_the_serial_number_on_its_label():
    sas = disk("sdb", udev={"ID_SERIAL_SHORT": "5000c500a1b2c3d4", "ID_SCSI_SERIAL": "ZC11ABCD"})
    assert planned(replace(ADD, disks="ZC11ABCD"), disk("sda"), sas).system.disks == [sas]


def test_losing_the_mirror_or_a_bridge_causes_a_warning():
    node = replace(with_interfaces(Interface(name="dmz", type="bridge")), disks=replace(NODE.disks, mirrored=True))
    assert "was mirrored" in str(answer_file.draft(REINSTALL, node, node, {}).warnings)
    assert "was mirrored" not in str(answer_file.draft(replace(REINSTALL, disks="A1 B2"), node, node, {}).warnings)
    assert "bridges on the new node: dmz." in str(answer_file.draft(ADD, node, None, {}).warnings)


def test_a_link_without_an_interface_causes_a_warning():
    section = '[cluster]\ncreate = "office"\ntime_servers = ["ntp.example.com"]\nlink0 = "{},priority=5"\n'
    assert "link0" in str(plan(ANSWER + section.format("10.1.0.11")).warnings)
    assert "link0" not in str(plan(ANSWER + section.format("192.0.2.11")).warnings)


def restored(*interfaces, **settings):
    node = replace(
        NODE, interfaces=tuple((NODE.layout | {each.name: each for each in interfaces}).values()), **settings
    )
    cluster = planned(REINSTALL, node=node, present=range(1, 6)).answer.cluster
    return {each.name: each for each in cluster.interfaces}, str(answer_file.draft(REINSTALL, node, node, {}).warnings)


def test_an_unsupported_gateway_does_not_discard_its_interface():
    lan = replace(NODE.layout["lan"], ipv6=static("2001:db8::11/64", gateway="2001:db8:0:ff::ff"))
    layout, warnings = restored(lan, nic("eno5", 5, ipv4=static("10.2.0.2/24", gateway="10.2.0.1")))
    assert layout["lan"] == replace(lan, ipv6=static("2001:db8::11/64")) and "bond0" in layout
    assert layout["eno5"].ipv4 == static("10.2.0.2/24") and "manually: lan, eno5." in warnings


def test_a_bridge_that_loses_stp_cannot_form_a_loop():
    ring = Interface(name="ring", type="bridge", ports=("eno4", "eno5"))
    assert restored(nic("eno4", 4), nic("eno5", 5), ring)[0]["ring"] == ring
    layout, warnings = restored(nic("eno4", 4), nic("eno5", 5), ring, stp_bridges=("ring",))
    assert layout["ring"].ports == ("eno4",) and "ring used STP" in warnings


def test_obstacles_to_the_join_are_announced():
    assert "eno3.50 has a cluster address" in restored(nic("eno3", 3, read_only="Another program manages it."))[1]
    assert "extends to other disks" in restored(disks=replace(NODE.disks, extended_group=True))[1]
    assert "no default gateway" in str(answer_file.draft(replace(ADD, cidr="10.7.0.4/24"), NODE, None, {}).warnings)
