"""Regular expressions that users enter. Pure.

They run in the event loop, and Python's engine backtracks. So only its parser is used: a pattern becomes an automaton,
and a search visits each state at most once for each position in the text.
"""

from __future__ import annotations

import re
import string
import warnings
from functools import lru_cache
from re import _parser  # type: ignore[attr-defined]
from typing import Any, NamedTuple

TEXT_MAX = 64  # of a node name or job ID
SIZE_MIN, SIZE_MAX = 10, 500  # the minimum limits the number of patterns within a total size
_FIXED = {
    "ANY": ".", "AT_BEGINNING": "^", "AT_END": "$", "AT_BEGINNING_STRING": r"\A", "AT_END_STRING": r"\Z",
    "AT_BOUNDARY": r"\b", "AT_NON_BOUNDARY": r"\B", "CATEGORY_DIGIT": r"\d", "CATEGORY_NOT_DIGIT": r"\D",
    "CATEGORY_SPACE": r"\s", "CATEGORY_NOT_SPACE": r"\S", "CATEGORY_WORD": r"\w", "CATEGORY_NOT_WORD": r"\W",
}  # fmt: skip
_FIXED_FLAGS = int(re.ASCII | re.DOTALL | re.MULTILINE)
_OTHER_CASE = str.maketrans(string.ascii_letters, string.ascii_letters.swapcase())  # names and IDs are ASCII
_FOUND = 0  # the final state


class _State(NamedTuple):
    """Without an operator, it only branches."""

    following: list[int]
    operator: str = ""
    argument: Any = None
    flags: int = 0


class _Automaton:
    """Built from the end: each method takes the state that follows, and returns the first. Raises ValueError."""

    def __init__(self, parsed: Any) -> None:
        self.states, self.size = [_State([])], 0
        self.start = self._sequence(parsed, int(parsed.state.flags), _FOUND)

    def _grow(self, size: int) -> None:
        self.size += size
        if self.size > SIZE_MAX:
            raise ValueError("too large")

    def _add(self, state: _State) -> int:
        self._grow(len(state.argument if state.operator == "IN" else state.following))
        self.states.append(state)
        return len(self.states) - 1

    def _sequence(self, items: Any, flags: int, then: int) -> int:
        for operator, argument in reversed(items.data):
            then = self._item(str(operator), argument, flags, then)
        return then

    def _item(self, operator: str, argument: Any, flags: int, then: int) -> int:
        if operator in ("LITERAL", "NOT_LITERAL", "ANY", "IN", "AT"):
            return self._add(_State([then], operator, argument, flags))
        self._grow(1)
        if operator == "BRANCH":
            return self._add(_State([self._sequence(each, flags, then) for each in argument[1]]))
        if operator == "SUBPATTERN":
            _, added, removed, body = argument
            return self._sequence(body, (flags | added) & ~removed, then)
        if operator not in ("MAX_REPEAT", "MIN_REPEAT"):
            raise ValueError("needs backtracking")
        least, most, body = argument
        if most == _parser.MAXREPEAT:
            loop = self._add(_State([then]))
            self.states[loop].following.append(first := self._sequence(body, flags, loop))
            then, least = (first, least - 1) if least else (loop, 0)
        else:
            for _ in range(most - least):
                then = self._add(_State([then, self._sequence(body, flags, then)]))
        for _ in range(least):
            self._grow(0 if body else 1)
            then = self._sequence(body, flags, then)
        return then


@lru_cache(maxsize=512)
def _automaton(pattern: str) -> _Automaton | None:
    try:
        with warnings.catch_warnings(action="error"):  # such as for `[[:digit:]]`, which Python reads differently
            return _Automaton(_parser.parse(pattern)) if len(pattern) <= SIZE_MAX else None
    except (re.error, ValueError, Warning, OverflowError, RecursionError):
        return None


def is_supported(pattern: str) -> bool:
    return _automaton(pattern) is not None


def size(pattern: str) -> int:
    """About its length with the repetitions written out. The time of a search is proportional to it."""
    automaton = _automaton(pattern)
    return max(SIZE_MIN, len(pattern), automaton.size if automaton else 0)


@lru_cache(maxsize=4096)
def is_found(pattern: str, text: str) -> bool:
    """A set of positions is an integer with a bit for each."""
    if (automaton := _automaton(pattern)) is None:
        return False
    text = text[:TEXT_MAX]
    visited, matching = [0] * len(automaton.states), dict[int, int]()
    pending = [(automaton.start, (2 << len(text)) - 1)]
    while pending:
        number, positions = pending.pop()
        if not (positions := positions & ~visited[number]):
            continue
        if number == _FOUND:
            return True
        visited[number] |= positions
        following, operator, argument, flags = automaton.states[number]
        if operator:
            if number not in matching:
                matching[number] = _positions(operator, argument, flags, text)
            positions = (positions & matching[number]) << (operator != "AT")
        pending += [(each, positions) for each in following]
    return False


def _positions(operator: str, argument: Any, flags: int, text: str) -> int:
    """Where one character, class or anchor matches."""
    everywhere = (1 << len(text)) - 1
    if operator == "IN":
        positions = 0
        for kind, value in argument:
            positions |= 0 if str(kind) == "NEGATE" else _positions(str(kind), value, flags, text)
        return positions ^ everywhere if str(argument[0][0]) == "NEGATE" else positions
    if operator == "NOT_LITERAL":
        return _positions("LITERAL", argument, flags, text) ^ everywhere
    if operator in ("LITERAL", "RANGE"):
        low, high = map(chr, argument if operator == "RANGE" else (argument, argument))
        spellings = (text, text.translate(_OTHER_CASE)) if flags & re.IGNORECASE else (text,)
        return sum({1 << at for spelling in spellings for at, each in enumerate(spelling) if low <= each <= high})
    fixed = _FIXED[operator if operator == "ANY" else str(argument)]
    return sum(1 << each.start() for each in re.finditer(fixed, text, flags & _FIXED_FLAGS))
