"""Restoring `.vma` files."""

import hashlib
import io
import itertools
import os

import pytest

from cluster.backup.archives import vma, vma_files
from cluster.errors import InvalidInput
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


def test_a_backup_without_disks_has_one_empty_extent(tmp_path):
    path = pack_vma({"qemu-server.conf": "name: web\n"}, {}, tmp_path / "a.vma")
    header = path.read_bytes()
    extent = bytearray((b"VMAE" + bytes(4) + header[8:24]).ljust(512, b"\0"))
    extent[24:40] = hashlib.md5(extent).digest()
    path.write_bytes(header + extent)
    vma_files.restore(path, {}, 0, lambda share: None)
    path.write_bytes(header + extent * 2)
    with pytest.raises(InvalidInput, match="an extent is invalid"):
        vma_files.restore(path, {}, 0, lambda share: None)
