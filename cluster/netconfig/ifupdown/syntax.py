"""interfaces(5) files as lines that can be edited one by one. A line that is not edited keeps its bytes."""

from __future__ import annotations

import fnmatch
import functools
import glob
import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message

FILES_MAX, FILE_BYTES_MAX = 1000, 1 << 20
COMMENT = "# Comment:"  # a line of an interface's `comments`
AT_BOOT = ("auto", "allow-auto")
AUTOSTART = (*AT_BOOT, "allow-hotplug")
_WORD = re.compile(r"(?:(?!\\\s*\n)\S)+")
_KEYWORD = re.compile(r"iface|mapping|auto|allow-.*|rename|source|source-directory|no-auto-down|no-scripts|vlan")
_HOOKS = {"up": "up", "post-up": "up", "down": "down", "pre-down": "down", "pre-up": "pre-up", "post-down": "post-down"}


@dataclass(eq=False)
class Line:
    """A line with its continuation lines, as it is in the file."""

    text: str

    @property
    def words(self) -> tuple[str, ...]:
        return _words(self.text)

    @property
    def is_blank(self) -> bool:
        """Or an ordinary comment."""
        return not self.key

    @property
    def key(self) -> str:
        """Hook scripts cannot tell `bridge_ports` from `bridge-ports`."""
        return _key(self.text)

    @property
    def value(self) -> str:
        return " ".join(self.words[1:])

    @property
    def is_hook(self) -> bool:
        return self.key in _HOOKS

    @property
    def first(self) -> str:
        return "".join(self.words[1:2])

    @property
    def names(self) -> list[str]:
        """The words of the value, up to a comment."""
        return list(itertools.takewhile(lambda each: not each.startswith("#"), self.words[1:]))

    @property
    def ending(self) -> str:
        return "\r\n" if self.text.endswith("\r\n") else "\n"

    def set_word(self, index: int, new: str) -> None:
        self._splice(index, index, new)

    def replace_word(self, old: str, new: str) -> None:
        self.set_word(self.words.index(old, 1), new)

    def set_value(self, new: str) -> None:
        self._splice(1, len(self.names), new)

    def _splice(self, first: int, last: int, new: str) -> None:
        """Replace these words, or append one. An empty replacement also removes the space before them."""
        spans = [each.span() for each in _WORD.finditer(self.text)]
        if first > last or first >= len(spans):
            start = end = spans[first - 1][1]
            new = f" {new}"
        else:
            start, end = spans[first][0] if new else spans[first - 1][1], spans[last][1]
        self.text = self.text[:start] + new + self.text[end:]


@dataclass(eq=False)
class Block:
    """A stanza with its options, or any other line."""

    path: Path
    head: Line
    options: list[Line] = field(default_factory=list)

    @property
    def label(self) -> str:
        """The name in the head of an `iface` stanza."""
        return self.head.first if self.head.key == "iface" else ""

    @property
    def name(self) -> str:
        """The stanza of an alias like eth0:1 belongs to eth0."""
        return self.label.partition(":")[0]

    @property
    def is_alias(self) -> bool:
        return ":" in self.label

    @property
    def family(self) -> str:
        return "".join(self.head.words[2:3]) or "inet"  # ifupdown2 needs neither a family nor a method

    @property
    def method(self) -> str:
        return "".join(self.head.words[3:4]) or "manual"

    def set_method(self, method: str) -> None:
        self.head.set_word(2, self.family)
        self.head.set_word(3, method)

    def find(self, *keys: str) -> list[Line]:
        return [line for line in self.options if line.key in keys]

    def add(self, text: str, after: Line | None = None) -> Line:
        """Insert an option, indented like the others. By default it precedes the hooks."""
        if after is None:
            leading = itertools.takewhile(lambda each: not each.is_hook, self.options)
            after = [self.head, *(each for each in leading if not each.is_blank)][-1]
        model = next((each.text for each in self.options if not each.is_blank), "\t")
        line = Line(model[: len(model) - len(model.lstrip())] + text + self.head.ending)
        self.options.insert([self.head, *self.options].index(after), line)
        return line

    def append(self, text: str) -> None:
        self.add(text, after=[self.head, *self.options][-1])

    def remove(self, *lines: Line) -> None:
        self.options = [each for each in self.options if each not in lines]


