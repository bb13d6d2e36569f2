"""The table of realm sync jobs, and the sync options that it shares with a manual sync."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.access.realm_sync_jobs import ALL, ONE
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Dialog, Guard
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, TableView

SCOPES = {"both": _("Users and groups"), "users": _("Users"), "groups": _("Groups")}
OPTIONS = (
    Field("scope", _("Scope"), "choice", choices=tuple(SCOPES.items())),
    Field("enable-new", _("Enable new users"), "check", value=True),
    Field(
        "remove-vanished",
        _("Remove when deleted from the directory"),
        "multiple",
        choices=(("entry", _("Users and groups")), ("acl", _("Permissions")), ("properties", _("User properties"))),
    ),
)
_TIMES = (("hourly", _("Every hour")), ("daily", _("Daily at midnight")))
_FIELDS = (
    Field("schedule", _("Schedule"), value="daily", required=True, suggestions=_TIMES),
    *OPTIONS,
    Field("enabled", _("Enabled"), "check", value=True, layout=ADVANCED),
    Field("comment", _("Comment"), layout=ADVANCED),
)


def _may_sync(privs: Privileges, row: Values) -> bool:
    allocates = privs.holds("Realm.AllocateUser", f"/access/realm/{row['realm']}")
    return allocates and privs.holds("User.Modify", "/access/groups")


MAY_SYNC = Guard(_may_sync, _("Requires Realm.AllocateUser on the realm and User.Modify on /access/groups."))


def sync_parameters(values: dict[str, Any]) -> dict[str, Any]:
    return {**values, "remove-vanished": values["remove-vanished"].replace(",", ";") or "none"}


async def _rows(request: Any) -> list[dict[str, Any]]:
    if not (await Privileges.of(request)).holds("Sys.Audit"):
        return []
    return [_row(each) for each in await internal_call.ask(request, "GET", ALL)]


def _row(job: Values) -> dict[str, Any]:
    status = job.get("last-status", "")
    run = {"upid": job.get("last-upid"), "start": job.get("last-run"), "node": job.get("last-node"), "status": status}
    is_good = status == "OK" or status.startswith("WARNINGS")
    return {
        **job,
        "remove-vanished": [each for each in job.get("remove-vanished", "").split(";") if each not in ("", "none")],
        "named": {"template": "backups/_named.html", "name": job["id"], "comment": job.get("comment", "")},
        "covers": SCOPES.get(job.get("scope", ""), ""),
        "when": {
            "template": "backups/_when.html",
            "schedule": job["schedule"],
            "enabled": job["enabled"],
            "next_s": job.get("next-run"),
        },
        "last": {
            "template": "backups/_last_run.html",
            "run": run if run["start"] else None,
            "state": "good" if is_good else "failed" if status else "running",
        },
    }


SCHEDULE = Action(
    "schedule",
    _("Schedule sync"),
    ApiCall("POST", ONE, convert=sync_parameters),
    (Field("id", _("Job name"), required=True), *_FIELDS),
    ("realm",),
    title=_("Add sync job"),
    applies=lambda row: row["type"] in ("ldap", "ad"),
    guard=MAY_SYNC,
    dialog=Dialog(submit=_("Add")),
)
SYNC_JOBS = TableView(
    "sync-jobs",
    _("Sync jobs"),
    (
        Column("named", _("Name"), "template"),
        Column("realm", _("Realm"), "name"),
        Column("covers", _("Scope"), "label"),
        Column("when", _("Schedule"), "template"),
        Column("last", _("Last run"), "template"),
    ),
    _rows,
    row_actions=(
        Action(
            "edit",
            _("Edit"),
            ApiCall("PUT", ONE, convert=sync_parameters),
            _FIELDS,
            ("id",),
            title=_("Edit sync job"),
            guard=MAY_SYNC,
        ),
        Action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", ONE),
            keys=("id",),
            title=_("Remove sync job"),
            dangerous=True,
            guard=MODIFY_CLUSTER,
            dialog=Dialog(intro=_("The synced users and groups are kept.")),
        ),
    ),
)
