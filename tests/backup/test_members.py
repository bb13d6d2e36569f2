"""Tar headers, the extents of sparse files, and the order of a listing."""

import io
import os
import stat
import tarfile

import pytest

from cluster.backup import extents, listing, members
from cluster.backup.members import Member


def parsed(member):
    with tarfile.open(fileobj=io.BytesIO(members.header(member))) as tar:
        return tar.firstmember


@pytest.mark.parametrize("kind", members.TYPES)
@pytest.mark.parametrize(("size", "mtime", "uid"), [(7, 99, 3), (9 << 30, -5, 2**32 - 2)])
def test_a_header_keeps_the_type_owner_and_mode(kind, size, mtime, uid):
    found = parsed(Member("etc/é".encode(), "", kind | 0o4750, size, mtime, uid, 4, os.makedev(8, 1), b"b"))
    assert (found.type, found.size) == (members.TYPES[kind], size if kind == stat.S_IFREG else 0)
    assert (found.name, found.mode, found.mtime, found.uid, found.gid) == ("etc/é", 0o4750, mtime, uid, 4)
    assert (found.devmajor, found.devminor, found.linkname) == (8, 1, "b")


def test_a_name_of_any_length_is_kept():
    for length in (*range(98, 103), *range(985, 1000)):
        assert parsed(Member(b"x" * length, "", stat.S_IFREG)).name == "x" * length


def test_extents_are_aligned_and_a_file_without_holes_has_none():
    assert extents.normalized([(10, 20), (600, 700), (4100, 9000)], 5000) == [0, 1024, 4096, 5000]
    assert extents.normalized([(0, 512), (512, 700)], 700) is None
    assert extents.normalized([], 700) == []


def test_the_smallest_holes_are_filled_if_there_are_too_many(monkeypatch):
    monkeypatch.setattr(extents, "EXTENTS_MAX", 2)
    found = [(start, start + 512) for start in (0, 4096, 8192, 1 << 30, (1 << 30) + 1024)]
    assert extents.normalized(found, 1 << 40) == [0, 8704, 1 << 30, (1 << 30) + 1536]


@pytest.mark.parametrize("invalid", [[0], [512, 0], [0, 100], [0, 1024, 512, 2048], [0, 8192], [-512, 0]])
def test_invalid_extents_are_recognized(invalid):
    assert not extents.are_normalized(invalid, 4096)


def test_any_file_name_survives_as_valid_text():
    assert listing.to_text("café".encode()) == "café"
    for name in (b"caf\xe9", b"\x80\xff", "\U0010fe80".encode()):
        assert listing.to_bytes(listing.to_text(name).encode().decode()) == name
