"""The dialog that reassigns a disk or a mount point to another guest on the same node."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence
from cluster.errors import Conflict, wrong_field
from cluster.guests.keys import Kind, series_name
from cluster.guests.properties import parse_properties
from datacenter.guest_forms import config, dialogs
from datacenter.guest_forms.config import Guest
from datacenter.machines import listed
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.fields import Choices, Field, Values
from datacenter.sheets.privileges import Privileges

UNUSED, TARGET = "unused", "target-vmid"


def reassigning(*forms: str) -> Action:
    declared = Action(
        "reassign",
        _("Reassign"),
        ApiCall("PUT", ""),
        dialog=Dialog(intro=_("The disk is removed from this guest and renamed for the other. No data is copied.")),
        applies=lambda row: row["form"] in (*forms, UNUSED) and row["exists"] and row["is_on_storage"],
        guard=dialogs.permission("unused0"),
    )
    action = dialogs.operating(declared, _reassign, check=_check)

    async def prepare(request: Any, opened: Action, keys: Values) -> Action:
        assert action.prepare is not None
        fields = await _fields(request, await config.load(request), keys["key"])
        return await action.prepare(request, replace(opened, fields=fields), keys)

    return replace(action, prepare=prepare)


async def _fields(request: Any, guest: Guest, key: str) -> tuple[Field, ...]:
    """No guest is preselected, because its users gain access to the data."""
    privs = await Privileges.of(request)
    targets = tuple(
        (str(row["vmid"]), row["label"])
        for row in await listed.machines(request)
        if (row["node"], row["type"]) == (guest.node, guest.kind.value) and row["vmid"] != guest.vmid
        if row["status"] != "template" and not row["adopted"] and privs.holds("VM.Config.Disk", f"/vms/{row['vmid']}")
    )
    targets = (("", _("Select a guest")), *targets) if targets else ()
    hint = _("It must be of the same type and on the same node.")
    return (
        Field(TARGET, _("Target guest"), "choice", hint, choices=targets, required=True),
        Field("series", _("Add as"), "choice", choices=_series(guest, key), parameter="target-disk target-volume"),
    )


def _series(guest: Guest, key: str) -> Choices:
    """An attached disk keeps its bus, because its options depend on it."""
    own, labels = series_name(key), dialogs.BUSES if guest.kind is Kind.MACHINE else {"mp": _("Mount point")}
    is_any_bus = own == UNUSED and guest.kind is Kind.MACHINE
    return ((UNUSED, _("Unused disk")), *(each for each in labels.items() if is_any_bus or each[0] == own))


async def _destination(request: Any, guest: Guest, key: str, values: Values) -> tuple[Guest, str]:
    if not values[TARGET].isdecimal() or len(values[TARGET]) > 9:
        raise wrong_field(TARGET, gettext("This field is required."))
    target = await config.of_guest(request, int(values[TARGET]))
    if values["series"] not in dict(_series(guest, key)) or not (free := dialogs.free_keys(target, values["series"])):
        raise wrong_field("series", gettext("The guest already has the maximum number of these devices."))
    return target, free[0]


async def _why_in_use(request: Any, guest: Guest, key: str) -> str:
    row, _guest = await listed.machine(request, guest.vmid)
    is_in_use = row["status"] in ("running", "paused") and series_name(key) != UNUSED
    return gettext("The guest is using this disk. Shut it down, or detach the disk first.") if is_in_use else ""


async def _check(request: Any, guest: Guest, key: str, values: Values) -> list[Consequence]:
    if reason := await _why_in_use(request, guest, key):
        return [{"level": "bad", "text": reason}]
    found: list[Consequence] = []
    if key in parse_properties(guest.config.get("boot", "")).get("order", "").split(";"):
        found.append({"level": "warning", "text": gettext("This disk is in the guest's boot order.")})
    if values[TARGET] and values["series"] != UNUSED:
        target, new_key = await _destination(request, guest, key, values)
        if target.kind is Kind.CONTAINER and await _why_in_use(request, target, new_key):
            reason = gettext("A running container can receive the disk only as an unused disk.")
            return [{"level": "bad", "text": reason}]
        for each in await config.preview(request, target, {new_key: guest.config[key]}):
            found.append({"level": each["level"], "text": each["text"], "subject": gettext("Target guest")})
    return found


async def _reassign(request: Any, guest: Guest, key: str, values: Values) -> None:
    if reason := await _why_in_use(request, guest, key):
        raise Conflict(reason)
    target, new_key = await _destination(request, guest, key, values)
    what = "disk" if guest.kind is Kind.MACHINE else "volume"
    destination = {TARGET: str(target.vmid), f"target-{what}": new_key, "target-digest": target.digest}
    await config.call(request, guest, "POST", f"move_{what}", {what: key, "digest": guest.digest, **destination})
