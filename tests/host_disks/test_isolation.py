"""Which devices are hidden from the host. `tests/hosts/test_guest_disks.py` runs the rules with udev."""

import re
from fnmatch import fnmatchcase

import pytest

from cluster.formats.lvm_filter import REJECT_GUESTS
from cluster.guests import trash_names
from cluster.host_disks.isolation import rules
from cluster.storage.pools import host_devices, zfs_names
from cluster.storage.pools.pool import VIEW
from tests.host_disks.block_devices import VM, Host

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
    text = rules.files((), ())[rules.BEFORE_PROBE]
    patterns = "|".join(re.findall(r'VOLUME\}=="(.*)", ENV\{QUIRE_GUEST_DISK\}="1"', text)).split("|")
    assert [each for each in of_guests + of_hosts if any(fnmatchcase(each, one) for one in patterns)] == of_guests
    assert list(filter(rules.is_guest_volume, of_guests + of_hosts)) == of_guests


def test_a_serial_number_cannot_add_a_rule_or_match_other_disks(host):
    host.add("sdb", 'disk/by-id/ata-*|x",RUN+="y')
    host.start("/dev/sdb")
    assert 'SYMLINK=="disk/by-id/ata-??x??RUN+=?y",' in host.rules()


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
    host.start(f"/dev/{DISK}")
    host.start(f"/dev/{DISK}")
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
    assert host.start(f"/dev/{DISK}").stopped == ["/dev/dm-2", "/dev/md127"]
    assert host.stopped() == ["dmsetup remove --retry nas-data_tdata", "mdadm --stop /dev/md127"]
    assert (host.root / "sys/block/md127/md/dev-dm-1/state").read_text() == member


def test_an_array_that_cannot_be_stopped_is_reported(host):
    mirror(host)
    host.failing = "mdadm"
    assert "cannot stop it: It is busy." in host.start(f"/dev/{DISK}").problems["md127"]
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
        (lambda host: host.mount(("dm-2", "/mnt")), {}, "/dev/dm-2 is mounted at /mnt."),
        (lambda host: host.write("proc/swaps", "/dev/dm-2  partition"), {}, "/dev/dm-2 is in use."),
        (lambda host: host.add("dm-3", on=("dm-2",), DM_UUID="CRYPT-LUKS2"), {}, "/dev/dm-3 is in use."),
        (lambda host: host.add("md127", on=("sda",)), {}, "/dev/md127 also uses /dev/sda."),
        (lambda host: host.write("etc/fstab", "/dev/nas/data_tdata /a xfs"), {}, "/dev/dm-2 is listed in /etc/fstab."),
        (lambda host: None, {"pools": [("nas", "data")]}, "/dev/dm-2 is in use."),
        (lambda host: None, {"containers": ["/dev/md127"]}, "/dev/md127 is in use."),
    ],
)
def test_a_disk_that_the_host_uses_is_neither_hidden_nor_stopped(host, prepare, given, reason):
    mirror(host)
    host.add("sda", OTHER)
    prepare(host)
    problems = host.start(f"/dev/{DISK}", **given).problems
    assert list(problems) == ["vm-100-disk-0", f"/dev/{DISK}"] and all(reason in each for each in problems.values())
    assert host.commands == ["udevadm control --reload"]
    assert DISK not in host.rules() and '"vm-100-disk-0", GOTO' in host.rules()


def test_a_volume_in_fstab_stays_visible_until_another_device_replaces_it(host):
    host.add_volume("dm-1", "vm-999-data")
    host.add("sda", DISK)
    host.write("etc/fstab", "LABEL=data /srv ext4 defaults 0 0\n")
    triggered = []
    for mount in ([("dm-1", "/srv")], [], [("sda", "/srv")], [("dm-1", "/run/backup")]):
        host.mount(*mount)
        host.apply()
        triggered.append(host.triggered())
    assert triggered == [[], [], ["dm-1"], ["dm-1"]]


@pytest.mark.parametrize("path", ["/dev/sdb", "/dev/disk/by-path/pci-1", f"/dev/{DISK}"])
def test_a_disk_is_hidden_only_once_its_vm_has_it_open(host, path):
    host.add("sdb", DISK, "disk/by-path/pci-1")
    host.apply(path)
    host.run_vm(VM, "sdc")
    host.apply(path)
    assert DISK not in host.rules() and host.triggered() == []
    host.run_vm(VM, "sdb")
    host.apply(path)
    assert DISK in host.rules() and "pci-1" not in host.rules() and host.triggered() == ["sdb"]


