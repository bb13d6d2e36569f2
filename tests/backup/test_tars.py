"""Looking into a container's backup."""

from __future__ import annotations

import io
import tarfile
from pathlib import Path

import pytest

from cluster.backup.archives import tars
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


def extracted(archive: Path, path: str) -> bytes:
    tars.extract(archive, archive.with_name("index"), path, target := io.BytesIO())
    return target.getvalue()


def test_only_what_stands_first_counts_as_settings(archive: Path) -> None:
    assert tars.settings(archive) == {"config": "hostname: db\n", "firewall": ""}


def test_a_folder_is_listed_whatever_names_its_files_have(archive: Path) -> None:
    rows = tars.listing(archive, archive.with_name("index"), "/b")
    assert {each["name"]: (each["type"], each.get("size")) for each in rows} == {
        "again": ("f", 6), "deep": ("d", None), "link": ("l", None), "out": ("f", 1),
    }  # fmt: skip


def test_a_hard_link_has_its_content_also_where_that_lies_in_another_folder(archive: Path) -> None:
    assert extracted(archive, "/b/again") == b"shared"
    with tarfile.open(fileobj=io.BytesIO(extracted(archive, "/b"))) as tar:
        assert tar.getnames() == ["b/again", "b/deep/\udcff", "b/out", "b/link"]
        assert tar.extractfile("b/again").read() == b"shared"


@pytest.mark.parametrize("path", ["/b/link", "/b/link/passwd", "/none"])
def test_no_link_is_followed(archive: Path, path: str) -> None:
    with pytest.raises(NotFound):
        extracted(archive, path)


def test_an_archive_that_is_cut_off_is_not_listed_as_if_it_were_whole(archive: Path) -> None:
    archive.write_bytes(archive.read_bytes()[:-20])
    with pytest.raises(TaskFailed):
        tars.listing(archive, archive.with_name("index"), "/")
