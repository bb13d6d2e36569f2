"""The guests and storages that a user may see, as items for the tree and the command palette."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from django.utils.translation import gettext

from cluster import codec
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.machines import inventory
from datacenter.shell.tree import Item


def guest_items(guests: Iterable[inventory.Guest]) -> list[Item]:
    labels = {status: gettext(label) for status, label in inventory.STATUS_LABELS.items()}
    return [_guest_item(guest, labels[guest.status]) for guest in guests]


def _guest_item(guest: inventory.Guest, label: str) -> Item:
    state = guest.status
    if guest.lock:
        state, label = "busy", gettext("Locked ({reason})").format(reason=guest.lock)
    return Item(guest.type, guest.name, guest.node, state, label, guest.vmid, guest.pool, guest.tags)


async def storage_items(request: Any) -> list[Item]:
    """Empty if the storages cannot be listed: nodes and guests are still worth showing."""
    try:
        rows = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"}))
    except QuireError:
        return []
    states = {True: ("stopped", gettext("Available")), False: ("unknown", gettext("Unavailable"))}
    return [
        Item("storage", row["storage"], row["node"], *states[row.get("status") == "available"])
        for row in sorted(rows, key=lambda row: (row["storage"], row["node"]))
    ]