@pytest.mark.parametrize("path", ["/dev/sdb", "/dev/disk/by-path/pci-1"])
def test_a_path_keeps_its_disk_until_the_vm_starts_with_another(host, path):
    host.add("sdb", DISK, "disk/by-path/pci-1")
    host.start(path)
    host.reboot()
    host.add("sdb", OTHER, "disk/by-path/pci-1")
    host.apply(path)
    assert DISK in host.rules() and OTHER not in host.rules() and host.triggered() == []
    host.start(path)
    assert DISK not in host.rules() and host.triggered() == ["sdb"]


@pytest.mark.parametrize("links", [(), ("disk/by-id/usb-Dock_0123-0:0",), ("disk/by-id/wwn-0x0", OTHER)])
def test_a_disk_without_a_unique_identity_is_hidden_until_the_reboot(host, links):
    def boot():
        host.reboot()
        host.add("sda", "disk/by-id/wwn-0x0", OTHER)
        host.add("sdb", *links)

    boot()
    host.start("/dev/sdb")
    host.apply("/dev/sdb")
    assert 'KERNEL=="sdb", ATTRS{diskseq}=="1",' in host.rules([rules.UNTIL_REBOOT]) and host.triggered() == ["sdb"]
    assert 'QUIRE_PASSED}="1"' not in host.rules()
    boot()
    host.apply("/dev/sdb")
    assert host.rules([rules.UNTIL_REBOOT]) == "" and host.triggered() == []


def test_disks_with_the_same_wwn_are_told_apart_by_their_serial_numbers(host):
    host.add("sda", wwn := "disk/by-id/wwn-0x0", OTHER)
    host.add("sdb", wwn, DISK)
    host.start("/dev/sdb")
    assert f'ENV{{.QUIRE_WWN}}=="{wwn}", SYMLINK=="{DISK}",' in host.rules() and host.triggered() == ["sdb"]


def test_a_disk_is_released_when_a_second_one_has_its_identity(host):
    host.add("sdb", DISK)
    host.start("/dev/sdb")
    host.add("sdc", DISK, hidden=True)
    host.apply("/dev/sdb")
    assert DISK not in host.rules() and host.triggered() == ["sdc"]


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("etc/fstab", "UUID=ABCD-1 /srv vfat noauto"),
        ("etc/fstab", 'LABEL="my\\040data" none swap sw 0 0'),
        ("etc/fstab", f"ID={DISK[11:]}-part1 /srv"),
        ("etc/crypttab", "# name device\ndata UUID=abcd-1 none luks"),
        ("etc/systemd/system/srv.mount", "[Mount]\nWhat=/dev/disk/by-label/my\\x20data\n"),
    ],
)
def test_a_disk_that_the_host_lists_is_not_hidden_unless_it_is_a_copy(host, file, text):
    links = ("disk/by-uuid/ABCD-1", "disk/by-label/my\\x20data", f"{DISK}-part1")
    host.add("sdb", DISK)
    host.add("sdb1", *links, disk="sdb")
    host.write(file, text)
    assert f"/dev/sdb1 is listed in /{file}." in host.start("/dev/sdb").problems["/dev/sdb"]
    assert DISK not in host.rules() and host.triggered() == []
    host.add("sda", *links)
    host.mount(("sda", "/srv"))
    assert host.start("/dev/sdb").problems == {}


def physical_volume(host, group="data", tags=""):
    host.add("sdb", DISK, ID_FS_TYPE="LVM2_member")
    host.join_group("sdb", group, tags=tags)


def osd(host):
    physical_volume(host, "ceph-1", "ceph.osd_id=0,ceph.type=block")
    host.add_volume("dm-3", "osd-block-1", group="ceph-1", on=["sdb"])


def member(host, name="sdb", link=DISK):
    host.add(name, link, ID_FS_TYPE="zfs_member", ID_FS_UUID="1", ID_FS_UUID_SUB=name, ID_FS_LABEL="tank")


@pytest.mark.parametrize(
    ("content", "need", "reason"),
    [
        (physical_volume, lambda host: host.join_group("sda", "data"), "belongs to the volume group data."),
        (physical_volume, lambda host: {"pools": [("data", "thin")]}, "belongs to the volume group data."),
        (physical_volume, lambda host: setattr(host, "failing", "pvs"), "It is busy."),
        (physical_volume, lambda host: host.write("etc/fstab", "UUID=2 /srv xfs") and None, "may hold /srv,"),
        (osd, lambda host: host.write("var/lib/ceph/osd/ceph-0/type", "") and None, "belongs to a Ceph OSD."),
        (member, lambda host: member(host, "sda", OTHER), "has the same UUID as /dev/sda."),
        (member, lambda host: {"zfs": ["tank"]}, "belongs to the ZFS pool tank."),
    ],
)
def test_an_idle_disk_is_hidden_only_if_the_host_does_not_need_its_content(host, content, need, reason):
    host.add("sda", OTHER)
    content(host)
    assert host.start("/dev/sdb").problems == {} and DISK in host.rules()
    assert reason in host.start("/dev/sdb", **need(host) or {}).problems["/dev/sdb"]
    assert DISK not in host.rules() and host.commands == ["udevadm control --reload"]


