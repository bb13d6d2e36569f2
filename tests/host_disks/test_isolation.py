"""Which devices are hidden from the host. `tests/hosts/test_guest_disks.py` runs the rules with udev."""

import re
from fnmatch import fnmatchcase

import pytest

from cluster.formats.lvm_filter import REJECT_GUESTS
from cluster.guests import trash_names
from cluster.host_disks.isolation import rules
from cluster.storage.pools import host_devices, zfs_names
from cluster.storage.pools.pool import VIEW
from tests.host_disks.block_devices import Host

DISK, OTHER = "disk/by-id/ata-A", "disk/by-id/ata-B"


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


def test_the_rules_and_the_daemon_recognize_the_same_names():
    volume = "vm-100-disk-0"
    of_guests = [
        *(
            volume,
            "base-999999999-disk-0",
            f"{volume}.raw",
            f"{volume}@daily",
            f"snap_{volume}_a",
            f"rollback_{volume}",
        ),
        *(prefix + volume for prefix in (VIEW, zfs_names.REPLICA, zfs_names.INCOMING)),
        trash_names.marked(f"pool:{volume}", "0123abcd").removeprefix("pool:"),
    ]
    of_hosts = ["root", "vm-01-root", "vm-1-pool", "vm-100", "vm-100gb-data", "kvm-100-data", "backup_vm-100-disk-0"]
    text = rules.files((), (), {})[rules.BEFORE_PROBE]
    patterns = "|".join(re.findall(r'VOLUME\}=="(.*)", ENV\{QUIRE_GUEST_DISK\}="1"', text)).split("|")
    assert [each for each in of_guests + of_hosts if any(fnmatchcase(each, one) for one in patterns)] == of_guests
    assert list(filter(rules.is_guest_volume, of_guests + of_hosts)) == of_guests


def test_a_path_cannot_add_a_rule_or_match_other_disks(host):
    host.apply('/dev/disk/by-id/*|x", RUN+="y\n')
    assert 'SYMLINK=="disk/by-id/??x?? RUN+=?y?",' in host.rules()


def test_every_kind_of_volume_is_hidden_and_no_other_device(host):
    host.add_volume("dm-0", "root", group="vm-100-vg")
    host.add_volume("dm-1", "vm-100-disk-0")
    host.add_volume("dm-2", "vm-100-disk-1_rimage_0", DM_UDEV_DISABLE_SUBSYSTEM_RULES_FLAG="1")
    host.add("zd0", "zvol/tank/vm-100-disk-0")
    host.add("zd0p1", "zvol/tank/vm-100-disk-0-part1", disk="zd0")
    host.add("zd16", "zvol/tank/vm-100-pool/swap")
    host.add("rbd0", files={"device/name": "vm-100-disk-0"})
    for name, partitioned in (("loop0", "0"), ("loop1", "1")):
        host.add(name, files={"loop/backing_file": "/images/vm-101-disk-0.raw", "loop/partscan": partitioned})
    host.add("sda", DISK)
    assert host.apply().problems == {}
    assert host.triggered() == ["dm-1", "loop0", "rbd0", "zd0", "zd0p1"]


def test_a_pass_without_a_change_runs_no_program(host):
    host.add_volume("dm-1", "vm-100-disk-0", hidden=True)
    host.add("sdb", DISK, hidden=True)
    host.apply(f"/dev/{DISK}")
    host.apply(f"/dev/{DISK}")
    assert host.commands == []


def mirror(host, state="read-auto"):
    """A guest's volume group on its mirror, as the host has assembled it."""
    host.add_volume("dm-1", "vm-100-disk-0")
    host.add("sdb", DISK)
    host.add("sdb1", disk="sdb")
    files = {"md/array_state": state, "md/bitmap/location": "+8", "md/dev-dm-1/state": "in_sync"}
    host.add("md127", on=("dm-1", "sdb1"), files=files)
    host.add_volume("dm-2", "data_tdata", group="nas", on=("md127",))


