"""The inventory, the partitioning and the answer partition, with the real programs on loop devices."""

import asyncio
import json
import os
import shutil
import struct
from pathlib import Path

import pytest

from cluster.errors import InvalidInput, Unavailable
from cluster.node.installation.host import InstalledHost
from cluster.storage.scanning import Scanner
from installer import disk_choice, disk_inventory, executor, programs, sources
from installer.programs import run
from tests.installer.examples import ANSWER, disk, plan

OSD_GROUP, BLUESTORE = "ceph-0b7e4c1a-52b7-4d3c-9d41-0123456789ab", b"bluestore block device\n"
ISOLATED = ("--driverloaded=n", "--config=backup { backup=0 archive=0 }")
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("pvs"), reason="needs root and lvm2"),
]


@pytest.fixture
def loop(tmp_path):
    run("truncate", "--size=13G", image := str(tmp_path / "disk.raw"))
    device = run("losetup", "--find", "--show", "--partscan", image).strip()
    yield device
    run("losetup", "--detach", device)


def read(loop):
    return disk_inventory.read(Path("/sys/block", Path(loop).name), sources.LABEL)


def plan_for(loop, more=""):
    return plan(ANSWER.replace("sda", loop) + more, read(loop))


def create_group(name, device):
    run("vgcreate", *ISOLATED, "--devices", device, name, device)


def create_osd_in_own_group(device):
    """As `ceph-volume lvm create --data fast/osd` tags it."""
    create_group("fast", device)
    for name, tag in ("other", "unrelated"), ("osd", "ceph.osd_id=3"):
        run("lvcreate", *ISOLATED, "--devices", device, "-an", "-Zn", "-L8m", "-n", name, "--addtag", tag, "fast")


def create_raw_osd_in_volume(device):
    """As `ceph-volume raw prepare` leaves it, without tags."""
    create_group("ceph-vg", device)
    for name in ("other", "osd"):
        run("lvcreate", *ISOLATED, "--devices", device, "-an", "-Zn", "-L8m", "-n", name, "ceph-vg")
    write(device, 9 << 20, BLUESTORE)


def write(device, offset, data):
    with open(device, "r+b") as file:
        os.pwrite(file.fileno(), data, offset)


def test_an_installation_may_be_repeated_only_until_it_is_complete(loop, tmp_path):
    assert disk_choice.contents(read(loop)) == "empty"
    for _ in range(2):
        planned = plan_for(loop)
        executor.execute(planned.steps[:1], tmp_path, print)
        run("partx", "--update", loop)  # for kernels that do not read partition tables
        create_group("pve", f"{loop}p3")
        assert disk_choice.contents(read(loop)) == "an incomplete installation"
    run(*next(each.words for each in planned.steps[-1].actions if each.words[0] == "sfdisk"))
    with pytest.raises(InvalidInput, match="already installed"):
        plan_for(loop, "overwrite = true")
    uuid = run("blkid", "--probe", "--output=value", "--match-tag=UUID", f"{loop}p3").strip()
    assert plan_for(loop, f'overwrite-uuid = "{uuid}"')


def test_a_repaired_node_is_not_erased_by_its_earlier_answer_files(loop, tmp_path, monkeypatch):
    async def on_the_loop_device(_, program, *words):
        """The test machine does not boot from it, so only lsblk is simulated."""
        if program != "lsblk":
            return run(program, *ISOLATED, "--devices", f"{loop}p1", *words)
        root = {"name": "pve-root", "type": "lvm", "uuid": None, "mountpoints": ["/"]}
        system = {"name": "sda", "type": "disk", "uuid": uuids[0], "mountpoints": [], "children": [root]}
        return json.dumps({"blockdevices": [system]})

    run("sfdisk", loop, given=f"label: gpt\nsize=64MiB, name={disk_choice.COMPLETE}\n")
    run("partx", "--update", loop)
    create_group("pve", f"{loop}p1")
    uuids = [disk_choice.installation_uuid(read(loop))]
    monkeypatch.setattr(Scanner, "run", on_the_loop_device)
    for _ in range(2):
        asyncio.run(InstalledHost(tmp_path).retire_uuid(uuids[-1]))
        with pytest.raises(InvalidInput, match="already installed"):
            plan_for(loop, f"overwrite = true\noverwrite-uuid = {json.dumps(uuids)}")
        uuids.append(disk_choice.installation_uuid(read(loop)))
    asyncio.run(InstalledHost(tmp_path).retire_uuid(uuids[0]))
    assert plan_for(loop, f'overwrite-uuid = "{uuids[-1]}"')


