"""How each guest stands with its backups, and what is done about it: back up, drill, prune, excuse."""

from __future__ import annotations

import math
import time
from datetime import date
from typing import Any

from django.utils.formats import date_format
from django.utils.translation import gettext, ngettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.backups.assign import ASSIGN, ASSIGN_ALL
from datacenter.backups.fields import COMPRESS, KEEP_FIELDS, MODE, storage_choices, with_retention
from datacenter.cells import guest_cell
from datacenter.machines.dialogs import KEYS, on_guest
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, TableView

COVERAGE, EXCUSE_PATH = "/cluster/backup-info/coverage", "/cluster/backup-info/excuses/{vmid}"
DRILL_PATH, PRUNE_PATH = "/nodes/{node}/vzdump/drill", "/nodes/{node}/storage/{storage}/prunebackups"
DENIED = _("Requires VM.Backup on the guest.")
# The worst first, each with its level.
STANDINGS = {
    "failed": (_("Backup failed"), "bad"), "drill-failed": (_("Restore test failed"), "bad"),
    "no-job": (_("No backup job"), "warning"), "no-backup": (_("No backup yet"), "warning"),
    "unproven": (_("Not verified"), "warning"), "proven": (_("Verified"), "good"), "saved": (_("Backed up"), "good"),
    "excused": (_("Excluded"), "plain"),
}  # fmt: skip
OUTCOMES = {
    "answered": _("The guest responded."), "still": _("The guest booted and its screen stopped changing."),
    "running": _("The guest booted and kept running."),
}  # fmt: skip


def proof_words(seconds: int, time_s: int, now_s: float) -> str:
    """`Restorable in 7 minutes, proven on Tuesday.`"""
    day = date.fromtimestamp(time_s)
    ago, minutes = (date.fromtimestamp(now_s) - day).days, math.ceil(seconds / 60)
    if seconds < 60:
        took = ngettext("%(count)s second", "%(count)s seconds", max(1, seconds)) % {"count": max(1, seconds)}
    else:
        took = ngettext("%(count)s minute", "%(count)s minutes", minutes) % {"count": minutes}
    if ago <= 0:
        return gettext("Restore time: %(took)s, tested today.") % {"took": took}
    named = date_format(day, "l") if ago < 7 else day.isoformat()
    return gettext("Restore time: %(took)s, tested on %(day)s.") % {"took": took, "day": named}


def _standing(guest: Values) -> dict[str, Any]:
    words, level = STANDINGS[guest["standing"]]
    proof = guest.get("proof") if "good" in guest else None  # of backups that were all removed it says nothing
    failed = {"failed": "failure", "drill-failed": "drill"}.get(guest["standing"])
    return {
        "template": "backups/_standing.html", "words": words, "level": level,
        "proof": proof_words(proof["seconds"], proof["time"], time.time()) if proof else "",
        "failure": guest[failed] if failed else None, "excuse": guest.get("excuse", ""),
    }  # fmt: skip


async def standings(request: Any, vmid: int | None = None) -> list[dict[str, Any]]:
    """Those that need looking after first."""
    order = list(STANDINGS)
    told = await internal_call.ask(request, "GET", COVERAGE, {} if vmid is None else {"vmid": vmid})
    return [
        each | {"label": f"{each['vmid']} {each['name']}".strip(), "stands": _standing(each)}
        for each in sorted(told, key=lambda each: (order.index(each["standing"]), each["vmid"]))
    ]


async def rows(request: Any) -> list[dict[str, Any]]:
    """On a guest's own page that one."""
    found, privs = await standings(request, request.resolver_match.kwargs.get("vmid")), await Privileges.of(request)
    return [
        each | {
            "guest": guest_cell(each["vmid"], each["name"], "backup", each["type"]),
            "age": {"template": "backups/_age.html", "good": each.get("good")},
            "seen": {
                "template": "backups/_seen.html", "drill": each.get("drill") if _may_see(privs, each) else None,
                **{key: each[key] for key in ("vmid", "node", "type", "label")},
            },
        }
        for each in found
    ]  # fmt: skip


def _may_see(privs: Privileges, row: Values) -> bool:
    return any(on_guest(each).allows(privs, row) for each in ("VM.Backup", "VM.Console"))


