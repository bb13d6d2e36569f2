"""The templates of the messages in a document, as a table that travels beside their English text.

The table is a list of `[template, {name: text or nested entry}]` under the key `$messages`. Releases that do not know
it ignore it. A reader renders each entry in English and replaces only equal strings, so a table cannot change a text.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from typing import Any

from cluster.message import PLACEHOLDER, Message

KEY = "$messages"
DEPTH_MAX = 16
CHARACTERS_MAX = 4 << 20  # of all rendered entries together: a template can repeat a placeholder


def table(texts: Iterable[str]) -> dict[str, list[object]]:
    """The entry to add to a document that contains `texts`; empty if none of them is a message."""
    entries = [_entry(text) for text in dict.fromkeys(text for text in texts if isinstance(text, Message))]
    return {KEY: entries} if entries else {}


def _entry(text: str) -> object:
    if not isinstance(text, Message):
        return text
    return [text.template, {name: _entry(value) for name, value in text.params.items()}]


def restore(document: object) -> Any:
    """A decoded document with its messages, and without its tables. Malformed entries are ignored."""
    return _Reader().restore(document)


class _Reader:
    def __init__(self) -> None:
        self._messages: dict[str, Message] = {}
        self._characters = 0

    def restore(self, value: object) -> object:
        if isinstance(value, str):
            return self._messages.get(value, value)
        if isinstance(value, dict):
            if KEY in value:
                self._read(value[KEY])
            return {key: self.restore(item) for key, item in value.items() if key != KEY}
        if isinstance(value, list | tuple):
            if value and isinstance(value[-1], dict) and value[-1].keys() == {KEY}:  # a struct encoded as an array
                self._read(value[-1][KEY])
                value = value[:-1]
            return [self.restore(item) for item in value]
        return value

    def _read(self, entries: object) -> None:
        for entry in entries if isinstance(entries, list) else ():
            with contextlib.suppress(ValueError):
                if isinstance(message := self._text(entry, DEPTH_MAX), Message):
                    self._messages[message] = message

    def _text(self, entry: object, depth: int) -> str:
        match entry:
            case str():
                return entry
            case [str(template), dict(given)] if depth:
                params = {str(name): self._text(value, depth - 1) for name, value in given.items()}
                self._characters += sum(len(params.get(name, "")) for name in PLACEHOLDER.findall(template))
                if self._characters <= CHARACTERS_MAX:
                    return Message.from_template(template, params)
        raise ValueError("The entry is malformed, too deep or too long.")
