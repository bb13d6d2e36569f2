"""The planner refuses every choice that could destroy data, and writes the settings that the answers contain."""

import re

import pytest

from cluster.errors import InvalidInput
from cluster.first_boot import section
from installer import layout, planner
from installer.disk_choice import INCOMPLETE
from installer.model import Region
from tests.installer.examples import ANSWER, NEWER, OLD, PASSWORD, disk, files, installed, nic, plan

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
        ("holds a Ceph OSD", [disk("sda", Region(("LVM2_member",), group="ceph-1f0e"))]),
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