async def _with_storages(request: Any, guest: Values) -> Values:
    """The storage of its last backup to begin with."""
    choices = await storage_choices(request, "backup", guest["node"])
    last = next((each.get("good") for each in await standings(request, guest["vmid"])), None)
    return {"targets": choices, "storage": last["volid"].partition(":")[0] if last else ""}


async def _with_picture(request: Any, guest: Values) -> Values:
    if (drill := guest.get("drill")) is None:
        return {}
    told = {"outcome": OUTCOMES.get(drill["outcome"], "")}
    try:
        asked = {"node": drill["node"], "vmid": guest["vmid"]}
        return {**told, **codec.to_builtins(await internal_call.ask(request, "GET", DRILL_PATH, asked))}
    except QuireError as error:
        return told | {"unseen": error.message}


_VMID, _STORAGE = Field("vmid", "", "hidden"), Field("storage", _("Storage"), "choice", choices="targets")
BACK_UP = Action(
    "back-up", _("Back up now"), ApiCall("POST", "/nodes/{node}/vzdump"),
    (
        _STORAGE, Field("notes-template", _("Notes"), optional=True),
        Field("protected", _("Protect from deletion and pruning"), "check"), _VMID, MODE, COMPRESS,
        Field("remove", _("Prune older backups by the storage's retention"), "check", layout=ADVANCED),
    ),
    dialog=Dialog(load=_with_storages), guard=on_guest("VM.Backup", DENIED), button=Button("backup"),
)  # fmt: skip
DRILL_NOW = Action(
    "drill",
    _("Test restore"),
    ApiCall("POST", DRILL_PATH),
    keys=KEYS,
    guard=on_guest("VM.Backup", DENIED),
    dialog=Dialog(
        intro=_(
            "Restores the latest backup to a temporary guest, boots it without a network and deletes it. The original"
            " guest is not affected."
        )
    ),
    applies=lambda row: "good" in row,
)
PRUNE = Action(
    "prune", _("Prune"), ApiCall("DELETE", PRUNE_PATH, convert=with_retention),
    (_STORAGE, *KEEP_FIELDS), KEYS, title=_("Prune backups"),
    dialog=Dialog(intro=_("Leave all fields empty to use the storage's retention."), load=_with_storages,
                  preview="backup-pruning"), dangerous=True,
    guard=on_guest("VM.Backup", DENIED),
    applies=lambda row: "good" in row,
)  # fmt: skip
EXCUSE = Action(
    "excuse",
    _("Exclude"),
    ApiCall("PUT", EXCUSE_PATH),
    (Field("reason", _("Reason"), required=True),),
    ("vmid",),
    title=_("Exclude from backups"),
    dialog=Dialog(
        intro=_("Jobs skip this guest unless they select it by ID, and it raises no backup alerts."),
        submit=_("Exclude"),
    ),
    guard=MODIFY_CLUSTER,
    applies=lambda row: "excuse" not in row,
)
INCLUDE = Action(
    "include", _("Include"), ApiCall("DELETE", EXCUSE_PATH), keys=("vmid",), title=_("Include in backups"),
    guard=MODIFY_CLUSTER, applies=lambda row: "excuse" in row, immediate=True,
)  # fmt: skip
# Opened by its picture, not by a button of the row.
SEE = Action(
    "see", _("Restore test"), ApiCall("GET", DRILL_PATH), keys=("vmid",), title=_("Last restore test"),
    dialog=Dialog(load=_with_picture, template="backups/_drill.html"), applies=lambda row: False,
)  # fmt: skip
COLUMNS = (
    Column("stands", _("Status"), "template"), Column("age", _("Backup age"), "template"),
    Column("jobs", _("Jobs"), "tags"), Column("seen", _("Restore test"), "template"),
)  # fmt: skip
GUESTS = TableView(
    "guests", _("Guests"), (Column("guest", _("Guest"), "template"), *COLUMNS), rows,
    EmptyState("machine", _("No guests"), _("The backup status of each guest appears here.")),
    actions=(ASSIGN_ALL,), row_actions=(ASSIGN, DRILL_NOW, EXCUSE, INCLUDE, SEE),
)  # fmt: skip
