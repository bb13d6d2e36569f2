"""The Snapshots section of a guest's page: the tree of snapshots, with the current state in it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.guest_requests import GuestSnapshots
from datacenter import gateway
from datacenter.machines import listed
from datacenter.machines.containers import of_containers
from datacenter.machines.dialogs import ONE, on_guest
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, TableView

CURRENT = "current"  # the API's name for the current state
PATH, KEYS = f"{ONE}/snapshot/{{snapname}}", ("snapname",)
DENIED = _("Requires VM.Snapshot on this guest.")
ROLL_BACK_GUARD = Guard(
    lambda privs, row: any(
        privs.holds(each, f"/vms/{row['vmid']}") for each in ("VM.Snapshot", "VM.Snapshot.Rollback")
    ),
    DENIED,
)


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


async def _rollback_effect(request: Any, snapshot: Values) -> Values:
    row, guest = await listed.machine(request, snapshot["vmid"])
    may_start = (await Privileges.of(request)).holds("VM.PowerMgmt", f"/vms/{guest.vmid}")
    is_running = bool(guest.started_s)
    return {"guest": row["label"], "is_running": is_running, "may_start": may_start, "start": is_running}


_DESCRIPTION = Field("description", _("Description"), "textarea")
TAKE = Action(
    "take",
    _("Take snapshot"),
    ApiCall("POST", f"{ONE}/snapshot"),
    (
        Field("snapname", _("Name"), hint=_("Letters, digits, - and _, starting with a letter."), required=True),
        Field("vmstate", _("Include RAM"), "check"),
        _DESCRIPTION,
    ),
    button=Button("snapshot"),
    guard=on_guest("VM.Snapshot", DENIED),
)
ROLL_BACK = Action(
    "back",
    _("Roll back"),
    ApiCall("POST", f"{PATH}/rollback"),
    (Field("start", _("Start after rollback"), "check"),),
    KEYS,
    title=_("Roll back to snapshot"),
    dialog=Dialog(
        intro=_("All changes to disks and configuration since this snapshot are lost."),
        load=_rollback_effect,
        template="machines/_rollback.html",
    ),
    dangerous=True,
    button=Button(prominent=True),
    guard=ROLL_BACK_GUARD,
    applies=lambda row: not row["is_now"] and not row["busy"],
)
EDIT = Action(
    "describe",
    _("Edit"),
    ApiCall("PUT", f"{PATH}/config"),
    (_DESCRIPTION,),
    KEYS,
    title=_("Edit snapshot"),
    guard=on_guest("VM.Snapshot", DENIED),
    applies=lambda row: not row["is_now"],
)
DELETE = Action(
    "delete",
    _("Delete"),
    ApiCall("DELETE", PATH),
    title=_("Delete snapshot"),
    keys=KEYS,
    dialog=Dialog(intro=_("The guest's current state is not affected. This cannot be undone.")),
    dangerous=True,
    guard=on_guest("VM.Snapshot", DENIED),
    applies=lambda row: not row["is_now"],
)
SNAPSHOTS = TableView(
    "snapshots",
    _("Snapshots"),
    (
        Column("branch", _("Name"), "branch"),
        Column("taken_s", _("Created"), "datetime"),
        Column("memory", _("RAM"), "flag"),
        Column("description", _("Description")),
    ),
    _rows,
    EmptyState("snapshot", _("No snapshots"), _("Take a snapshot before a risky change, so that you can roll back.")),
    actions=(TAKE,),
    row_actions=(ROLL_BACK, EDIT, DELETE),
)
CONTAINER_FROZEN = _("A running container is frozen while its volumes are copied, which is fast on XFS and Btrfs.")
CONTAINER_SNAPSHOTS = replace(
    of_containers(SNAPSHOTS, take=CONTAINER_FROZEN),
    columns=tuple(each for each in SNAPSHOTS.columns if each.key != "memory"),
)