@pytest.mark.parametrize(
    ("failing", "reason"), [("pvs", "may have a volume group pve"), ("p1", "already has a volume group pve")]
)
def test_a_failed_probe_does_not_hide_another_installation(loop, monkeypatch, failing, reason):
    def run_or_fail(*words):
        if {failing, loop + failing} & {*words}:
            raise Unavailable("Input/output error")
        return run(*words)

    run("sfdisk", loop, given="label: gpt\nsize=8MiB\nsize=64MiB\n")
    run("partx", "--update", loop)
    create_group("pve", f"{loop}p2")
    monkeypatch.setattr(programs, "run", run_or_fail)
    with pytest.raises(InvalidInput, match=reason):
        plan(ANSWER, disk("sda"), read(loop))
    with pytest.raises(InvalidInput, match="cannot be read"):
        plan_for(loop, "overwrite = true")


def test_a_partition_table_that_sfdisk_fails_to_read_is_not_taken_for_a_damaged_one(loop, monkeypatch):
    def run_or_fail(*words):
        if words[0] == "sfdisk":
            raise Unavailable("sfdisk timed out")
        return run(*words)

    run("sfdisk", loop, given="label: gpt\nsize=8MiB\n")
    monkeypatch.setattr(programs, "run", run_or_fail)
    with pytest.raises(InvalidInput, match="cannot be read"):
        plan_for(loop, "overwrite = true")


@pytest.mark.parametrize(
    ("reason", "prepare"),
    [
        ("holds a Ceph OSD", lambda loop: create_group(OSD_GROUP, loop)),
        ("holds a Ceph OSD", lambda loop: write(loop, 0, BLUESTORE)),
        ("holds a Ceph OSD", create_raw_osd_in_volume),
        ("holds a Ceph OSD", create_osd_in_own_group),
        ("holds a VMFS", lambda loop: write(loop, 1 << 20, struct.pack("<II", 0xC001D00D, 5))),
        ("is the installation medium", lambda loop: run("mkfs.ext4", "-L", "QUIRE_0123ABCD", loop, "8M")),
        ("holds the answer file", lambda loop: run("mkfs.vfat", "-n", "PROXMOX-AIS", loop)),
    ],
)
def test_protected_contents_are_recognized(loop, reason, prepare):
    prepare(loop)
    with pytest.raises(InvalidInput, match=reason):
        plan_for(loop, "overwrite = true")


def test_a_debian_host_that_is_named_after_ceph_is_ordinary_data(loop):
    create_group("ceph1-vg", loop)
    run("lvcreate", *ISOLATED, "--devices", loop, "-an", "-Zn", "-L8m", "-n", "root", "ceph1-vg")
    assert plan_for(loop, "overwrite = true")
    with pytest.raises(InvalidInput, match="(?s)holds data.*volume group ceph1-vg"):
        plan_for(loop)


def zero_the_start(loop):
    run("sfdisk", "--no-tell-kernel", loop, given="label: gpt\nsize=1GiB\n")
    write(loop, 0, bytes(10 << 20))


def dissolve_raid_set(loop, table, prepare=lambda partition: None):
    """The disk keeps the start of a larger volume. The kernel has no device for its partitions."""
    image = Path("/sys/block", Path(loop).name, "loop/backing_file").read_text().strip()
    os.truncate(image, 50 << 30)
    run("sfdisk", image, given=table)
    partition = run("losetup", "--find", "--show", "--offset=1MiB", "--sizelimit=20GiB", image).strip()
    try:
        prepare(partition)
    finally:
        run("losetup", "--detach", partition)
    os.truncate(image, 13 << 30)
    run("blockdev", "--flushbufs", loop)


def create_own_group(partition):
    create_group("pve", partition)


def damage_group(partition):
    """Most of the metadata was in a stripe on another disk."""
    create_own_group(partition)
    write(partition, 4608, bytes(8192))


