"""Guests as rows for dialogs and actions, which decide by a row's `status` what can be done."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.control.status_requests import EVERY_GUEST
from cluster.errors import NotFound
from datacenter.api import internal_call
from datacenter.live.snapshot import Snapshot
from datacenter.machines import inventory
from datacenter.machines.inventory import STATUS_LABELS, Guest
from datacenter.pages import load_snapshot

TYPE_LABELS = {"qemu": _("VM"), "lxc": _("Container")}


async def machines(request: Any, vmid: int = 0) -> list[dict[str, Any]]:
    """All that the user may see, or the one with `vmid`."""
    return [row for row, _guest in await _load(request, vmid, await load_snapshot(states_of=vmid or EVERY_GUEST))]


async def machine(request: Any, vmid: int, snapshot: Snapshot | None = None) -> tuple[dict[str, Any], Guest]:
    """Raises NotFound."""
    found = await _load(request, vmid, snapshot or await load_snapshot(states_of=vmid)) if vmid else []
    if not found:
        message = gettext("Guest {vmid} does not exist, or you do not have permission to view it.")
        raise NotFound(message.format(vmid=vmid))
    return found[0]


async def _load(request: Any, vmid: int, snapshot: Snapshot) -> list[tuple[dict[str, Any], Guest]]:
    guests = inventory.with_usage(await inventory.configured(request.quire_user.username, vmid), snapshot.cluster)
    # A lock is stale only if no task ran before or after it was read.
    tasks = (*snapshot.tasks, *(await load_snapshot()).tasks) if any(each.lock for each in guests) else ()
    busy = {task.id for task in tasks if task.end_time_s is None}
    return [(row_of(each, has_task=str(each.vmid) in busy), each) for each in guests]


def row_of(guest: Guest, *, has_task: bool = False) -> dict[str, Any]:
    """A locked guest has no `status`, so that no action applies to it."""
    return {
        "vmid": guest.vmid,
        "type": guest.type,
        "name": guest.name,
        "node": guest.node,
        "label": f"{gettext(TYPE_LABELS[guest.type])} {guest.vmid} ({guest.name})",
        "status": "" if guest.lock else guest.status,
        "state": _("Locked") if guest.lock else STATUS_LABELS[guest.status],
        "tags": list(guest.tags),
        "pool": guest.pool,
        "abandoned": bool(guest.lock) and not has_task,
        "adopted": guest.adopted,
    }


async def told(request: Any) -> list[dict[str, Any]]:
    """The API's rows, by ID."""
    rows = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "vm"}))
    return sorted(rows, key=lambda row: int(row["vmid"]))


def tags_of(text: str) -> list[str]:
    return [each for each in text.replace(",", ";").replace(" ", ";").split(";") if each]
