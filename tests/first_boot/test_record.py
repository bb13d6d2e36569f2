"""What is recorded about a host."""

import pytest

from cluster.first_boot import record
from cluster.first_boot.section import Mount
from cluster.network.host.model import Addressing, Interface, Link
from cluster.node.installation import time_servers
from tests.first_boot.samples import UUID, nic, static


def device(name, kind="disk", path=None, *children):
    mounted = {"mountpoints": [path], "fsroots": [path and "/"], "fstype": "ext4", "uuid": UUID}
    return {"name": name, "type": kind, "children": children, **mounted}


def test_only_data_disks_that_hold_a_storage_are_mounted_again():
    mirror = device("md0", "raid1", None, device("root", "lvm", "/"), device("vz", "lvm", "/var/lib/vz"))
    disks = [
        *(device(name, "disk", None, mirror) for name in ("sda", "sdb")),
        device("sdc", "disk", "/srv"),
        device("sdd", "disk", "/media/usb"),
        device("sde", "disk", None, device("vault", "crypt", "/vault")),
    ]
    found = record.data_mounts(disks, ["/var/lib/vz", "/srv/images", "/vault", ""])
    assert record.system_disks(disks) == ["sda", "sdb"] and record.system_uuid(disks) == UUID
    assert record.is_mirrored(disks[:1]) and not record.is_mirrored(disks[2:])
    assert (found.mounts, found.other_mounts) == ((Mount("/srv", UUID, "ext4"),), ("/vault",))


def test_a_data_disk_below_a_storage_is_mounted_again():
    found = record.data_mounts([device("sdb", "disk", "/var/lib/vz/images")], ["/var/lib/vz"])
    assert found.mounts == (Mount("/var/lib/vz/images", UUID, "ext4"),)


def test_a_second_disk_in_the_system_group_is_noticed():
    system = device("sda", "disk", None, device("pve-root", "lvm", "/"))
    assert not record.is_group_extended([system, device("sdb", "disk", None, device("pve--fast-data", "lvm"))])
    assert record.is_group_extended([system, device("sdb", "disk", None, device("pve-data_tdata", "lvm"))])


@pytest.mark.parametrize("kind", ["lvm", "raid0"])
def test_a_root_volume_that_spans_two_disks_is_not_a_mirror(kind):
    disks = [device(name, "disk", None, device("root", kind, "/")) for name in ("sda", "sdb")]
    assert (record.system_disks(disks), record.data_mounts(disks, ["/var/lib/vz"])) == ([], record.Disks())


def test_the_installation_is_identified_by_the_partition_that_holds_the_root_volume():
    system = device("sda3", "part", None, device("root", "lvm", "/")) | {"uuid": "physical-volume"}
    disk = device("sda", "disk", None, device("sda2", "part", "/boot/efi"), system) | {"uuid": None}
    assert record.system_uuid([disk]) == "physical-volume"


def test_the_nodes_lease_becomes_static_and_unused_nics_are_omitted():
    layout = {"eno1": nic("eno1", 1, ipv4=Addressing(method="dhcp", leased=("192.0.2.5/24",))), "eno2": nic("eno2", 2)}
    layout["lxcbr0"] = Interface(name="lxcbr0", type="bridge", read_only="LXC manages it.")
    found = record.configured(layout, {"eno1": Link(gateway="192.0.2.1")}, ["192.0.2.5"])
    assert found == (nic("eno1", 1, ipv4=static("192.0.2.5/24", gateway="192.0.2.1")),)


def test_chronys_servers_are_read_if_it_is_installed(tmp_path):
    time_servers.write(tmp_path, ["old.example.com"])
    (tmp_path / "usr/sbin").mkdir(parents=True)
    (tmp_path / "usr/sbin/chronyd").touch()
    assert time_servers.write(tmp_path, ["192.0.2.1"]) == "chrony"
    (tmp_path / "etc/chrony/chrony.conf").write_text("#server off\nserver 127.0.0.1\npool ntp.example.com iburst\n")
    assert time_servers.read(tmp_path) == ("ntp.example.com", "192.0.2.1")
