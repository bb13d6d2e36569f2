"""A volume is on disk before its name is returned, and renaming never overwrites another volume."""

import errno
import os
from pathlib import Path

import pytest

from cluster.errors import Conflict
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.kinds import CONTENT
from cluster.storage.simulated import SimulatedVolumes

MIB = 1 << 20


@pytest.fixture
def storage(tmp_path):
    return storages(f"dir: data\n\tpath {tmp_path}\n\tcontent {','.join(CONTENT)}\n".encode())[1]


@pytest.fixture
def volumes(storage):
    return DirectoryVolumes(storage)


@pytest.fixture
def synced(monkeypatch):
    """By inode, what a power failure would leave: a file's bytes or a directory's names at its last fsync."""
    states, fsync = {}, os.fsync

    def record(descriptor):
        fsync(descriptor)
        states[os.fstat(descriptor).st_ino] = state_of(Path(f"/proc/self/fd/{descriptor}"))

    monkeypatch.setattr(os, "fsync", record)
    return states


def state_of(path):
    return sorted(os.listdir(path)) if path.is_dir() else path.read_bytes()


def resized(volumes, name):
    volumes.resize(name, 2 * MIB)
    return name


OPERATIONS = {
    "allocate": lambda volumes, name, path: volumes.allocate(101, MIB, "qcow2"),
    "copy": lambda volumes, name, path: volumes.copy(101, path, "raw", "qcow2", 2 * MIB),
    "import": lambda volumes, name, path: volumes.copy(101, path, "", "raw"),
    "duplicate": lambda volumes, name, path: volumes.duplicate(101, path, "copy.raw"),
    "link": lambda volumes, name, path: volumes.link(101, name),
    "resize": lambda volumes, name, path: resized(volumes, name),
    "hand_over": lambda volumes, name, path: volumes.hand_over(name, 101),
    "become_base": lambda volumes, name, path: volumes.become_base(name),
    "upload": lambda volumes, name, path: volumes.take(path, "iso", "a.iso"),
}


@pytest.mark.parametrize("operation", OPERATIONS)
def test_a_volume_and_its_directories_are_synced_when_the_operation_returns(operation, volumes, synced, tmp_path):
    name = volumes.allocate(100, MIB, "raw")
    volumes.fill(name, "ZGF0YQ==")
    path = Path(volumes.look(OPERATIONS[operation](volumes, name, volumes.look(name)[1]))[1])
    for each in (path, *(parent for parent in path.parents if parent.is_relative_to(tmp_path))):
        assert synced.get(each.stat().st_ino) == state_of(each), each


def test_notes_and_protection_of_a_backup_are_synced(volumes, synced, tmp_path):
    (tmp_path / "dump").mkdir()
    (tmp_path / "dump/a.tar").touch()
    volumes.describe("backup/a.tar", "keep", True)
    assert synced[(tmp_path / "dump/a.tar.notes").stat().st_ino] == b"keep"
    assert synced[(tmp_path / "dump").stat().st_ino] == ["a.tar", "a.tar.notes", "a.tar.protected"]


@pytest.mark.parametrize("kind", ["real", "without RENAME_NOREPLACE", "without hard links", "simulated"])
def test_a_new_template_does_not_overwrite_an_older_base_image(kind, storage, monkeypatch):
    def refuse(*_, **__):
        raise OSError(errno.EPERM, "no hard links")

    if kind == "without hard links":
        monkeypatch.setattr(os, "link", refuse)
    if kind.startswith("without"):
        monkeypatch.setattr("cluster.storage.durable._rename_exclusively", lambda *_: False)
    volumes = (SimulatedVolumes if kind == "simulated" else DirectoryVolumes)(storage)
    base = volumes.allocate(100, MIB, "raw", "base-100-disk-0.raw")
    name = volumes.allocate(100, 2 * MIB, "raw", "vm-100-disk-0.raw")
    with pytest.raises(Conflict, match="base-100-disk-0.raw' already exists"):
        volumes.become_base(name)
    assert [volume.size for volume in volumes.list()] == [MIB, 2 * MIB]
    volumes.free(base)
    assert volumes.become_base(name) == volumes.become_base(name) == volumes.become_base(base) == base
    assert [volume.size for volume in volumes.list()] == [2 * MIB]


def test_an_interrupted_rename_is_completed(volumes, tmp_path):
    name = volumes.allocate(100, MIB, "raw")
    (tmp_path / "images/100/base-100-disk-0.raw").hardlink_to(volumes.look(name)[1])
    assert [volumes.become_base(name)] == [volume.name for volume in volumes.list()]


@pytest.mark.parametrize("format", ["raw", "subvol"])
def test_a_reassigned_volume_gets_a_free_name(format, volumes):
    theirs, mine = volumes.allocate(101, MIB, format), volumes.allocate(100, 2 * MIB, format)
    inodes = [os.stat(volumes.look(name)[1]).st_ino for name in (theirs, mine)]
    moved = volumes.hand_over(mine, 101)
    assert [os.stat(volumes.look(name)[1]).st_ino for name in (theirs, moved)] == inodes
    assert [volume.name for volume in volumes.list()] == [theirs, moved]


def test_a_base_image_with_a_custom_name_is_kept_while_it_has_clones(volumes):
    base = volumes.become_base(volumes.allocate(100, MIB, "raw", "data.raw"))
    volumes.link(101, base)
    with pytest.raises(Conflict, match="is the base of"):
        volumes.free(base)
