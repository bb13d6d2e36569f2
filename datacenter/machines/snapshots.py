"""The Snapshots section of a guest's page: the tree of snapshots, with the current state in it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.guest_requests import GuestSnapshots
from datacenter import gateway
from datacenter.machines.containers import of_containers
from datacenter.machines.dialogs import ONE, may
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Column, Field, Sheet, Values

CURRENT = "current"  # the API's name for the current state
PATH, KEYS = f"{ONE}/snapshot/{{snapname}}", ("snapname",)
WHY = _("Requires VM.Snapshot on this guest.")


async def _rows(request: Any) -> list[dict[str, Any]]:
    vmid = int(request.resolver_match.kwargs["vmid"])
    told = await gateway.call(GuestSnapshots(vmid, user=request.quire_user.username))
    found = [_row(row, steps, vmid) for row, steps in in_tree(told)]
    return found if len(found) > 1 else []


def _row(told: Values, steps: int, vmid: int) -> dict[str, Any]:
    is_now = told["name"] == CURRENT
    words = _("Current state") if is_now else told["name"]
    return {
        "vmid": vmid, "snapname": told["name"], "is_now": is_now, "taken_s": told.get("snaptime", ""),
        "branch": {"steps": [""] * steps, "is_now": is_now, "words": words}, "memory": bool(told.get("vmstate")),
        "description": "" if is_now else told["description"], "busy": bool(told.get("snapstate")),
    }  # fmt: skip


def in_tree(rows: Iterable[Values]) -> Iterator[tuple[Values, int]]:
    """Each snapshot after its parent, with its depth. One whose parent is missing becomes a root."""
    every = {row["name"]: row for row in rows}
    seen: set[str] = set()

    def below(parent: str, steps: int) -> Iterator[tuple[Values, int]]:
        for name, row in every.items():
            if name not in seen and row.get("parent", "") == parent:
                seen.add(name)
                yield row, steps
                yield from below(name, steps + 1)

    yield from below("", 0)
    for name, row in every.items():
        if name not in seen and row.get("parent") not in every:
            seen.add(name)
            yield row, 0
            yield from below(name, 1)
    yield from ((row, 0) for name, row in every.items() if name not in seen)  # an edited file may contain a cycle


def _may_roll_back(own: Own, row: Values) -> bool:
    return any(own.holds(each, f"/vms/{row['vmid']}") for each in ("VM.Snapshot", "VM.Snapshot.Rollback"))


_DESCRIPTION = Field("description", _("Description"), "area")
TAKE = Act(
    "take",
    _("Take snapshot"),
    _("Take snapshot"),
    "POST",
    f"{ONE}/snapshot",
    (
        Field("snapname", _("Name"), hint=_("Letters, digits, - and _, starting with a letter."), required=True),
        Field("vmstate", _("Include RAM"), "check"),
        _DESCRIPTION,
    ),
    icon="snapshot",
    may=may("VM.Snapshot"),
    why=WHY,
)
ROLL_BACK = Act(
    "back",
    _("Roll back"),
    _("Roll back to snapshot"),
    "POST",
    f"{PATH}/rollback",
    (Field("start", _("Start after rollback"), "check"),),
    KEYS,
    lead=_("All changes to disks and configuration since this snapshot are lost."),
    dangerous=True,
    prominent=True,
    may=_may_roll_back,
    why=WHY,
    applies=lambda row: not row["is_now"] and not row["busy"],
)
EDIT = Act(
    "describe",
    _("Edit"),
    _("Edit snapshot"),
    "PUT",
    f"{PATH}/config",
    (_DESCRIPTION,),
    KEYS,
    may=may("VM.Snapshot"),
    why=WHY,
    applies=lambda row: not row["is_now"],
)
DELETE = Act(
    "delete",
    _("Delete"),
    _("Delete snapshot"),
    "DELETE",
    PATH,
    keys=KEYS,
    lead=_("The guest's current state is not affected. This cannot be undone."),
    dangerous=True,
    may=may("VM.Snapshot"),
    why=WHY,
    applies=lambda row: not row["is_now"],
)
SNAPSHOTS = Sheet(
    "snapshots",
    _("Snapshots"),
    "snapshot",
    (
        Column("branch", _("Name"), "branch"),
        Column("taken_s", _("Created"), "moment"),
        Column("memory", _("RAM"), "flag"),
        Column("description", _("Description")),
    ),
    _rows,
    (_("No snapshots"), _("Take a snapshot before a risky change, so that you can roll back.")),
    (TAKE,),
    (ROLL_BACK, EDIT, DELETE),
)
CONTAINER_FROZEN = _("A running container is frozen while its volumes are copied, which is fast on XFS and Btrfs.")
CONTAINER_SNAPSHOTS = replace(
    of_containers(SNAPSHOTS, take=CONTAINER_FROZEN),
    columns=tuple(each for each in SNAPSHOTS.columns if each.key != "memory"),
)