@pytest.mark.parametrize(
    "prepare",
    [
        zero_the_start,
        lambda loop: dissolve_raid_set(loop, "label: gpt\nsize=20GiB\nsize=20GiB\n", create_own_group),
        lambda loop: dissolve_raid_set(loop, "label: gpt\nsize=20GiB\n", damage_group),
        lambda loop: dissolve_raid_set(loop, f"label: gpt\nsize=20GiB, name={disk_choice.INCOMPLETE}\n"),
        lambda loop: dissolve_raid_set(loop, "label: dos\nsize=20GiB\ntype=extended\nsize=8GiB\n"),
    ],
    ids=["backup GPT", "GPT of a RAID set", "striped LVM metadata", "incomplete", "MBR of a RAID set"],
)
def test_a_disk_with_a_damaged_partition_table_holds_old_data(loop, tmp_path, prepare):
    prepare(loop)
    with pytest.raises(InvalidInput, match="holds data"):
        plan_for(loop)
    assert not plan(ANSWER, disk("sda"), read(loop)).warnings  # it may stay connected
    executor.execute(plan_for(loop, "overwrite = true").steps[:1], tmp_path, print)
    run("partx", "--update", loop)
    assert disk_choice.contents(read(loop)) == "an incomplete installation"


def test_an_mbr_partition_without_a_device_is_still_protected(loop):
    dissolve_raid_set(loop, "label: dos\nsize=20GiB\n", create_osd_in_own_group)
    with pytest.raises(InvalidInput, match="holds a Ceph OSD"):
        plan_for(loop, "overwrite = true")


@pytest.mark.parametrize(
    ("reason", "entry", "prepare"),
    [
        ("holds a Ceph OSD", "", lambda partition: write(partition, 0, BLUESTORE)),
        ("holds a Ceph OSD", "", create_osd_in_own_group),
        ("holds a VMFS", "\nsize=20GiB, type=AA31E02A-400F-11DB-9590-000C2911D1B8", lambda partition: None),
        ("already installed", f", name={disk_choice.COMPLETE}", create_own_group),
    ],
)
def test_a_partition_of_a_rejected_gpt_is_still_protected(loop, reason, entry, prepare):
    dissolve_raid_set(loop, f"label: gpt\nsize=20GiB{entry}\n", prepare)
    with pytest.raises(InvalidInput, match=reason):
        plan_for(loop, "overwrite = true")


def test_a_gpt_without_its_protective_mbr_still_protects_an_osd(loop):
    run("sfdisk", "--no-tell-kernel", loop, given="label: gpt\nstart=1MiB, size=1GiB\n")
    write(loop, 1 << 20, BLUESTORE)
    write(loop, 0, bytes(512))
    with pytest.raises(InvalidInput, match="holds a Ceph OSD"):
        plan_for(loop, "overwrite = true")


def test_a_disk_in_use_is_refused(loop):
    with open(os.open(loop, os.O_RDONLY | os.O_EXCL)), pytest.raises(InvalidInput, match="in use"):
        plan_for(loop)


def test_the_answer_file_is_read_from_the_only_labelled_file_system(loop, tmp_path):
    (files := tmp_path / "files").mkdir()
    (files / "answer.toml").write_text(ANSWER)
    run("mkfs.ext4", "-d", str(files), loop, "8M")
    row = {"path": loop, "label": "PROXMOX-AIS", "fstype": "ext4"}
    assert sources.from_partition(sources.LABEL, [row]) == ANSWER.encode()
    assert sources.from_partition("other", [row]) is None
    with pytest.raises(InvalidInput, match="Several file systems"):
        sources.from_partition(sources.LABEL, [row, row | {"path": str(tmp_path / "second")}])


@pytest.mark.parametrize(
    ("parent", "transport", "remote"),
    [
        ("host1/rport-1:0-2/target1:0:0", "", True),
        ("host2/session1/target2:0:0", "", True),
        ("host0/port-0:0/end_device-0:0", "", False),
        ("nvme-subsys0", "tcp", True),
        ("nvme-subsys0", "pcie", False),
    ],
)
def test_a_san_is_recognized_in_sysfs(tmp_path, parent, transport, remote):
    (controller := tmp_path / parent / "disk/device/nvme0").mkdir(parents=True)
    if transport:
        (controller / "transport").write_text(f"{transport}\n")
    assert disk_inventory.is_remote(controller.parents[1]) == remote
