"""Growing a container's ext4, and its multi-mount protection. The offsets are those of ext4's disk layout."""

import os
import struct

import pytest

from cluster.errors import TaskFailed
from cluster.storage import file_systems, multi_mount
from cluster.storage.multi_mount import Heartbeat
from tests.storage.programs import programs as programs

CLEAN, FSCK = 0xFF4D4D50, 0xE24D4D50


def ext4(folder, size=32 << 20, features=0x100, sequence=7, check_s=10):
    """A file system of 32 MiB, with its MMP block in block 3."""
    data = bytearray(16384)
    for offset, kind, value in (
        (4, "I", 8192),
        (0x18, "I", 2),
        (0x38, "H", 0xEF53),
        (0x60, "I", features),
        (0x168, "Q", 3),
    ):
        struct.pack_into(f"<{kind}", data, 1024 + offset, value)
    struct.pack_into("<IIQ64s32sH", data, 3 * 4096, 0x4D4D50, sequence, 99, b"other.invalid", b"loop0", check_s)
    (image := folder / "disk.raw").write_bytes(data)
    os.truncate(image, size)
    return str(image)


def test_the_size_and_the_heartbeat_are_read(tmp_path):
    assert [file_systems.can_grow(ext4(tmp_path, size << 20)) for size in (32, 47, 48)] == [False, False, True]
    for stored_s, check_s in ((0, 5), (10, 10), (900, 300)):
        assert multi_mount.heartbeat(ext4(tmp_path, check_s=stored_s)) == Heartbeat(7, 99, "other.invalid", check_s)
    assert multi_mount.heartbeat(ext4(tmp_path, features=0x2C2)) is None


def test_a_volume_is_used_only_after_the_other_hosts_heartbeat_has_stopped(tmp_path, programs, monkeypatch):
    class Clock:
        def __init__(self, sequence):
            self.now_s, self.sequence = 0, sequence

        def monotonic(self):
            return self.now_s

        def sleep(self, _seconds):
            self.now_s += 5
            ext4(tmp_path, sequence=self.sequence if self.now_s >= 20 else 7)  # within twice the check interval

    for first, later, options, outcome in (
        (CLEAN, 8, {}, ""), (7, 7, {}, "cleared"), (7, 7, {"writable": False}, ""), (7, 8, {}, "is mounted on"),
        (FSCK, 7, {}, "being checked"), (FSCK, 8, {"despite_fsck": True}, "cleared"),
    ):  # fmt: skip
        monkeypatch.setattr(multi_mount, "time", Clock(later))
        image = ext4(tmp_path, sequence=first)
        if " " in outcome:
            with pytest.raises(TaskFailed, match=outcome):
                file_systems.check_unused(image, **options)
        else:
            file_systems.check_unused(image, **options)
        assert programs.taken() == [f"tune2fs -f -E clear_mmp -- {image}"] * (outcome == "cleared")
    file_systems.make(image, (100000, 100001))
    assert "root_owner=100000:100001," in programs.taken()[0]
