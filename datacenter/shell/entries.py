"""The records of the command palette's index, which static/palette/results.js searches."""

from __future__ import annotations

import msgspec


class Command(msgspec.Struct, frozen=True, omit_defaults=True):
    """A section or an action of a resource. A relative `path` is below the resource's URL."""

    label: str
    path: str
    is_dialog: bool = False
    keywords: str = ""


class Entry(msgspec.Struct, frozen=True, omit_defaults=True):
    """Opens the page `url`, the `dialog`, or the one and then the other."""

    name: str
    note: str
    icon: tuple[str, ...]
    url: str = ""
    dialog: str = ""
    keywords: str = ""
    menu: int | None = None  # the position of its commands among the index's menus
