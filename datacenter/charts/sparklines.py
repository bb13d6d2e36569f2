"""A series of percentages as the path of a small SVG line, with gaps for missing values. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import dropwhile

from django.utils.translation import gettext


def trimmed(values: Sequence[int | None]) -> list[int | None]:
    """From the first known value on, so that a short history fills the width. A single value becomes a flat line."""
    found = list(dropwhile(lambda value: value is None, values))
    return found * 2 if len(found) == 1 else found


def path(values: Sequence[int | None]) -> str:
    """One unit to the right per value, with 100 % at the top. Relative steps keep it short."""
    found, before = [], None
    for place, value in enumerate(values):
        if value is None:
            before = None
            continue
        height = 100 - min(100, max(0, value))
        found.append(f"M{place} {height}h0" if before is None else f"l1 {height - before}".replace(" -", "-"))
        before = height
    return "".join(found)


def description(values: Sequence[int | None]) -> str:
    """The line's text alternative."""
    known = [value for value in values if value is not None]
    if not known:
        return gettext("No data")
    return gettext("Recent usage: {least} to {most} %, average {mean} %").format(
        least=min(known), most=max(known), mean=round(sum(known) / len(known))
    )
