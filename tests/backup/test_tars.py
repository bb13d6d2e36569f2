"""The settings and the index of a container's backup. Downloads: `tests/node/backup/test_downloads.py`."""

from __future__ import annotations

import contextlib
import io
import tarfile
from pathlib import Path

import pytest

from cluster.backup.archives import tars
from cluster.backup.archives.tar_index import IndexedTar
from cluster.errors import NotFound, TaskFailed


@pytest.fixture
def archive(tmp_path: Path) -> Path:
    files = {"./etc/vzdump/pct.conf": b"hostname: db\n", "./a/first": b"shared", "./etc/vzdump/pct.fw": b"planted"}
    with tarfile.open(path := tmp_path / "backup", "w:gz") as tar:
        for name, data in (files | {"./b/deep/\udcff": b"odd", "../../b/out": b"x"}).items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))
        for name, kind, target in (("./b/again", tarfile.LNKTYPE, "./a/first"), ("./b/link", tarfile.SYMTYPE, "/etc")):
            member = tarfile.TarInfo(name)
            member.type, member.linkname = kind, target
            tar.addfile(member)
    return path


def indexed(archive: Path):
    return contextlib.closing(IndexedTar(archive, archive.with_name("index")))


def test_only_what_stands_first_counts_as_settings(archive: Path) -> None:
    assert tars.settings(archive) == {"config": "hostname: db\n", "firewall": ""}


def test_a_folder_is_listed_whatever_names_its_files_have(archive: Path) -> None:
    with indexed(archive) as tar:
        rows = tar.listing("/b", {})
    assert {each["name"]: (each["type"], each.get("size")) for each in rows} == {
        "again": ("f", 6), "deep": ("d", None), "link": ("l", None), "out": ("f", 1),
    }  # fmt: skip


def test_a_hard_link_has_its_content_also_where_that_lies_in_another_folder(archive: Path) -> None:
    with indexed(archive) as tar:
        assert tar.read([(tar.top("/b/again").key, 0, 6)]) == b"shared"
        moved = tar.page("/b", [])
        members = moved.members + tar.page("/b", moved.after).members
        assert [each.name for each in members] == [b"b/again", b"b/deep/\xff", b"b/out", b"b/link"]
        assert tar.read([(each.key, 0, each.size) for each in members[:3]]) == b"sharedoddx"


@pytest.mark.parametrize("path", ["/b/link", "/b/link/passwd", "/none"])
def test_no_link_is_followed(archive: Path, path: str) -> None:
    with indexed(archive) as tar, pytest.raises(NotFound):
        tar.top(path)


def test_an_archive_that_is_cut_off_is_not_listed_as_if_it_were_whole(archive: Path) -> None:
    archive.write_bytes(archive.read_bytes()[:-20])
    with pytest.raises(TaskFailed):
        indexed(archive)
    assert [*archive.parent.iterdir()] == [archive]


def test_no_member_is_below_a_link(tmp_path: Path) -> None:
    with tarfile.open(archive := tmp_path / "backup", "w") as tar:
        for name in ("a/b/early", "a", "a/b/late"):
            member = tarfile.TarInfo(name)
            member.type, member.linkname = (tarfile.SYMTYPE, "elsewhere") if name == "a" else (tarfile.REGTYPE, "")
            tar.addfile(member)
    with indexed(archive) as tar:
        assert [each.name for each in tar.page("/", tar.page("/", []).after).members] == [b"a/b/early", b"a/b/late"]


def test_a_sparse_member_with_its_size_in_a_pax_record_is_read(tmp_path: Path) -> None:
    """GNU tar writes that record for more than 8 GiB of data, and `path` for a long name."""
    data = b"1\n4096\n4\n".ljust(512, b"\0") + b"data"
    sparse = tarfile.TarInfo("GNUSparseFile.1/image")
    records = {"major": "1", "minor": "0", "name": "image", "realsize": "4100"}
    sparse.pax_headers = {f"GNU.sparse.{key}": text for key, text in records.items()}
    sparse.pax_headers |= {"path": sparse.name, "size": str(len(data))}
    blocks = sparse.tobuf() + data.ljust(1024, b"\0") + tarfile.TarInfo("next").tobuf() + bytes(10240)
    (archive := tmp_path / "backup").write_bytes(blocks)
    with indexed(archive) as tar:
        assert [(each["name"], each["size"]) for each in tar.listing("/", {})] == [("image", 4100), ("next", 0)]
        assert tar.read([(tar.top("/image").key, 4090, 10)]) == bytes(6) + b"data"
