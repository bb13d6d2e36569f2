"""The checker of appends finds each kind of violation, and accepts every legal result."""

from __future__ import annotations

import pytest

from tests.history.appends import APPEND, findings
from tests.history.call import Call

CALLS = [
    Call("one", APPEND, "file", 1, value="a", outcome="OK", returned_s=3),
    Call("two", APPEND, "file", 2, value="b", outcome="OK", returned_s=4),
    Call("one", APPEND, "file", 5, value="c", outcome="OK", returned_s=6),
    Call("two", APPEND, "file", 5, value="f", outcome="FAILED", returned_s=6),
    Call("three", APPEND, "file", 1, value="u"),
]


@pytest.mark.parametrize(
    ("contents", "expected"),
    [
        (["abc"], []),
        (["bac", "bacu"], []),
        (["ac"], ["lost"]),
        (["uabcu"], ["duplicated"]),
        (["abcf"], ["applied despite its error"]),
        (["acb"], ["out of order"]),
        (["abcx"], ["never written"]),
        (["abcu", "abc"], ["diverged"]),
        ([], ["unverified"]),
    ],
)
def test_findings(contents: list[str], expected: list[str]) -> None:
    reads = [
        Call("reader", "read", "file", at_s, value="\n".join(lines) + "\n", outcome="OK", returned_s=at_s + 0.5)
        for at_s, lines in enumerate(contents, 10)
    ]
    assert [one.partition(":")[0] for one in findings(CALLS + reads)] == expected
