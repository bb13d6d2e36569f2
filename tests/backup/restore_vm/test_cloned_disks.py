"""A volume on two disks, in a backup that also has an older clone of the second one. Needs root for LVM."""

import contextlib
import os

import pytest

from cluster.backup.archives.directory import version_of
from cluster.errors import TaskFailed
from cluster.node.backup.restore_vms import files
from cluster.node.backup.restore_vms.vm import RestoreVm
from tests.backup.restore_vm.disks import run, save

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300), pytest.mark.corosync]  # the last one for root
MIB = 1 << 20
FILE_BYTES, PART_BYTES = 12 * MIB, 8 * MIB


def create_group(images):
    devices = []
    try:
        for image in images:
            run("truncate", "-s", str(MIB + PART_BYTES), image)
            devices.append(run("losetup", "--find", "--show", image, text=True).strip())
        options = ("--devices", ",".join(devices), "--autobackup", "n", "--driverloaded", "n")
        run("lvm", "vgcreate", *options, "-s", "1m", "quireclones", *devices)
        run("lvm", "lvcreate", *options, "-an", "-Zn", "-l", "100%FREE", "-n", "data", "quireclones", *devices)
    finally:
        for device in devices:
            run("losetup", "--detach", device)


def fill(images, tree, byte):
    (tree / "file").write_bytes(byte * FILE_BYTES)
    volume = tree.with_suffix(".raw")
    run("/sbin/mkfs.ext4", "-qF", "-b", "4096", "-O", "^has_journal", "-d", tree, volume, "16M")
    for number, image in enumerate(images):
        with image.open("r+b") as file:
            os.pwrite(file.fileno(), volume.read_bytes()[number * PART_BYTES :][:PART_BYTES], MIB)


async def content(vm, path):
    reader = files.VmReader(lambda: contextlib.nullcontext(vm), path)
    key = (await reader.top(as_tar=False)).key
    return b"".join([await reader.read([(key, offset, MIB)]) for offset in range(0, FILE_BYTES, MIB)])


def build(folder, backup):
    images, tree = [folder / "first", folder / "second"], folder / "tree"
    tree.mkdir()
    create_group(images)
    fill(images, tree, b"o")
    save(images[1], backup, "sata0")
    fill(images, tree, b"n")
    for number, image in enumerate(images):
        save(image, backup, f"scsi{number}")

    mirrors = [folder / "left", folder / "right"]
    run("truncate", "-s", "128M", *mirrors)
    run("/sbin/mkfs.btrfs", "-q", "-m", "raid1", "-d", "raid1", *mirrors)
    for key, image in zip(("virtio0", "virtio1", "virtio2"), (*mirrors, mirrors[1]), strict=True):
        save(image, backup, key)


async def test_disks_are_not_combined_if_one_of_them_has_a_clone(tmp_path):
    build(tmp_path, backup := tmp_path / "backup")
    vm = RestoreVm(str(backup), version_of(backup), tmp_path)
    try:
        with pytest.raises(TaskFailed):
            assert set(await content(vm, "/scsi0/quireclones-data/file")) == set(b"n")
        for disk in ("/scsi0", "/sata0", "/virtio0", "/virtio2"):
            assert [row.get("warning") for row in await files.volumes(vm, disk)] == ["incomplete"]
    finally:
        await vm.stop()
