"""Section files: read as people write them, and written as they were read."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.formats.sections import Section, parse, render, replaced

KEYS = st.from_regex(r"[a-z][a-z0-9_-]{0,8}", fullmatch=True)
VALUES = st.from_regex(r"[!-~]([ -~]{0,12}[!-~])?", fullmatch=True) | st.just("")
SECTIONS = st.builds(Section, KEYS, KEYS, st.dictionaries(KEYS, VALUES, max_size=4))

NAS = Section("nfs", "nas", {"server": "10.0.0.5", "disable": "", "nodes": "alpha beta"})
CLEAN = b"nfs: nas\n\tserver 10.0.0.5\n\tdisable\n\tnodes alpha beta\n"


@given(st.lists(SECTIONS, max_size=4, unique_by=lambda one: (one.kind, one.name)))
def test_sections_are_read_as_they_were_written(written: list[Section]) -> None:
    assert parse(render(written)).sections == written


@pytest.mark.parametrize(
    "saved",
    [
        CLEAN,
        b"\xef\xbb\xbf" + CLEAN,
        CLEAN.replace(b"\n", b"\r\n"),
        CLEAN.replace(b"\t", b"    "),
        CLEAN.replace(b"nfs:", b"NFS:"),
        CLEAN.replace(b"nas\n", b"nas   \n"),
        CLEAN.replace(b"nas\n", b"nas\n\n"),
        CLEAN.replace(b"\tdisable", b"  # kept by hand\n\tdisable"),
        b"\n\n" + CLEAN + b"\n\n",
        CLEAN.removesuffix(b"\n"),
    ],
    ids=["clean", "mark", "crlf", "blanks", "upper case", "blanks behind", "empty row", "indented comment",
         "empty rows around", "no last line end"],
)  # fmt: skip
def test_a_section_is_the_same_however_it_was_saved(saved: bytes) -> None:
    found = parse(saved)
    assert found.sections == [NAS]
    assert found.notes == []


@pytest.mark.parametrize("line", ["server ::1", "server\t::1 # local", "server: ::1", "server : ::1", "server=::1"])
def test_the_colons_of_an_ipv6_address_are_no_separator(line: str) -> None:
    assert parse(f"nfs: nas\n\t{line}\n".encode()).sections[0].properties == {"server": "::1"}


def test_a_stray_line_costs_nothing_but_itself_and_is_named() -> None:
    found = parse(b"what is this\npam: pam\n\tcomment host\nstray too\nldap: office\n\tserver1 a\n")
    assert [one.name for one in found.sections] == ["pam", "office"]
    assert [note.line for note in found.notes] == [1, 4]


def test_what_is_given_twice_is_named() -> None:
    found = parse(b"dir: a\n\tpath /x\n\tpath /y\ndir: a\n\tpath /z\n")
    assert found.sections == [Section("dir", "a", {"path": "/z"})]
    assert [note.line for note in found.notes] == [3, 4]


@pytest.mark.parametrize(("value", "is_on"), [("", True), ("1", True), ("0", False), ("no", False), ("Off", False)])
def test_a_truth_is_told_in_the_words_people_use(value: str, is_on: bool) -> None:
    assert Section("dir", "a", {"disable": value}).is_on("disable") is is_on


def test_a_list_is_divided_by_whatever_people_divide_it_by() -> None:
    assert Section("dir", "a", {"nodes": "alpha beta;gamma, delta"}).listed("nodes") == [
        "alpha",
        "beta",
        "gamma",
        "delta",
    ]


BESIDE = b"# ours\nPBS: vault\n\tserver 10.0.0.8\n\tstrange  value \nstray \xfc\n\n"


@pytest.mark.parametrize("saved", [CLEAN, CLEAN.replace(b"nas\n", b"nas\n\n"), CLEAN.replace(b"nfs:", b"NFS:")])
def test_a_section_is_replaced_and_no_other_line_with_it(saved: bytes) -> None:
    new = Section("nfs", "nas", {"server": "10.0.0.6"})
    after = b"\n# the next one\ndir: data\n\tpath /data\n"
    written = replaced(BESIDE + saved + after, "nfs", "nas", new)
    assert written == BESIDE + b"nfs: nas\n\tserver 10.0.0.6\n" + after
    assert replaced(written, "nfs", "nas", None) == BESIDE + after.removeprefix(b"\n")


def test_a_new_section_stands_at_the_end() -> None:
    new = Section("dir", "data", {"path": "/data"})
    assert replaced(b"", "dir", "data", new) == b"dir: data\n\tpath /data\n"
    assert replaced(CLEAN, "dir", "data", new) == CLEAN + b"\ndir: data\n\tpath /data\n"