@pytest.mark.parametrize(("state", "member"), [("read-auto", "faulty"), ("clean", "in_sync")])
def test_layers_are_stopped_from_the_top_and_only_a_read_only_array_loses_its_members(host, state, member):
    mirror(host, state)
    assert host.apply(f"/dev/{DISK}").stopped == ["/dev/dm-2", "/dev/md127"]
    assert host.stopped() == ["dmsetup remove --retry nas-data_tdata", "mdadm --stop /dev/md127"]
    assert (host.root / "sys/block/md127/md/dev-dm-1/state").read_text() == member


def test_an_array_that_cannot_be_stopped_is_reported(host):
    mirror(host)
    host.failing = "mdadm"
    assert "cannot stop it: It is busy." in host.apply(f"/dev/{DISK}").problems["md127"]
    assert host.triggered() == ["dm-1", "sdb", "sdb1"]


def test_bcache_is_stopped_through_its_members(host):
    host.add("zd0", "zvol/tank/vm-100-disk-0", files={"bcache/stop": ""})
    host.add("zd16", "zvol/tank/vm-100-disk-1", files={"bcache/set/stop": ""})
    host.add("bcache0", on=("zd0", "zd16"), files={"bcache/stop": ""})
    assert sorted(host.apply().stopped) == ["/dev/zd0", "/dev/zd16"]
    assert (host.root / "sys/block/zd16/bcache/set/stop").read_text() == "1"


@pytest.mark.parametrize(
    ("prepare", "given", "reason"),
    [
        (lambda host: host.mount("dm-2", "/mnt"), {}, "/dev/dm-2 is mounted at /mnt."),
        (lambda host: host.write("proc/swaps", "/dev/dm-2  partition"), {}, "/dev/dm-2 is in use."),
        (lambda host: host.add("dm-3", on=("dm-2",), DM_UUID="CRYPT-LUKS2"), {}, "/dev/dm-3 is in use."),
        (lambda host: host.add("md127", on=("sda",)), {}, "/dev/md127 also uses /dev/sda."),
        (lambda host: None, {"pools": [("nas", "data")]}, "/dev/dm-2 is in use."),
        (lambda host: None, {"containers": ["/dev/md127"]}, "/dev/md127 is in use."),
    ],
)
def test_a_disk_that_the_host_uses_is_neither_hidden_nor_stopped(host, prepare, given, reason):
    mirror(host)
    host.add("sda", OTHER)
    prepare(host)
    problems = host.apply(f"/dev/{DISK}", **given).problems
    assert list(problems) == ["vm-100-disk-0", f"/dev/{DISK}"] and all(reason in each for each in problems.values())
    assert host.commands == ["udevadm control --reload"]
    assert DISK not in host.rules() and '"vm-100-disk-0", GOTO' in host.rules()


def test_a_volume_in_fstab_stays_visible_until_another_device_replaces_it(host):
    host.add_volume("dm-1", "vm-999-data")
    host.add("sda", DISK)
    host.write("etc/fstab", "LABEL=data /srv ext4 defaults 0 0\n")
    triggered = []
    for mount in (("dm-1", "/srv"), (), ("sda", "/srv"), ("dm-1", "/run/backup")):
        host.mount(*mount)
        host.apply()
        triggered.append(host.triggered())
    assert triggered == [[], [], ["dm-1"], ["dm-1"]]


def test_a_kernel_name_keeps_its_disk_until_the_vm_starts(host):
    host.add("sdb", DISK, "disk/by-uuid/1")
    host.apply("/dev/sdb")
    host.add("sdb", OTHER)
    host.apply("/dev/sdb")
    assert DISK in host.rules() and OTHER not in host.rules() and host.triggered() == []
    host.apply("/dev/sdb", opening=["/dev/sdb"])
    assert DISK not in host.rules() and host.triggered() == ["sdb"]


