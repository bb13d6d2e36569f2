"""Markdown tables."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> Iterator[str]:
    yield f"\n{_row(head)}\n|{'---|' * len(head)}"
    yield from map(_row, rows)


def escape(text: str) -> str:
    """Plain text as Markdown."""
    return text.replace("\\", "\\\\").replace("<", "&lt;").replace("|", "&#124;").replace("*", "\\*").replace("\n", " ")


def code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"
