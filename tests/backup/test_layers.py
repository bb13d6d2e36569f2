"""The files of a disk in a machine's backup."""

from __future__ import annotations

import os
import struct
from pathlib import Path

import pytest

from cluster.backup.archives import layers
from cluster.backup.archives.directory import DirectoryArchives, settings_of
from cluster.errors import TaskFailed
from cluster.process.blocking import output
from cluster.storage import images
from cluster.storage.definition import Storage
from tests.storage.images import qcow2_with_data_file


def make(path: Path, *options: str) -> None:
    output("qemu-img", "create", "-q", "-f", "qcow2", *options, str(path), "1M")


@pytest.mark.parametrize("options", [("-u", "-F", "raw", "-b", "../other"), ("-o", "data_file=other")])
def test_a_layer_that_needs_another_file_is_refused(tmp_path: Path, monkeypatch, options: tuple[str, ...]) -> None:
    monkeypatch.chdir(tmp_path)
    make(tmp_path / "scsi0.0.qcow2", *options)
    with pytest.raises(TaskFailed, match="failed verification"):
        layers.layers_of(tmp_path, "scsi0")


def test_a_layer_that_is_missing_is_noticed(tmp_path: Path) -> None:
    make(tmp_path / "scsi0.0.qcow2")
    make(tmp_path / "scsi0.2.qcow2", "-u", "-F", "qcow2", "-b", "scsi0.1.qcow2")
    with pytest.raises(TaskFailed, match="is missing"):
        layers.layers_of(tmp_path, "scsi0")


def test_a_backing_file_named_beyond_the_header_is_noticed(tmp_path):
    layer = tmp_path / "scsi0.0.qcow2"
    make(layer)
    with layer.open("r+b") as file:
        file.seek(8)
        file.write(struct.pack(">QI", 8192, len("../other")))
        file.seek(8192)
        file.write(b"../other")
    assert b"backing file: ../other" in output("qemu-img", "info", str(layer))
    with pytest.raises(TaskFailed, match="failed verification"):
        layers.layers_of(tmp_path, "scsi0")


def test_a_backup_cannot_link_to_files_of_the_host(tmp_path):
    backup = tmp_path / "backup"
    backup.mkdir()
    (tmp_path / "secret").write_text("secret")
    (backup / "qemu-server.conf").symlink_to(tmp_path / "secret")
    with pytest.raises(TaskFailed, match="qemu-server.conf is a symbolic link"):
        settings_of(backup)
    make(tmp_path / "other.qcow2")
    (backup / "scsi0.0.qcow2").symlink_to(tmp_path / "other.qcow2")
    with pytest.raises(TaskFailed, match="failed verification"):
        layers.layers_of(backup, "scsi0")


def test_the_sandbox_alone_keeps_a_host_file_out_of_a_restored_disk(tmp_path):
    layer, secret, target = (tmp_path / name for name in ("scsi0.0.qcow2", "secret", "disk.raw"))
    qcow2_with_data_file(layer, secret)
    target.write_bytes(bytes(1 << 20))
    with pytest.raises(TaskFailed, match="secret': Permission denied"):
        layers.restore([layer], str(target), "raw", 0, lambda share: None)
    assert not any(target.read_bytes())


def test_layers_are_restored_or_merged_into_the_disk_that_borrowed_them(tmp_path):
    make(tmp_path / "scsi0.0.qcow2")
    make(tmp_path / "scsi0.1.qcow2", "-F", "qcow2", "-b", "scsi0.0.qcow2")
    for number in (0, 1):
        output("qemu-io", "-c", f"write -P {65 + number} {number} 1", str(tmp_path / f"scsi0.{number}.qcow2"))
    chain, restored, live = layers.layers_of(tmp_path, "scsi0"), tmp_path / "a.qcow2", tmp_path / "b.qcow2"
    make(restored)
    make(live)
    layers.restore(chain, str(restored), "qcow2", 1 << 20, lambda share: None)
    layers.lay_under(chain, str(live))
    for _ in range(2):
        layers.take_in(str(live))
    for layer in chain:
        layer.unlink()
    assert images.read(restored, "qcow2") == images.read(live, "qcow2") == b"AB".ljust(1 << 20, b"\0")


def test_a_live_restore_is_completed_after_qemu_crashed_before_its_flush(tmp_path):
    backup, live = tmp_path / "dump/vzdump-qemu-100-2026_01_02-03_04_05.disks", tmp_path / "live.qcow2"
    backup.mkdir(parents=True)
    make(backup / "scsi0.0.qcow2")
    output("qemu-io", "-c", "write -P 65 0 1M", str(backup / "scsi0.0.qcow2"))
    for text in ("config", "about.json"):
        (backup / text).write_text("{}")
    make(live)
    archives = DirectoryArchives(Storage("local", "dir", str(tmp_path), ("backup",), (), False, False, {}), print)
    assert archives.lend(f"backup/{backup.name}", 100, {"scsi0": str(live)})
    output("qemu-io", "-c", "write -P 66 0 1", str(live))  # by the guest
    output("qemu-img", "rebase", "-u", "-b", "", str(live))  # all that QEMU has written of the copy

    for _ in range(2):  # the daemon may be killed before it unlocks the guest
        archives.take_in(100, "scsi0", str(live))
    archives.end_loan(100)
    assert images.read(live, "qcow2") == b"B".ljust(1 << 20, b"A")
    assert list(backup.parent.iterdir()) == [backup]
    with pytest.raises(TaskFailed, match="storage is mounted"):
        archives.take_in(100, "scsi0", str(live))


@pytest.mark.parametrize("options", [(), ("-c",), ("-o", "compat=0.10"), ("-o", "cluster_size=512,refcount_bits=64")])
def test_a_layer_that_was_copied_only_in_part_is_refused(tmp_path, options):
    layer, source = tmp_path / "scsi0.0.qcow2", tmp_path / "source"
    source.write_bytes(os.urandom(1 << 20).hex().encode())
    output("qemu-img", "convert", "-f", "raw", "-O", "qcow2", *options, str(source), str(layer))
    assert layers.layers_of(tmp_path, "scsi0") == [layer]
    for length in range(layer.stat().st_size - (64 << 10), 0, -50_000):
        os.truncate(layer, length)
        with pytest.raises(TaskFailed, match="scsi0.0.qcow2 is truncated"):
            layers.layers_of(tmp_path, "scsi0")


@pytest.mark.parametrize("options", [(), ("-c",), ("-c", "-o", "compression_type=zstd")])
def test_a_layer_that_ends_inside_its_last_cluster_is_refused(tmp_path, options):
    layer, source = tmp_path / "scsi0.0.qcow2", tmp_path / "source"
    source.write_bytes(bytes(1 << 20) + os.urandom(1 << 15).hex().encode())
    output("qemu-img", "convert", "-f", "raw", "-O", "qcow2", *options, str(source), str(layer))
    assert layers.layers_of(tmp_path, "scsi0") == [layer]
    os.truncate(layer, layer.stat().st_size - 4096)
    with pytest.raises(TaskFailed, match="scsi0.0.qcow2 is truncated"):
        layers.layers_of(tmp_path, "scsi0")
