"""The options for guests' tags in `datacenter.cfg`: `tag-style`, `user-tag-access` and `registered-tags`. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache

from cluster.formats.key_values import before_comment, read_key_values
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
        return ";".join(self.arrange(map(self.key, split_tags(text))))


DEFAULT_STYLE = TagStyle()


@dataclass(frozen=True, slots=True)
class TagAccess:
    """The tags that users without Sys.Modify on / may add or remove."""

    mode: str
    listed: frozenset[str]
    registered: frozenset[str]
    style: TagStyle

    @classmethod
    def of(cls, options: Mapping[str, str]) -> TagAccess:
        """From the values of `datacenter.cfg`. An unknown mode allows no tag."""
        parts = (each.partition("=") for each in before_comment(options.get("user-tag-access", "")).split(","))
        access, style = {name.strip().lower(): value.strip() for name, _, value in parts}, _style_of(options)
        listed = map(style.key, split_tags(access.get("user-allow-list", "")))
        registered = split_tags(before_comment(options.get("registered-tags", "")))
        return cls(access.get("user-allow", "free").lower(), frozenset(listed), frozenset(registered), style)

    def restricted(self, tags: Iterable[str], existing: Iterable[str] = ()) -> set[str]:
        """Those of `tags` that need Sys.Modify. `existing` are the tags of the guests that the user may see."""
        allowed = self.listed if self.mode in ("list", "existing") else frozenset()
        if self.mode == "existing":
            allowed = allowed.union(map(self.style.key, existing))
        registered = {each.lower() for each in self.registered}  # backup jobs match tags in any case
        return {
            tag
            for tag in tags
            if tag.lower() in registered or not (self.mode == "free" or self.style.key(tag) in allowed)
        }

    def changed(self, old: str, new: str) -> set[str]:
        """The tags that are added or removed between two config values."""
        return {*map(self.style.key, split_tags(old))} ^ {*map(self.style.key, split_tags(new))}


def split_tags(text: str) -> list[str]:
    return re.findall(r"[^;,\s]+", text)


@lru_cache(maxsize=1)
def read_style(datacenter_cfg: bytes) -> TagStyle:
    return _style_of(read_key_values(datacenter_cfg).values)


def _style_of(options: Mapping[str, str]) -> TagStyle:
    parts = (each.partition("=") for each in options.get("tag-style", "").split(","))
    return TagStyle.of({name.strip(): value.strip() for name, _, value in parts})
