"""Sends a user's guests to the browser as JSON, in three hidden elements that static/guests/store.js reads.

The snapshot holds all guests and is sent rarely. The changes hold everything that differs from the snapshot except
usage, which has the third element. Each element is complete in itself, so a script that loads late has missed nothing.
See docs/decisions/web-ui.md.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

import msgspec
from django.utils.html import format_html

from cluster import codec
from datacenter.machines.inventory import Guest

CHANGES_MAX = 100  # guests; beyond that a new snapshot is sent


class Feed:
    """Remembers the snapshot that one page has."""

    def __init__(self, *, pushed: bool) -> None:
        self._pushed = pushed
        self._snapshot: dict[int, Guest] | None = None
        self._taken_s = 0.0

    def fragments(self, guests: Sequence[Guest]) -> list[str]:
        current = {each.vmid: msgspec.structs.replace(each, cpu=0.0, mem=0) for each in guests}
        known = self._snapshot or {}
        changed = [each for vmid, each in current.items() if known.get(vmid) != each]
        removed = [vmid for vmid in known if vmid not in current]
        fragments = []
        if self._snapshot is None or len(changed) + len(removed) > CHANGES_MAX:
            self._snapshot, self._taken_s, changed, removed = current, time.time(), [], []
            fragments.append(self._element("snapshot", {"taken_s": self._taken_s, "guests": list(current.values())}))
        usage = [(each.vmid, each.cpu, each.mem) for each in guests if each.started_s]
        changes = {"taken_s": self._taken_s, "changed": changed, "removed": removed}
        return [*fragments, self._element("changes", changes), self._element("usage", usage)]

    def _element(self, name: str, value: Any) -> str:
        # Not a script element: htmx drops those from the pages that it loads.
        text = codec.to_json(value).decode()
        return format_html('<div id="guest-{}" {}>{}</div>', name, "hx-swap-oob=true" if self._pushed else "", text)
