"""The planner refuses every choice that could destroy data, and writes the settings that the answers contain."""

import re
from dataclasses import replace

import pytest

from cluster.errors import InvalidInput
from cluster.first_boot import section
from installer import layout, planner
from installer.disk_choice import INCOMPLETE
from installer.model import Addressing, Region
from tests.installer.examples import ANSWER, LEASE, NEWER, OLD, PASSWORD, disk, files, installed, nic, plan, usb_nic

OVERWRITE, REINSTALL = ANSWER + "overwrite = true\n", ANSWER + f'overwrite-uuid = "{OLD}"\n'
BOTH = REINSTALL + "overwrite = true\n"
DHCP = re.sub("(cidr|gateway|dns) = .*", "", ANSWER).replace("from-answer", "from-dhcp")
DATA = Region(("zfs_member",), "tank")


def filtered(lines):
    return ANSWER.replace('disk-list = ["sda"]', lines)


@pytest.mark.parametrize(
    ("reason", "disks"),
    [
        ("matches no disk", [disk("sdb")]),
        ("SAN LUN", [disk("sda", remote=True)]),
        ("SAN LUN", [disk(name, udev={"ID_WWN": "0x6001"}) for name in ("sda", "sdb")]),
        (
            "holds a Ceph OSD",
            [disk("sda", Region(("LVM2_member",), group="ceph-block-dbs-1f0e4c1a-52b7-4d3c-9d41-0123456789ab"))],
        ),
        ("holds a VMFS", [disk("sda", Region(("VMFS_volume_member",)))]),
        ("smaller than 12 GiB", [disk("sda", gib=8)]),
        ("BIOS cannot boot", [disk("sda", sector_bytes=4096)]),
        ("sdb already has a volume group pve", [disk("sda"), installed("sdb", "")]),
    ],
)
def test_overwrite_does_not_permit_a_dangerous_disk(reason, disks):
    with pytest.raises(InvalidInput, match=reason):
        plan(OVERWRITE, *disks)


def test_an_ambiguous_filter_lists_serial_numbers_and_contents():
    with pytest.raises(InvalidInput, match='(?s)filter: This matches sda, sdb.*S-sda.*empty.*S-sdb.*zfs_member "tank"'):
        plan(filtered('filter.ID_SERIAL_SHORT = "S-*"'), disk("sda"), disk("sdb", DATA))


def test_a_mirror_uses_only_its_disks_and_fits_the_smaller_one():
    text = filtered('filter.ID_SERIAL_SHORT = ["S-sda", "*nvme*"]\nmdadm.raid = "raid1"')
    planned = plan(text, disk("sda"), disk("sdb", DATA), disk("nvme0n1", gib=100))
    assert "/dev/nvme0n1p3" in repr(planned.steps) and "sdb" not in repr(planned.steps)
    assert planned.system.layout.partition < 100 * 1024


@pytest.mark.parametrize(
    ("target", "permitted"),
    [
        (installed("sda", INCOMPLETE), [ANSWER, REINSTALL, OVERWRITE]),
        (installed("sda"), [REINSTALL]),
        (installed("sda", "quire-system", DATA), []),
        (installed("sda", ""), [OVERWRITE]),
        (installed("sda", "", uuid=NEWER), [OVERWRITE]),
        (installed("sda", "", DATA), [OVERWRITE]),
        (disk("sda", DATA), [OVERWRITE]),
        (disk("sda", Region()), [OVERWRITE]),
        (disk("sda", Region(("xfs",), name=INCOMPLETE)), [OVERWRITE]),
    ],
)
def test_a_used_disk_needs_the_matching_permission(target, permitted):
    for text in (*permitted, BOTH):
        assert plan(text, target).system.disks == [target]
    for text in {ANSWER, REINSTALL, OVERWRITE} - {*permitted}:
        with pytest.raises(InvalidInput, match="disk-setup.overwrite.*(sda holds|installed on sda)"):
            plan(text, target)


@pytest.mark.parametrize("text", [ANSWER, REINSTALL, OVERWRITE, BOTH], ids=["plain", "uuid", "overwrite", "both"])
def test_answers_never_erase_an_installation_that_they_do_not_name(text):
    for disks in ([installed("sda", uuid=NEWER)], [disk("sda"), installed("sdb", uuid=NEWER)]):
        with pytest.raises(InvalidInput, match=f"already installed on .*{NEWER}"):
            plan(text, *disks)


def test_an_installation_with_a_renamed_group_is_protected_but_may_stay_connected():
    renamed = Region(("LVM2_member",), group="old", name="quire-system", uuid=OLD)
    assert plan(ANSWER, disk("sda"), disk("sdb", renamed))
    with pytest.raises(InvalidInput, match="already installed"):
        plan(OVERWRITE, disk("sda", renamed))


def test_an_unreadable_disk_without_a_sign_of_lvm_causes_a_warning():
    planned = plan(ANSWER, disk("sda"), disk("sdb", Region(error="Input/output error")))
    assert "Warning: sdb cannot be read" in planner.summary(planned)


