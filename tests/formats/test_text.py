"""What ordinary editors and mail programs make of a file is the same text."""

from __future__ import annotations

import codecs

import pytest

from cluster.formats.text import read_text

TEXT = "user:root@pam:1:0:Zoë:\nrole:Büro:\n"


@pytest.mark.parametrize(
    "saved",
    [
        TEXT.encode(),
        codecs.BOM_UTF8 + TEXT.encode(),
        TEXT.replace("\n", "\r\n").encode(),
        TEXT.replace("\n", "\r").encode(),
        TEXT.encode("utf-16"),
        codecs.BOM_UTF16_BE + TEXT.encode("utf-16-be"),
        TEXT.encode("utf-16-le"),
        TEXT.encode("utf-16-be"),
    ],
    ids=["utf-8", "mark", "crlf", "cr", "utf-16", "utf-16-be mark", "utf-16-le", "utf-16-be"],
)
def test_a_file_reads_the_same_however_an_editor_saved_it(saved: bytes) -> None:
    assert read_text(saved).text == TEXT
    assert read_text(saved).damaged == ()


def test_what_other_programs_stumble_over_is_told() -> None:
    odd = [codecs.BOM_UTF8 + b"a\n", "a\n".encode("utf-16"), b"a\rb\r", b"a\r\n", b"a\n", b""]
    assert [read_text(data).oddity for data in odd] == [
        "a byte-order mark", "characters in UTF-16", "non-Unix line endings", "", "", ""
    ]  # fmt: skip


def test_a_byte_of_a_legacy_code_page_costs_its_own_character_and_is_told() -> None:
    found = read_text("first\nM\xfcller\nlast".encode("latin-1"))
    assert found.lines == ["first", "M\N{REPLACEMENT CHARACTER}ller", "last"]
    assert found.damaged == (2,)


def test_only_line_ends_end_lines() -> None:
    assert read_text("a\u2028b\x0bc\x85d\ne".encode()).lines == ["a\u2028b\x0bc\x85d", "e"]


@pytest.mark.parametrize("data", [b"", b"\0", b"\0\0\0\0\0", codecs.BOM_UTF8, codecs.BOM_UTF16_LE, b"\xff\xfea"])
def test_nothing_cannot_be_read(data: bytes) -> None:
    assert isinstance(read_text(data).lines, list)
