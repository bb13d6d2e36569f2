"""A new guest's id is the lowest that is free and that nobody was told a moment ago."""

from __future__ import annotations

import pytest

from cluster.errors import NotFound
from cluster.guests.identifiers import TOLD_FOR_S, Identifiers, allowed


def test_two_that_ask_together_are_told_different_ids_and_one_that_is_not_used_is_told_again() -> None:
    ids = Identifiers()
    assert [ids.next_free({101}, 0.0) for _ in range(3)] == [100, 102, 103]
    assert ids.next_free({101}, TOLD_FOR_S) == 100


def test_the_options_say_which_ids_there_are_whatever_stands_beside() -> None:
    assert allowed(b"") == range(100, 1_000_000)
    assert allowed(b"next-id: Lower=200, upper=203 # ours\n") == range(200, 203)
    assert allowed(b"next-id: upper=500,\n") == range(100, 500)


def test_an_id_that_was_told_lately_is_told_again_when_no_other_is_left() -> None:
    ids = Identifiers()
    assert [ids.next_free({201}, 0.0, range(200, 202)) for _ in range(2)] == [200, 200]
    with pytest.raises(NotFound, match="IDs from 200 to 201 are in use"):
        ids.next_free({200, 201}, 0.0, range(200, 202))


def test_an_id_in_the_trash_is_handed_out_last() -> None:
    assert [Identifiers().next_free(taken, 0.0, range(200, 202), {200}) for taken in ((), {201})] == [201, 200]