class Document:
    """The main file and those that it includes. `native` means that ifupdown2 reads them."""

    def __init__(self, main: Path, *, native: bool) -> None:
        self.main, self.native = main.resolve(), native
        self.files: dict[Path, list[Block]] = {}
        self._original: dict[Path, bytes] = {}
        self._includes: dict[Block, list[Path]] = {}
        self._load(main)

    def blocks(self, path: Path | None = None) -> Iterator[Block]:
        """In the order in which ifup reads them."""
        for block in self.files[path or self.main]:
            yield block
            for included in self._includes.get(block, ()):
                yield from self.blocks(included)

    def named(self, name: str) -> list[Block]:
        return [each for each in self.blocks() if each.name == name]

    def is_active(self, stanza: Block) -> bool:
        """ifupdown starts an alias only if it is listed itself. ifupdown2 starts it with its interface."""
        return self.native or not stanza.is_alias or stanza.label in self.listed(*AT_BOOT)

    def active(self, name: str) -> list[Block]:
        """The interface's own stanzas, and then those of its aliases that start at boot."""
        return sorted(filter(self.is_active, self.named(name)), key=lambda each: each.is_alias)

    def stanzas(self) -> dict[str, list[Block]]:
        found: dict[str, list[Block]] = {}
        for block in self.blocks():
            if block.name:
                found.setdefault(block.name, []).append(block)
        return found

    def listed(self, *keywords: str) -> list[str]:
        """The names and patterns on the lines with these keywords."""
        return [word for block in self.blocks() if block.head.key in keywords for word in block.head.names]

    def starts(self, name: str, keywords: tuple[str, ...] = AUTOSTART) -> bool:
        names = self.listed(*keywords)
        is_listed = name in names or (self.native and "all" in names)
        return is_listed or any(fnmatch.fnmatch(name, each.split("/")[1]) for each in names if each[0] == "/")

    def start(self, name: str, predecessor: str = "") -> None:
        """Start an interface at boot, no later than the one that it replaces: other stanzas may rely on that order."""
        if not self.starts(name):
            first = self.named(name)[0]
            blocks = self.files[first.path]
            blocks.insert(blocks.index(first), Block(first.path, Line(f"auto {name}{first.head.ending}")))
        order = self.listed(*AT_BOOT)
        if {name, predecessor} <= {*order} and order.index(name) > order.index(predecessor) + 1:
            self.relist(name, "", AT_BOOT)
            self.relist(predecessor, f"{predecessor} {name}", AT_BOOT)

    def relist(self, name: str, new: str, keywords: tuple[str, ...] = AUTOSTART) -> None:
        """Replace or remove a name on the lines that start interfaces."""
        for block in [each for each in self.blocks() if each.head.key in keywords and name in each.head.names]:
            block.head.replace_word(name, new)
            if not block.head.names:
                self.files[block.path].remove(block)

    def add(self, head: str, *, after: Block | None = None, before: Block | None = None) -> Block:
        """Insert an empty stanza, by default at the end of the main file."""
        neighbour = after or before
        path = neighbour.path if neighbour else self.main
        blocks = self.files[path]
        ending = blocks[0].head.ending if blocks else "\n"
        new, gap = Block(path, Line(head + ending)), Block(path, Line(ending))
        if before:
            at = blocks.index(before)
            blocks[at:at] = [new, gap]
            return new
        at = blocks.index(after) + 1 if after else len(blocks)
        while at < len(blocks) and blocks[at].head.is_blank and blocks[at].head.words:  # the stanza's last comments
            at += 1
        blocks[at:at] = [gap, new] if at and blocks[at - 1].head.words else [new]
        return new

    def remove(self, stanza: Block) -> None:
        """Its comments stay. An interface without a stanza is no longer started."""
        if sum(each.label == stanza.label for each in self.blocks()) == 1:
            self.relist(stanza.label, "")
        blocks = self.files[stanza.path]
        at = blocks.index(stanza)
        blocks[at : at + 1] = [Block(stanza.path, line) for line in stanza.options if line.is_blank]
        if at and not any(each.head.words for each in blocks[at - 1 : at + 1]):
            del blocks[at - 1]

    def changed(self) -> dict[Path, bytes]:
        contents = {path: _join(blocks) for path, blocks in self.files.items()}
        return {path: content for path, content in contents.items() if content != self._original[path]}

    def _load(self, path: Path) -> None:
        real = path.resolve()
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
                if included.resolve() not in self.files:
                    self._includes.setdefault(block, []).append(included.resolve())
                    self._load(included)


@functools.lru_cache(maxsize=8192)
def _words(text: str) -> tuple[str, ...]:
    return tuple(re.sub(r"\\\s*\n", "", text.lstrip("\ufeff")).split())


@functools.lru_cache(maxsize=8192)
def _key(text: str) -> str:
    key = "".join(_words(text)[:1]).lower().replace("_", "-")
    return "" if key.startswith("#") and not text.lstrip().startswith(COMMENT) else _HOOKS.get(key, key)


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
