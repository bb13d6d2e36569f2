"""Regular expressions that users enter. Pure.

They run in the event loop, and Python's engine backtracks, so one that could take long is refused.
"""

from __future__ import annotations

import math
import re
import warnings
from functools import lru_cache
from re import _parser  # type: ignore[attr-defined]
from typing import Any

TEXT_MAX = 64  # of a node name or job ID
_PATHS_MAX = 300_000  # allows three unlimited repetitions
_SINGLE = ("LITERAL", "NOT_LITERAL", "ANY", "IN", "AT")


@lru_cache(maxsize=256)
def is_supported(pattern: str) -> bool:
    try:
        with warnings.catch_warnings(action="error"):  # such as for `[[:digit:]]`, which Python reads differently
            return _paths(_parser.parse(pattern)) <= _PATHS_MAX and bool(re.compile(pattern))
    except (re.error, Warning, OverflowError, RecursionError):
        return False


@lru_cache(maxsize=4096)
def is_found(pattern: str, text: str) -> bool:
    return is_supported(pattern) and re.search(pattern, text[:TEXT_MAX]) is not None


def _paths(sequence: Any) -> float:
    """An upper bound of the alternatives that the engine tries at one position."""
    return math.prod(_paths_of(str(operator), argument) for operator, argument in sequence)


def _paths_of(operator: str, argument: Any) -> float:
    if operator == "BRANCH":
        return sum(map(_paths, argument[1]))
    if operator == "SUBPATTERN":
        return _paths(argument[-1])
    if operator in ("MAX_REPEAT", "MIN_REPEAT"):
        least, most, body = argument
        count: int = min(most, max(least, TEXT_MAX))
        if len(body) == 1 and str(body[0][0]) in _SINGLE:
            return float(count - least + 1)
        return (_paths(body) + 1.0) ** count
    return 1.0 if operator in _SINGLE else math.inf
