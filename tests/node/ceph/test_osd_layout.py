"""The logical volumes of a new OSD, and the command that creates it."""

import pytest
from msgspec.structs import replace

from cluster.ceph.disks import Disk, ExtraDevice, OsdSpec
from cluster.errors import Conflict
from cluster.node.ceph.host.volumes.creation import command
from cluster.node.ceph.host.volumes.layout import plan
from cluster.node.ceph.host.volumes.lvm import Lvm

MIB, GIB = 1 << 20, 1 << 30
FAST = Disk(path="/dev/sdb", identity="b", size=200 * GIB, device_class="ssd")


def spec(gib, **more):
    """The disk has one more extent, for LVM's metadata."""
    return OsdSpec(uuid="u", disk=replace(FAST, path="/dev/sda", size=gib * GIB + 4 * MIB), **more)


def test_db_and_wal_default_to_a_tenth_and_a_hundredth_with_a_minimum():
    for gib, expected_mib in ((1000, [1024_000, 102_400, 10_240]), (5, [5120, 1024, 512])):
        wanted = spec(gib, db=ExtraDevice(FAST), wal=ExtraDevice(FAST))
        volumes = plan(wanted, [wanted.disk, FAST], Lvm(), "ours")
        assert [each.size / MIB for each in volumes] == expected_mib
        assert [each.is_first for each in volumes] == [True, True, False]
    assert " ".join(command(replace(wanted, encrypted=True, device_class="ssd", reused_id=0), volumes)) == (
        "ceph-volume lvm create --bluestore --osd-fsid u --data ceph-u/osd-block-u --block.db ceph-db-u/osd-db-u"
        " --block.wal ceph-db-u/osd-wal-u --dmcrypt --crush-device-class=ssd --osd-id=0"
    )


def test_a_small_used_or_exchanged_disk_is_refused():
    disk = spec(9).disk
    for wanted, present in (
        (spec(4), spec(4).disk), (spec(9, siblings=("u", "v")), disk), (spec(9, db=ExtraDevice(disk)), disk),
        (spec(9), replace(disk, identity="other")), (spec(9), replace(disk, obstacle="mounted")),
    ):  # fmt: skip
        with pytest.raises(Conflict):
            plan(wanted, [present], Lvm(), "ours")
