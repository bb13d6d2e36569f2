"""Multi-mount protection with the real kernel. Two loop devices on one file stand for one volume on two nodes."""

import os
import re
import shutil
import struct
from pathlib import Path

import pytest

from cluster.errors import TaskFailed
from cluster.hypervisor.containers import maintenance
from cluster.storage import file_systems, multi_mount
from cluster.storage.file_systems import run

pytestmark = [pytest.mark.slow, pytest.mark.root]


@pytest.fixture
def image(tmp_path):
    run("truncate", "--size=32M", path := str(tmp_path / "volume.raw"))
    file_systems.make(path, (0, 0))
    yield path
    for each in filter(Path.is_mount, tmp_path.iterdir()):
        run("umount", str(each))
    for device in file_systems.mounted_device(path).split():
        run("losetup", "--detach", device)


def attached(image):
    return run("losetup", "--find", "--show", image).strip()


def snapshot_while_mounted(image, folder):
    file_systems.mount(image, folder / "first", [])
    (folder / "first/note").write_text("kept")
    run("sync", "--file-system", str(folder / "first"))
    return shutil.copy(image, f"{image}.copy")


def left_by_beta(image, sequence):
    """Without checksums, the heartbeat can be written directly."""
    run("mkfs.ext4", "-q", "-F", "-b", "1024", "-O", "mmp,^metadata_csum,^metadata_csum_seed", image)
    block = int(re.search(r"MMP block number: +(\d+)", run("dumpe2fs", "-h", image))[1])
    with open(image, "r+b") as file:
        os.pwrite(file.fileno(), struct.pack("<IQ64s", sequence, 1, b"beta"), block * 1024 + 4)


@pytest.mark.parametrize(
    "use",
    [
        lambda device, place: file_systems.mount(device, place, []),
        lambda device, place: file_systems.mount(device, place, ["ro"]),
        lambda device, place: maintenance.check(None, {"rootfs": device}, "", force=True),
    ],
    ids=["mount", "read-only mount", "fsck"],
)
def test_a_volume_that_another_node_has_mounted_is_refused(image, tmp_path, use):
    assert maintenance.protect({"rootfs": image}) == []
    file_systems.mount(attached(image), tmp_path / "first", [])
    with pytest.raises(TaskFailed, match=f"is mounted on {os.uname().nodename}"):
        use(attached(image), tmp_path / "second")
    assert not (tmp_path / "second").is_mount()


def test_a_volume_gets_its_protection_after_a_crash_and_keeps_its_data(image, tmp_path):
    crashed = snapshot_while_mounted(image, tmp_path)
    assert multi_mount.heartbeat(crashed) is None and file_systems.protect(crashed) == ""
    file_systems.mount(crashed, tmp_path / "second", [])
    assert (tmp_path / "second/note").read_text() == "kept"
    run("umount", str(tmp_path / "second"))
    assert multi_mount.heartbeat(crashed).sequence == multi_mount.CLEAN
    run("e2fsck", "-fn", crashed)


def test_the_kernel_need_not_wait_for_the_heartbeat_in_a_local_snapshot(image, tmp_path):
    file_systems.protect(image)
    copy = snapshot_while_mounted(image, tmp_path)
    assert multi_mount.is_own(copy, last := multi_mount.heartbeat(copy)) and last.sequence != multi_mount.CLEAN
    file_systems.check_unused(copy)
    assert multi_mount.heartbeat(copy).sequence == multi_mount.CLEAN
    file_systems.mount(copy, tmp_path / "second", [])
    assert (tmp_path / "second/note").read_text() == "kept"


def test_the_volume_of_a_failed_node_is_taken_over(image, monkeypatch):
    monkeypatch.setattr(multi_mount, "CHECK_MAX_S", 0)
    left_by_beta(image, 7)
    assert multi_mount.heartbeat(image).sequence == 7
    assert file_systems.protect(image) == "" and multi_mount.heartbeat(image).sequence == multi_mount.CLEAN


def test_only_a_forced_check_overrides_one_that_another_node_began(image, tmp_path):
    left_by_beta(image, multi_mount.FSCK)
    with pytest.raises(TaskFailed, match=r"checked or resized on beta.*pct fsck"):
        file_systems.mount(image, tmp_path / "first", [])
    file_systems.check_unused(image, despite_fsck=True)
    file_systems.mount(image, tmp_path / "first", [])


def test_a_volume_that_cannot_be_protected_is_named(tmp_path):
    (tmp_path / "empty.raw").write_bytes(bytes(100))
    (warning,) = maintenance.protect({"mp0": str(tmp_path / "empty.raw"), "mp1": str(tmp_path)})
    assert warning.startswith("mp0 has no multi-mount protection")