@pytest.mark.parametrize("keys", ['type = "eth"', 'type = "bridge"\nports = ["eno9"]'], ids=["nic", "port"])
def test_interfaces_that_the_first_boot_would_refuse_stop_the_installer(keys):
    with pytest.raises(InvalidInput, match="cluster.interface: .*(no NIC lan|needs the interface eno9)"):
        plan(f'{ANSWER}[[cluster.interface]]\nname = "lan"\n{keys}')


@pytest.mark.parametrize("gib", [12, 16, 48, 480, 30000])
@pytest.mark.parametrize("sizes", [{}, {"minfree": 0}, {"maxvz": 0, "swapsize": 0}, {"maxroot": 6144}])
def test_the_volumes_fit_the_disk(gib, sizes):
    found = layout.divide(sizes, gib * 1024, 65536)
    assert found.root + found.swap + found.data + 2 * found.metadata < found.partition < gib * 1024 - layout.EFI_MIB
    assert 6144 <= found.root <= sizes.get("maxroot", found.root) and (found.data > 0) == ("maxvz" not in sizes)


def test_a_lease_becomes_a_static_address_with_a_warning(tmp_path):
    planned = plan(DHCP, nics=(nic(lease=None), nic("eno2")))
    written = files(planned, tmp_path)
    assert "inet static\n\taddress 192.0.2.100/24" in written["/etc/network/interfaces"]
    assert "bridge-ports eno2" in written["/etc/network/interfaces"]
    assert "192.0.2.100 alpha.example.com alpha" in written["/etc/hosts"]
    assert "192.0.2.100 becomes static" in planner.summary(planned)


def test_the_interface_of_a_static_address_is_never_guessed():
    assert plan(ANSWER, nics=(nic(carrier=False), nic("eno2"))).host.port == "eno2"
    with pytest.raises(InvalidInput, match="network.filter: Several"):
        plan(ANSWER, nics=(nic(), nic("eno2")))


def with_nic_filter(text, pattern):
    return text.replace("[network]", f'[network]\nfilter.ID_NET_NAME = "{pattern}"')


@pytest.mark.parametrize("text", [ANSWER, DHCP, with_nic_filter(ANSWER, "en*")], ids=["static", "dhcp", "wide filter"])
def test_a_usb_interface_does_not_stand_in_for_a_nic_that_is_down(text):
    with pytest.raises(InvalidInput, match="network.filter: Only the USB interface enx0a94ef000009"):
        plan(text, nics=(nic(carrier=False, lease=None), usb_nic()))


@pytest.mark.parametrize("bmc", [usb_nic(), usb_nic(LEASE)], ids=["no router", "router"])
def test_a_lease_without_a_router_is_preferred_to_that_of_a_usb_interface(bmc):
    isolated = replace(LEASE, addressing=Addressing("192.0.2.100/24"))
    assert plan(DHCP, nics=(bmc, nic(lease=isolated))).host.port == "eno1"


@pytest.mark.parametrize("text", [ANSWER, DHCP], ids=["static", "dhcp"])
def test_a_usb_interface_is_used_if_it_is_selected_or_the_only_one(text):
    adapter = usb_nic(LEASE)
    assert plan(text, nics=(adapter,)).host.nic == adapter
    selected = plan(with_nic_filter(text, adapter.name), nics=(nic(), adapter))
    assert selected.host.nic == adapter and "is a USB interface" in planner.summary(selected)


def test_the_domain_of_the_answer_file_is_a_fallback_and_is_not_ignored_silently():
    text = DHCP.replace('fqdn = "alpha.example.com"', 'fqdn.source = "from-dhcp"\nfqdn.domain = "custom.local"')
    for domain, fqdn, warns in ("example.net", "leased.example.net", True), ("", "leased.custom.local", False):
        planned = plan(text, nics=(nic(lease=replace(LEASE, domain=domain)),))
        assert planned.host.fqdn == fqdn and ("fqdn.domain has no effect" in planner.summary(planned)) == warns


def test_hdsize_is_limited_to_the_disk():
    limited = plan(ANSWER + "lvm.hdsize = 230", disk("sda", gib=223))
    assert limited.system.layout == plan(ANSWER, disk("sda", gib=223)).system.layout
    assert "hdsize is larger than the disk" in planner.summary(limited)


def test_two_installations_share_no_identity(tmp_path):
    one, other = (files(plan(ANSWER, seed=name.encode()), tmp_path / name) for name in "ab")
    identities = {"/etc/machine-id", "/etc/iscsi/initiatorname.iscsi", "/etc/nvme/hostnqn", "/etc/nvme/hostid"}
    assert {name for name in one if one[name] != other[name]} >= identities


def test_secrets_are_not_in_arguments_or_readable_files(tmp_path):
    planned = plan(ANSWER + '[cluster]\ncreate = "office"')
    written = files(planned, tmp_path)
    assert PASSWORD not in f"{planned}{written}{planner.summary(planned)}"
    assert section.decode(written[section.PATH].encode()).create == "office"
    assert (tmp_path / section.PATH[1:]).stat().st_mode & 0o777 == 0o600
