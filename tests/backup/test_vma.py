"""Restoring `.vma` files."""

import hashlib
import io
import itertools
import os

import pytest

from cluster.backup.archives import vma, vma_files
from cluster.errors import InvalidInput
from cluster.storage.backups.damage import damage_of, log_path
from lab.appliances import pack_vma

DISKS = {"scsi0": os.urandom(300_000) + bytes(4_000_000) + os.urandom(1001), "tpmstate0": bytes(9000) + b"state"}


def backup(folder, extension=""):
    for key, content in DISKS.items():
        (folder / key).write_bytes(content)
    files = {
        "qemu-server.conf": "#notes\nname: web\n#qmdump#map:scsi0:drive-scsi0:local:raw:\n",
        "qemu-server.fw": "[RULES]\n",
    }
    disks = {"drive-scsi0": folder / "scsi0", "drive-tpmstate0-backup": folder / "tpmstate0"}
    return pack_vma(files, disks, folder / f"a.vma{extension}", shuffled=True)


def restored(path, limit_kib_s=0):
    targets = {key: path.with_name(f"{key}.raw") for key in DISKS}
    for key, target in targets.items():
        target.write_bytes(bytes(len(DISKS[key])))
    vma_files.restore(path, {key: (str(each), "raw") for key, each in targets.items()}, limit_kib_s, lambda share: None)
    return {key: each.read_bytes() for key, each in targets.items()}


@pytest.mark.parametrize("extension", ["", ".zst", ".gz", ".lzo"])
def test_the_settings_and_disks_are_restored(tmp_path, extension):
    path, sizes = backup(tmp_path, extension), {key: len(each) for key, each in DISKS.items()}
    assert vma_files.settings(path) == {
        "type": "qemu",
        "sizes": sizes,
        "config": "#notes\nname: web\n",
        "firewall": "[RULES]\n",
    }
    assert restored(path) == restored(path, limit_kib_s=1 << 20) == DISKS


@pytest.mark.parametrize("extension", [".zst", ".gz", ".lzo"])
def test_the_checksum_of_the_compression_reveals_damaged_data(tmp_path, extension):
    data = bytearray((path := backup(tmp_path, extension)).read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)
    with pytest.raises(InvalidInput):
        restored(path)


def test_every_cut_and_every_damaged_header_is_noticed(tmp_path):
    data = backup(tmp_path).read_bytes()
    first = data.index(b"VMAE")
    flipped = (data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :] for at in range(0, first + 512, 53))
    for damaged in itertools.chain((data[:at] for at in range(0, len(data), 256)), flipped, [data + data[first:]]):
        stream = io.BytesIO(damaged)
        with pytest.raises(InvalidInput, match="truncated or damaged"):
            list(vma.read_data(stream, vma.read_header(stream)))


def test_an_uncompressed_archive_that_is_cut_within_an_extent_is_marked(tmp_path):
    data = (path := backup(tmp_path)).read_bytes()
    assert not damage_of(path, thorough=True)
    for size in (len(data) - 1, data.rindex(b"VMAE") + 100, data.index(b"VMAE"), 3000):
        os.truncate(path, size)
        assert "truncated" in damage_of(path, thorough=True)


@pytest.mark.parametrize(
    ("logged", "whole", "cut"),
    [("900KB", 900 << 10, 899 << 10), ("12MB", 13_000_000, 12_500_000), ("1.50GB", 1_605_500_000, 1_605_000_000)],
)
def test_an_archive_that_is_smaller_than_in_its_log_from_proxmox_ve_is_marked(tmp_path, logged, whole, cut):
    (path := tmp_path / "vzdump-qemu-100-2026_01_03-21_00_00.vma.zst").touch()
    lines = f"creating vzdump archive '/mnt/dump/{path.name}'", f"archive file size: {logged}"
    log_path(path).write_text("".join(f"2026-01-03 21:00:00 INFO: {line}\n" for line in lines))
    os.truncate(path, whole)
    assert not damage_of(path, thorough=False)
    os.truncate(path, cut)
    assert "its size differs" in damage_of(path, thorough=False)


def test_a_backup_without_disks_has_one_empty_extent(tmp_path):
    path = pack_vma({"qemu-server.conf": "name: web\n"}, {}, tmp_path / "a.vma")
    header = path.read_bytes()
    assert not damage_of(path, thorough=True)
    extent = bytearray((b"VMAE" + bytes(4) + header[8:24]).ljust(512, b"\0"))
    extent[24:40] = hashlib.md5(extent).digest()
    path.write_bytes(header + extent)
    vma_files.restore(path, {}, 0, lambda share: None)
    path.write_bytes(header + extent * 2)
    with pytest.raises(InvalidInput, match="an extent is invalid"):
        vma_files.restore(path, {}, 0, lambda share: None)


def test_a_restored_raw_disk_has_its_first_block(tmp_path):
    """QEMU finds the alignment for direct I/O by reading it, and cannot open a disk of this size if it is a hole."""
    (disk := tmp_path / "disk").write_bytes(bytes(size := (1 << 20) + 512))
    path = pack_vma({"qemu-server.conf": "name: web\n"}, {"drive-scsi0": disk}, tmp_path / "a.vma")
    with (target := tmp_path / "restored.raw").open("wb") as file:
        file.truncate(size)
        vma_files.restore(path, {"scsi0": (str(target), "raw")}, 0, lambda share: None)
        assert os.fstat(file.fileno()).st_blocks and target.read_bytes() == bytes(size)
