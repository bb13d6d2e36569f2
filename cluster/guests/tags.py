"""How guests' tags are stored and displayed: the option `tag-style` in `datacenter.cfg`. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache

from cluster.formats.key_values import read_key_values
from cluster.formats.sections import is_true

SHAPES = ("circle", "dense", "full", "none")
_COLOR = re.compile(r"([^:]+):([0-9a-fA-F]{6})(?::([0-9a-fA-F]{6}))?")


@dataclass(frozen=True, slots=True)
class TagStyle:
    shape: str = "circle"  # in the tree
    alphabetical: bool = True
    case_sensitive: bool = False
    colors: tuple[tuple[str, str, str], ...] = ()  # a tag's key, its background, and its text colour or ""

    @classmethod
    def of(cls, options: Mapping[str, object]) -> TagStyle:
        """An invalid option has its default."""
        shape, case_sensitive = str(options.get("shape")), is_true(str(options.get("case-sensitive", 0)))
        entries = filter(None, map(_COLOR.fullmatch, str(options.get("color-map", "")).split(";")))
        colors = tuple((each[1] if case_sensitive else each[1].lower(), each[2], each[3] or "") for each in entries)
        return cls(shape if shape in SHAPES else "circle", options.get("ordering") != "config", case_sensitive, colors)

    def key(self, tag: str) -> str:
        """Tags with the same key are the same tag."""
        return tag if self.case_sensitive else tag.lower()

    def arrange(self, tags: Iterable[str]) -> list[str]:
        """In display order, without duplicates."""
        unique: dict[str, str] = {}
        for tag in tags:
            unique.setdefault(self.key(tag), tag)
        return sorted(unique.values(), key=str.lower) if self.alphabetical else list(unique.values())

    def stored(self, text: str) -> str:
        """The config value for the tags that a user entered."""
        return ";".join(self.arrange(map(self.key, re.findall(r"[^;,\s]+", text))))


DEFAULT_STYLE = TagStyle()


@lru_cache(maxsize=1)
def read_style(datacenter_cfg: bytes) -> TagStyle:
    parts = (each.partition("=") for each in read_key_values(datacenter_cfg).values.get("tag-style", "").split(","))
    return TagStyle.of({name.strip(): value.strip() for name, _, value in parts})