@pytest.mark.parametrize(
    ("signature", "own", "given", "is_hidden"),
    [
        ("ext4", [""], "", True),
        ("LVM2_member", [""], "", True),
        ("btrfs", ["a"], "a", True),
        ("btrfs", ["a"], "b", False),
        ("linux_raid_member", ["a", "b"], "a", True),
        ("linux_raid_member", [""], "", False),  # metadata 0.90 has no UUID for each member
        ("isw_raid_member", [""], "", False),
    ],
)
def test_a_copy_of_a_host_disk_is_hidden_but_another_member_is_not(host, signature, own, given, is_hidden):
    for name, each in zip(("sda", "sdc"), own, strict=False):
        host.add(name, ID_FS_TYPE=signature, ID_FS_UUID="1", ID_FS_UUID_SUB=each)
    host.mount(("sda", "/"))
    host.add("sdb", DISK, ID_FS_TYPE=signature, ID_FS_UUID="1", ID_FS_UUID_SUB=given)
    assert bool(host.start("/dev/sdb").problems) != is_hidden and (DISK in host.rules()) == is_hidden


def test_a_guests_group_and_pool_may_have_the_names_of_the_hosts(host):
    physical_volume(host)
    member(host, "sdc", "disk/by-id/ata-C")
    host.add("sda", OTHER)
    host.join_group("sda", "data", uuid="own")
    host.add_volume("dm-0", "thin_tdata", group="data", on=["sda"])
    host.write("proc/spl/kstat/zfs/tank/state", "ONLINE")
    assert host.start("/dev/sdb", "/dev/sdc", pools=[("data", "thin")], zfs=["tank"]).problems == {}
    assert host.triggered() == ["sdb", "sdc"]


def test_a_disk_stays_visible_with_a_member_of_its_group_that_the_host_uses(host):
    member(host)
    member(host, "sda", OTHER)
    host.mount(("sda", "/srv"))
    assert list(host.start("/dev/sda", "/dev/sdb").problems) == ["/dev/sda", "/dev/sdb"] and host.triggered() == []


def test_a_disk_that_the_host_takes_back_stays_visible_afterwards(host):
    host.add("sdb", DISK, hidden=True)
    host.start("/dev/sdb")
    host.mount(("sdb", "/srv"))
    host.apply("/dev/sdb")
    host.mount()
    host.apply("/dev/sdb")
    assert DISK not in host.rules() and host.triggered() == ["sdb"]


def test_a_link_that_names_the_content_is_kept_for_the_vm(host):
    host.add("sdb", DISK)
    host.add("sdb2", f"{DISK}-part2", "disk/by-partuuid/2", disk="sdb")
    host.start("/dev/disk/by-partuuid/2")
    assert f'SYMLINK=="{DISK}-part2", SYMLINK+="disk/by-partuuid/2"' in host.rules() and host.triggered() == ["sdb2"]


def test_all_paths_of_a_multipath_disk_are_hidden_and_only_its_partitions_are_stopped(host):
    host.add("sdb", "disk/by-id/scsi-1")
    host.add("sdc", "disk/by-id/scsi-1")
    host.add("dm-0", "mapper/san", "disk/by-id/dm-uuid-mpath-1", on=("sdb", "sdc"), DM_UUID="mpath-1")
    host.add("dm-1", on=("dm-0",), DM_UUID="part1-mpath-1", files={"dm/name": "san-part1"})
    host.start("/dev/mapper/san")
    assert host.triggered() == ["dm-0", "sdb", "sdc"] and host.stopped() == ["dmsetup remove --retry san-part1"]


def test_the_cd_drive_is_not_hidden(host):
    host.add("sr0", "cdrom", DISK)
    host.start("/dev/cdrom", f"/dev/{DISK}")
    assert DISK not in host.rules()


def test_a_detached_disk_returns_to_the_host_and_leaves_the_initramfs(host):
    assert host.apply().for_initramfs == []
    host.add("sdb", DISK, hidden=True)
    files = host.start(f"/dev/{DISK}").for_initramfs
    assert host.apply().for_initramfs == files != []
    assert DISK not in host.rules() and host.triggered() == ["sdb"]


def test_the_kernel_parameter_leaves_all_devices_alone(host):
    mirror(host)
    host.write("proc/cmdline", f"ro {rules.DISABLED}")
    host.start(f"/dev/{DISK}")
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
