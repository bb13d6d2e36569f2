"""The syntax check reports exactly the lines that the file's parser skips."""

from __future__ import annotations

import codecs

import pytest

from cluster.store.syntax import check


@pytest.mark.parametrize(
    "data",
    [
        codecs.BOM_UTF8 + b"keyboard: de\r\n",
        "keyboard: de\n".encode("utf-16"),
        b"# B\xfcro\n\n  # more\n  Keyboard : de\n",
    ],
    ids=["mark", "utf-16", "by hand"],
)
def test_valid_options_have_no_errors(data: bytes) -> None:
    assert check("datacenter.cfg", data) == ()


def test_a_skipped_line_is_reported() -> None:
    found = check("datacenter.cfg", b"keyboard: de\nkeyboard de\nKEYBOARD: fr\n: x\n")
    assert [(one.line, one.sentence.split(",")[0]) for one in found] == [
        (2, "Expected a key and a value"), (3, "keyboard is already defined in line 1."),
        (4, "Expected a key and a value"),
    ]  # fmt: skip