def test_a_controller_keeps_its_disks_while_they_are_absent_or_its_address_has_shifted(host):
    def hidden(**more):
        host.apply("PCI 0000:03:00", **more)
        return [each for each in (DISK, OTHER) if each in host.rules()]

    host.add("sda", OTHER, bus="0000:00:01.0/0000:02:00.0")
    host.add("sdb", DISK, bus="0000:00:02.0/0000:03:00.0")
    assert hidden() == [DISK]
    (host.root / "sys/class/block/sdb").unlink()
    assert hidden(opening=["PCI 0000:03:00"]) == [DISK]
    host.add("sda", OTHER, bus="0000:00:01.0/0000:03:00.0")
    assert hidden() == [DISK]
    host.add("sdb", DISK, bus="0000:00:01.0/0000:03:00.0")
    assert hidden() == [DISK, OTHER]
    host.add("sdb", DISK, bus="0000:00:01.0/0000:02:00.0")
    assert hidden() == [OTHER]


def test_a_link_that_names_the_content_is_kept_for_the_vm(host):
    host.add("sdb", DISK)
    host.add("sdb2", f"{DISK}-part2", "disk/by-partuuid/2", disk="sdb")
    host.apply("/dev/disk/by-partuuid/2")
    assert f'SYMLINK=="{DISK}-part2", SYMLINK+="disk/by-partuuid/2"' in host.rules() and host.triggered() == ["sdb2"]


def test_all_paths_of_a_multipath_disk_are_hidden_and_only_its_partitions_are_stopped(host):
    host.add("sdb", "disk/by-id/scsi-1")
    host.add("sdc", "disk/by-id/scsi-1")
    host.add("dm-0", "mapper/san", "disk/by-id/dm-name-san", on=("sdb", "sdc"), DM_UUID="mpath-1")
    host.add("dm-1", on=("dm-0",), DM_UUID="part1-mpath-1", files={"dm/name": "san-part1"})
    host.apply("/dev/mapper/san")
    assert host.triggered() == ["dm-0", "sdb", "sdc"] and host.stopped() == ["dmsetup remove --retry san-part1"]


def test_the_cd_drive_is_not_hidden(host):
    host.add("sr0", "cdrom", DISK)
    host.apply("/dev/cdrom", f"/dev/{DISK}")
    assert DISK not in host.rules()


def test_a_detached_disk_returns_to_the_host_and_leaves_the_initramfs(host):
    assert host.apply().for_initramfs == []
    host.add("sdb", DISK, hidden=True)
    files = host.apply(f"/dev/{DISK}").for_initramfs
    assert host.apply().for_initramfs == files != []
    assert DISK not in host.rules() and host.triggered() == ["sdb"]


def test_the_kernel_parameter_leaves_all_devices_alone(host):
    mirror(host)
    host.write("proc/cmdline", f"ro {rules.DISABLED}")
    host.apply(f"/dev/{DISK}")
    assert host.commands == ["udevadm control --reload"]


def test_lvm_gets_its_filter_unless_it_has_a_devices_file(host):
    local = host.write("etc/lvm/lvmlocal.conf", "local {\n}\n")
    host.apply()
    assert REJECT_GUESTS in local.read_text()
    host.write("etc/lvm/devices/system.devices", "")
    host.apply()
    assert local.read_text() == "local {\n}\n"


def test_pools_are_searched_only_on_the_hosts_disks(tmp_path):
    links = {"by-path/pci-1": "sda", "by-id/ata-A": "sda", "by-id/dm-name-vm": "dm-1", "quire-guest/dm-1": "dm-1"}
    for link, name in links.items():
        (path := tmp_path / "dev/disk" / link).parent.mkdir(parents=True, exist_ok=True)
        path.symlink_to(f"../../{name}")
    assert host_devices.stable_names(tmp_path) == [f"{tmp_path}/dev/disk/{each}" for each in list(links)[1::-1]]
