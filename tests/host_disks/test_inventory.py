"""Which disks may be erased, and the pools that can be made of them. `tests/hosts/test_storage.py` uses real ones."""

from dataclasses import replace

import pytest

from cluster.errors import InvalidInput
from cluster.host_disks import commands, inventory
from cluster.host_disks.inventory import Device, Facts

PARTITION = Device("sdb1", {"size": "1024"})
DISK = Device("sdb", {"size": "4096"}, partitions=[PARTITION])


@pytest.mark.parametrize(
    ("use", "reason"),
    [
        ({"mounts": {"/dev/sdb1": "/srv"}}, "/dev/sdb1 is mounted at /srv."),
        ({"pools": {"/dev/sdb1": "tank"}}, "/dev/sdb1 belongs to the ZFS pool tank."),
        ({"groups": {"/dev/sdb": "pve"}}, "/dev/sdb belongs to the volume group pve."),
        ({"guests": {"/dev/sdb1": 100}}, "/dev/sdb1 is a disk of guest 100."),
        ({"disks": [replace(DISK, partitions=[replace(PARTITION, holders=["md0"])])]}, "/dev/sdb1 is in use by md0."),
    ],
)
def test_any_use_of_a_disk_or_its_partitions_protects_it(use, reason):
    (row,) = inventory.rows(Facts(**{"disks": [DISK], **use}), {})
    assert row["in_use"] == reason and row["used"]


def test_old_data_makes_a_disk_used_but_does_not_prevent_a_wipe():
    empty, formatted = inventory.rows(
        Facts([Device("sda", {"size": "4096"}), DISK], types={"/dev/sdb1": ("", "ntfs")}), {}
    )
    assert "used" not in empty and formatted["used"] == "ntfs" and "in_use" not in formatted


def test_raid10_mirrors_the_disks_in_pairs():
    (command,) = commands.zfs_pool("tank", ["a", "b", "c", "d"], "raid10", 12, "on")
    assert command[-7:] == ("tank", "mirror", "a", "b", "mirror", "c", "d")


@pytest.mark.parametrize(
    ("name", "level", "count"),
    [("tank", "single", 2), ("tank", "raidz2", 3), ("tank", "raid10", 5), ("log", "single", 1)],
)
def test_an_impossible_pool_is_refused(name, level, count):
    with pytest.raises(InvalidInput):
        commands.zfs_pool(name, ["disk"] * count, level, 12, "on")
