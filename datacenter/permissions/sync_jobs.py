"""The table of realm sync jobs, and the sync options that it shares with a manual sync."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any
from urllib.parse import parse_qsl, urlencode

from django.utils.translation import gettext_noop as _

from cluster.access import realm_sync
from cluster.errors import Forbidden, InvalidInput, NotFound
from cluster.formats.sections import is_true
from datacenter.api import internal_call
from datacenter.api.access.realm_sync_jobs import ALL, ONE
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Dialog, Guard
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, TableView

SCOPES = {"both": _("Users and groups"), "users": _("Users"), "groups": _("Groups")}
_INHERITED = "inherited"  # the options that the dialog opened with, where they came from the realm
OPTIONS = (
    Field("scope", _("Scope"), "choice", choices=tuple(SCOPES.items())),
    Field("enable-new", _("Enable new users"), "check"),
    Field(
        "remove-vanished",
        _("Remove when deleted from the directory"),
        "multiple",
        choices=(("entry", _("Users and groups")), ("acl", _("Permissions")), ("properties", _("User properties"))),
    ),
    Field(_INHERITED, "", "hidden"),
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


async def load_options(request: Any, row: Values) -> Values:
    """The options that a sync uses: those of the job, if the row is one, and otherwise the realm's defaults."""
    try:
        realm = await internal_call.ask(request, "GET", "/access/domains/{realm}", {"realm": row["realm"]})
        defaults = realm_sync.read_defaults(realm.get("sync-defaults-options", ""))
    except (Forbidden, NotFound, InvalidInput):  # unchanged options are not sent, so the defaults still apply
        defaults = realm_sync.read_defaults("")
    of_realm = {"enable-new": str(int(defaults.enable_new)), "remove-vanished": _joined(defaults.remove)}
    shown = {"scope": defaults.scope, **of_realm, **row}
    return {
        "scope": shown["scope"],
        "enable-new": is_true(str(shown["enable-new"])),
        "remove-vanished": shown["remove-vanished"].split(";"),
        _INHERITED: urlencode({name: value for name, value in of_realm.items() if name not in row}),
    }


def sync_parameters(values: dict[str, Any]) -> dict[str, Any]:
    """Omits each inherited option that the user did not change, so that it keeps following the realm."""
    given = {**values, "remove-vanished": _joined(values["remove-vanished"].split(","))}
    inherited = parse_qsl(given.pop(_INHERITED))
    return {name: value for name, value in given.items() if (name, value) not in inherited}


def _joined(removed: Iterable[str]) -> str:
    return ";".join(sorted(removed)) or "none"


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
    dialog=Dialog(submit=_("Add"), load=load_options),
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
            dialog=Dialog(load=load_options),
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
