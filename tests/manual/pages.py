"""Parses the manual's fenced code blocks, and the commands in its `console` blocks.

Tests run every command, except in blocks that open with ```console example.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from textwrap import dedent

ROOT = Path(__file__).resolve().parents[2]
MANUAL = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
FENCE = re.compile(r"^( *)```([^\n`]*)\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)
PROMPTS = ("$ ", "# ")


@dataclass(frozen=True)
class Block:
    """`info` has the words after the opening fence, and `line` is that fence's line number."""

    page: str
    line: int
    info: tuple[str, ...]
    text: str

    @property
    def is_example(self) -> bool:
        return "example" in self.info[1:]

    def commands(self) -> Iterator[str]:
        """Each with its comment, without its prompt."""
        if self.info[:1] == ("console",):
            yield from (line[2:] for line in self.text.splitlines() if line.startswith(PROMPTS))


def blocks(page: Path) -> Iterator[Block]:
    text, name = page.read_text(encoding="utf-8"), page.relative_to(ROOT).as_posix()
    for found in FENCE.finditer(text):
        yield Block(name, text.count("\n", 0, found.start()) + 1, tuple(found[2].split()), dedent(found[3]))
