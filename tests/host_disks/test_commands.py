"""The commands that create a pool or a file system, or erase a disk."""

import pytest

from cluster.errors import InvalidInput
from cluster.host_disks import commands


def test_each_raid_level_needs_its_number_of_disks():
    for level, count in {"single": 1, "mirror": 2, "raidz": 3, "raidz2": 4, "raidz3": 5}.items():
        disks, layout = list("abcde"[:count]), [level] * (count > 1)
        assert commands.zfs_pool("logs", disks, level, 13, "lz4") == [
            ("zpool", "create", "-o", "ashift=13", "-O", "compression=lz4", "logs", *layout, *disks)
        ]
        with pytest.raises(InvalidInput):
            commands.zfs_pool("logs", disks[1:], level, 13, "lz4")


def test_a_thin_pool_zeroes_new_blocks_and_has_one_percent_for_metadata():
    for size_gib, metadata_mib in ((1, 32), (50, 1024), (500, 5120), (4000, 16160)):
        wipe, group, pool = map(" ".join, commands.thin_pool("data", "/dev/x", size_gib << 30))
        assert (wipe, group) == ("wipefs --all /dev/x", "vgcreate data /dev/x")
        assert f"--zero y --extents 100%FREE --poolmetadatasize {metadata_mib}m --name data data" in pool


def test_a_file_system_is_mounted_by_its_uuid_and_does_not_block_the_boot():
    assert [commands.first_partition(each) for each in ("sda", "nvme0n1")] == ["sda1", "nvme0n1p1"]
    assert commands.file_system("sda1", "xfs", "U") == ("mkfs.xfs", "-f", "-m", "uuid=U", "sda1")
    assert commands.file_system("sda1", "ext4", "U") == ("mkfs.ext4", "-F", "-U", "U", "sda1")
    unit = set(commands.mount_unit("data", "/mnt/pve/data", "xfs", "U").splitlines())
    assert unit >= {"What=/dev/disk/by-uuid/U", "Where=/mnt/pve/data", "Type=xfs", "Options=defaults,nofail"}
    assert [each[-1] for each in commands.wipe("sda", ["sda1", "sda2"])] == ["sda1", "sda2", "sda"]
