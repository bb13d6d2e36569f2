"""What is found wrong with a file before it is saved is what its reader passes over, and nothing else."""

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
def test_options_that_can_be_read_are_not_found_fault_with(data: bytes) -> None:
    assert check("datacenter.cfg", data) == ()


def test_a_line_of_options_that_is_passed_over_is_named() -> None:
    found = check("datacenter.cfg", b"keyboard: de\nkeyboard de\nKEYBOARD: fr\n: x\n")
    assert [(one.line, one.sentence.split(",")[0]) for one in found] == [
        (2, "Expected a key and a value"), (3, "keyboard is already defined in line 1."),
        (4, "Expected a key and a value"),
    ]  # fmt: skip
