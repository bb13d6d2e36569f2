"""A long code comes through mail, chat and quotation marks as it was copied."""

from __future__ import annotations

import pytest

from cluster.formats.pasted import STANDARD, URL_SAFE, is_twice, read_code, without_surroundings

CODE = "eyJpcEFkZHJlc3MiOiIxMC4wLjAuMSIsIm5hbWUiOiJhbHBoYSJ9+/"


@pytest.mark.parametrize(
    "pasted",
    [
        f"  {CODE}\r\n",
        f"{CODE[:20]}\n{CODE[20:40]}\r\n{CODE[40:]}",
        f"> {CODE[:20]}\n> {CODE[20:]}",
        f"“{CODE}”",
        f"'{CODE}'",
        f"`{CODE}`",
        f"```\n{CODE}\n```",
        f"{CODE[:9]} {CODE[9:]}",
        f"{CODE[:9]}\u200b{CODE[9:]}\N{SOFT HYPHEN}\ufeff",
        f"{CODE}.",
        f"<{CODE}==>,",
    ],
)
def test_what_mail_chat_and_quotation_marks_add_is_dropped(pasted: str) -> None:
    assert read_code(pasted, STANDARD) == CODE


def test_each_alphabet_keeps_its_own_two_signs() -> None:
    assert read_code("a-b_c+d/e", STANDARD) == "abc+d/e"
    assert read_code("a-b_c+d/e", URL_SAFE) == "a-b_cde"


def test_a_code_that_stands_there_twice_is_known() -> None:
    assert is_twice(read_code(f"{CODE}==\n{CODE}==", STANDARD))
    assert not is_twice(CODE) and not is_twice("")


def test_one_code_is_found_within_a_message_but_two_are_left_for_the_reader_to_refuse():
    for code in ("eyJhIjoxfQ", "eyJhIjoxMn0", "eyJhIjoxMjN9"):  # {"a":1}, {"a":12} and {"a":123}
        assert without_surroundings(f"The keyJoin code: {code[:5]}\n> {code[5:]} Regards") == code
        for unclear in (f"Use {code} or {code}", f"Use {code}x", f"Use {code[:6]}"):
            assert without_surroundings(unclear) == unclear
