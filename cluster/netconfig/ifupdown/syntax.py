"""Splits interfaces(5) files into blocks, and joins them again without changing the untouched ones."""

from __future__ import annotations

import fnmatch
import glob
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message

FILES_MAX, FILE_BYTES_MAX = 1000, 1 << 20
COMMENT = "# Comment:"  # a line of an interface's `comments`
AUTOSTART = ("auto", "allow-auto", "allow-hotplug")
_KEYWORD = re.compile(r"iface|mapping|auto|allow-.*|rename|source|source-directory|no-auto-down|no-scripts|vlan")
_HOOKS = {"up": "up", "post-up": "up", "down": "down", "pre-down": "down", "pre-up": "pre-up", "post-down": "post-down"}


@dataclass(frozen=True)
class Line:
    """A line with its continuation lines, as it is in the file."""

    text: str

    @classmethod
    def option(cls, text: str) -> Line:
        return cls(f"\t{text}\n")

    @property
    def words(self) -> list[str]:
        return re.sub(r"\\\s*\n", "", self.text.lstrip("\ufeff")).split()

    @property
    def is_blank(self) -> bool:
        """Or an ordinary comment."""
        return not self.words or (self.words[0].startswith("#") and not self.text.lstrip().startswith(COMMENT))

    @property
    def key(self) -> str:
        """Hook scripts cannot tell `bridge_ports` from `bridge-ports`."""
        key = "" if self.is_blank else self.words[0].lower().replace("_", "-")
        return _HOOKS.get(key, key)

    @property
    def value(self) -> str:
        return " ".join(self.words[1:])

    @property
    def is_hook(self) -> bool:
        return self.key in _HOOKS


@dataclass(eq=False)
class Block:
    """A stanza with its options, or any other line."""

    path: Path
    head: Line
    options: list[Line] = field(default_factory=list)

    @property
    def name(self) -> str:
        """The interface of an `iface` stanza. The stanza of an alias like eth0:1 belongs to eth0."""
        return self.head.words[1].partition(":")[0] if self.head.key == "iface" and self.head.value else ""

    @property
    def family(self) -> str:
        return "".join(self.head.words[2:3]) or "inet"  # ifupdown2 needs neither a family nor a method

    @property
    def method(self) -> str:
        return "".join(self.head.words[3:4]) or "manual"


class Document:
    """The main file and those that it includes."""

    def __init__(self, main: Path) -> None:
        self.main = main.resolve()
        self.files: dict[Path, list[Block]] = {}
        self._original: dict[Path, bytes] = {}
        self._load(main)

    def blocks(self) -> Iterator[Block]:
        return (block for blocks in self.files.values() for block in blocks)

    def stanzas(self) -> dict[str, list[Block]]:
        found: dict[str, list[Block]] = {}
        for block in self.blocks():
            if block.name:
                found.setdefault(block.name, []).append(block)
        return found

    def listed(self, *keywords: str) -> list[str]:
        """The names and patterns on the lines with these keywords."""
        return [word for block in self.blocks() if block.head.key in keywords for word in block.head.words[1:]]

    def starts(self, name: str) -> bool:
        names = self.listed(*AUTOSTART)
        return name in names or any(fnmatch.fnmatch(name, each.split("/")[1]) for each in names if each[0] == "/")

    def unlist(self, name: str, *, aliases_only: bool = False) -> None:
        """Remove an interface and its aliases from the lines that start interfaces."""
        for block in list(self.blocks()):
            if block.head.key in AUTOSTART:
                keyword, *names = block.head.words
                kept = [each for each in names if each.partition(":")[0] != name or (aliases_only and each == name)]
                if not kept and names:
                    self.files[block.path].remove(block)
                elif kept != names:
                    block.head = Line(f"{keyword} {' '.join(kept)}\n")

    def replace(self, name: str, lines: list[Line]) -> None:
        """Put these lines in the place of an interface's stanzas, or at the end of the main file."""
        old = self.stanzas().get(name, [])
        path = old[0].path if old else self.main
        blocks = self.files[path]
        at = blocks.index(old[0]) if old else len(blocks)
        if lines and not old and blocks and blocks[-1].head.words:
            lines = [Line("\n"), *lines]
        blocks[at:at] = _blocks(path, lines)
        for block in old:
            blocks = self.files[block.path]
            at = blocks.index(block)
            is_separated = at and not blocks[at - 1].head.words and (block is not old[0] or not lines)
            del blocks[at - bool(is_separated) : at + 1]

    def changed(self) -> dict[Path, bytes]:
        contents = {path: _join(blocks) for path, blocks in self.files.items()}
        return {path: content for path, content in contents.items() if content != self._original[path]}

    def _load(self, path: Path) -> None:
        if (real := path.resolve()) in self.files:
            return
        try:
            with real.open("rb") as file:
                content = file.read(FILE_BYTES_MAX + 1)
        except OSError as error:
            raise Unavailable(Message("{path} cannot be read: {reason}", path=path, reason=error.strerror)) from None
        if len(content) > FILE_BYTES_MAX or len(self.files) >= FILES_MAX:
            raise Unavailable(Message("{path} exceeds the limit of 1,000 network files of 1 MiB each.", path=path))
        blocks = self.files[real] = _blocks(real, _lines(content.decode(errors="surrogateescape")))
        self._original[real] = _join(blocks)
        for block in blocks:
            for included in _included(path.parent, block.head):
                self._load(included)


def _lines(text: str) -> list[Line]:
    lines: list[list[str]] = []
    continues = False
    for physical in text.removesuffix("\n").split("\n") if text else ():
        if continues:
            lines[-1].append(physical)
        else:
            lines.append([physical])
        continues = physical.rstrip().endswith("\\") and not lines[-1][0].lstrip().startswith("#")
    return [Line("\n".join(parts) + "\n") for parts in lines]


def _blocks(path: Path, lines: list[Line]) -> list[Block]:
    """Blank lines and comments belong to a stanza only if another option follows."""
    blocks: list[Block] = []
    blank: list[Line] = []
    for line in lines:
        if line.is_blank:
            blank.append(line)
            continue
        if not _KEYWORD.fullmatch(line.key) and blocks and blocks[-1].head.key in ("iface", "mapping", "vlan"):
            blocks[-1].options += [*blank, line]
        else:
            blocks += [Block(path, each) for each in (*blank, line)]
        blank = []
    return blocks + [Block(path, each) for each in blank]


def _join(blocks: list[Block]) -> bytes:
    text = "".join(line.text for block in blocks for line in (block.head, *block.options))
    return text.encode(errors="surrogateescape")


def _included(folder: Path, line: Line) -> list[Path]:
    if line.key not in ("source", "source-directory"):
        return []
    matches = [folder / each for word in line.words[1:] for each in sorted(glob.glob(word, root_dir=folder))]  # noqa: PTH207
    if line.key == "source-directory":
        files = (each for match in matches for each in sorted(match.glob("*")))
        matches = [each for each in files if re.fullmatch(r"[A-Za-z0-9_-]+", each.name)]
    return [each for each in matches if each.is_file()]
