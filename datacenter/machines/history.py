"""The Config History section of a guest's page: who changed which setting, read from the store's history.

Snapshots and internal keys are left out. A pending change is listed at the time it was made.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.store_requests import StoreHistory, StoreShow
from cluster.formats.key_values import read_key_values
from cluster.guests.pending import with_pending
from datacenter import gateway
from datacenter.api.guests.vms import FOLDERS
from datacenter.configs.content import named
from datacenter.machines import devices, listed
from datacenter.machines.dialogs import ONE
from datacenter.sheets.actions import Action, ApiCall, Dialog, Guard
from datacenter.sheets.fields import Field
from datacenter.sheets.tables import Column, EmptyState, TableView

CHANGES_SHOWN = 40
HIDDEN = frozenset({"cipassword", "digest", "lock", "meta", "parent", "snapstate", "vmgenid"})
_SECTION = re.compile(rb"^\[([^\]\n]+)\][ \t]*\r?$", re.MULTILINE)


async def _rows(request: Any) -> list[dict[str, Any]]:
    user, vmid = request.quire_user.username, int(request.resolver_match.kwargs["vmid"])
    machine, _guest = await listed.machine(request, vmid)
    path = f"nodes/{machine['node']}/{FOLDERS[machine['type']]}/{vmid}.conf"
    told = await gateway.call(StoreHistory(path, limit=CHANGES_SHOWN + 1, user=user))
    changes = [each for each in told["changes"] if each["held"]]
    states = [await _at(path, named(each["revision"]), user) for each in changes]
    rows: list[dict[str, Any]] = []
    now = states[0] if states else None
    for made, after, before in zip(changes, states, [*states[1:], None], strict=True):
        is_first = before is None and not told["more"] and made is told["changes"][-1]
        if after is None or (before is None and not is_first):
            continue
        about = {
            "vmid": vmid, "revision": named(made["revision"]), "time_s": made["time_s"], "who": made["user"],
            "node": made["node"],
        }  # fmt: skip
        if before is None:
            rows.append({**about, "key": "", "setting": _("Guest created"), "before": "", "after": "",
                         "may_return": False})  # fmt: skip
        else:
            rows += [{**about, **one} for one in differences(before, after, now or {})]
    return rows[:CHANGES_SHOWN]


async def _at(path: str, revision: str, user: str) -> dict[str, str] | None:
    """None where there was no such file."""
    found = await gateway.call(StoreShow(path, revision, user=user))
    return None if found["data"] is None else settings_in(found["data"])


def settings_in(data: bytes) -> dict[str, str]:
    """The guest's settings, including pending changes."""
    main, *sections = _SECTION.split(data)
    read = read_key_values(main)
    values = {**read.values, **({"description": read.description.rstrip("\n")} if read.description else {})}
    for name, body in zip(sections[::2], sections[1::2], strict=True):
        if name.lower() in (b"pending", b"pve:pending"):
            values = with_pending(values, read_key_values(body).values)
    return {key: value for key, value in values.items() if key not in HIDDEN}


def differences(before: Mapping[str, str], after: Mapping[str, str], now: Mapping[str, str]) -> list[dict[str, Any]]:
    """One row for each setting. Only a disk's options can be reverted: its former volume may be gone or in use."""
    changed = [key for key in sorted({*before, *after}) if before.get(key) != after.get(key)]
    return [
        {
            "key": key, "setting": key, "before": before.get(key, ""), "after": after.get(key, ""),
            "label": f"{key}: {now.get(key) or '–'} → {before.get(key) or '–'}",
            "may_return": before.get(key) != now.get(key) and _may_return(key, before.get(key, ""), now.get(key, "")),
        }
        for key in changed
    ]  # fmt: skip


def _may_return(key: str, before: str, now: str) -> bool:
    if devices.series(key) not in (*devices.DISKS, devices.UNUSED):
        return True
    return bool(before and now) and devices.parts(before)[""] == devices.parts(now)[""]


def _reverted(values: dict[str, Any]) -> dict[str, Any]:
    key, before = values["key"], values["before"]
    return {key: before} if before else {"delete": key}


GUARD = Guard(
    lambda privs, row: privs.holds_within("VM.Config.Options", f"/vms/{row['vmid']}"),
    _("Requires VM.Config.Options on this guest."),
)
REVERT = Action(
    "return",
    _("Revert"),
    ApiCall("PUT", f"{ONE}/config", convert=_reverted),
    (Field("before", "", "hidden"),),
    ("key", "revision"),
    title=_("Revert setting"),
    dialog=Dialog(submit=_("Revert")),
    guard=GUARD,
    applies=lambda row: bool(row["may_return"]),
)
HISTORY = TableView(
    "history",
    _("Config History"),
    (
        Column("time_s", _("Time"), "datetime"),
        Column("who", _("User"), "name"),
        Column("setting", _("Setting"), "label"),
        Column("before", _("Old value")),
        Column("after", _("New value")),
    ),
    _rows,
    EmptyState("clock", _("No recorded changes")),
    row_actions=(REVERT,),
)
