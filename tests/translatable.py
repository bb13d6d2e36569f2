"""Whether a text can be translated. `test_language.py` checks that every template has its translations."""

from __future__ import annotations

import re

from cluster.message import Message

WORD = re.compile(r"[A-Za-z]{2}")
PHRASE = re.compile(r"(?<!\S)[A-Za-z]+ [a-z]{2,}(?![^\s.,:;])")


def english_in(text: str) -> list[str]:
    """The parts that would stay English on a German page: plain text, and parameters that are phrases, not names."""
    if not isinstance(text, Message):
        return [text] if WORD.search(text) else []
    nested = (value for value in text.params.values() if isinstance(value, Message) or PHRASE.search(value))
    return [part for value in nested for part in english_in(value)]


def is_translatable(text: str) -> bool:
    return not english_in(text)
