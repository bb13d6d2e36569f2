"""The table of snapshot schedules, and its dialogs."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.access.names import is_self_or_token
from cluster.errors import wrong_field
from datacenter.api import internal_call
from datacenter.api.guests.snapshot_schedules import ALL, ONE
from datacenter.backups.fields import KEEP_FIELDS
from datacenter.backups.jobs import PERIODS
from datacenter.machines import inventory, listed
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import ADVANCED, Choices, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

SELECTIONS = {"vmid": _("Selected guests"), "tag": _("By tag"), "pool": _("By pool"), "all": _("All guests")}
NEW = {"schedule": "daily", "which": "vmid", "keep-last": 7}
TIMES = (
    ("hourly", _("Every hour")),
    ("*/2:00", _("Every two hours")),
    ("daily", _("Daily at midnight")),
    ("mon..fri 21:00", _("Monday to Friday at 21:00")),
)
MAY_CREATE = Guard(lambda privs, row: privs.holds_within("VM.Snapshot"), _("Requires VM.Snapshot on a guest."))
MAY_EDIT = Guard(
    lambda privs, row: is_self_or_token(privs.user, row.get("owner", "")) or privs.holds("Sys.Modify"),
    _("Requires Sys.Modify on /."),
)
_FIELDS = (
    Field("schedule", _("Schedule"), hint=_("In each node's time zone."), required=True, suggestions=TIMES),
    Field("which", _("Selection"), "choice", choices=tuple(SELECTIONS.items())),
    Field("vmid", _("Guests"), "multiple", choices="guests", when=("which", "vmid")),
    Field("tag", _("Tags"), hint=_("Comma-separated. Selects guests with any of these tags."), when=("which", "tag")),
    Field("pool", _("Pool"), "choice", choices="pools", when=("which", "pool")),
    *(Field(each.name, each.label, "number") for each in KEEP_FIELDS),
    Field(
        "exclude",
        _("Excluded guests"),
        "multiple",
        choices="guests",
        when=("which", "all", "tag", "pool"),
        layout=ADVANCED,
    ),
    Field("comment", _("Comment"), layout=ADVANCED),
    Field("disable", _("Disabled"), "check", layout=ADVANCED),
)
_OWNER = Field(
    "owner",
    _("Runs as"),
    "choice",
    _("The schedule covers only guests on which this user has VM.Snapshot."),
    choices="owners",
    layout=ADVANCED,
)


async def _rows(request: Any) -> list[dict[str, Any]]:
    return [_row(each) for each in await internal_call.ask(request, "GET", ALL)]


def _row(schedule: Values) -> dict[str, Any]:
    which = next((each for each in SELECTIONS if schedule.get(each)), "")
    counts = [(words, schedule[key]) for key, words in PERIODS.items() if schedule.get(key)]
    return {
        **schedule,
        "which": which or "vmid",
        "named": {"template": "backups/_named.html", "name": schedule["id"], "comment": schedule.get("comment", "")},
        "when": {
            "template": "backups/_when.html",
            "schedule": schedule.get("schedule", ""),
            "enabled": not schedule.get("disable"),
            "next_s": schedule.get("next-run"),
        },
        "selection": {
            "template": "backups/_saves.html",
            "which": which or "none",
            "names": schedule.get(which),
            "count": schedule["guest-count"],
        },
        "retention": {"template": "backups/_keeps.html", "counts": counts},
        "last": schedule.get("last-snapshot", 0),
    }


async def _problems(request: Any, _privs: Privileges) -> list[str]:
    schedules = await internal_call.ask(request, "GET", ALL)
    return list(dict.fromkeys(problem for each in schedules for problem in each["problems"]))


async def _load(request: Any, schedule: Values) -> Values:
    """Whatever the schedule names stays a choice, even if the user cannot see it."""
    privs = await Privileges.of(request)
    visible = await inventory.configured(privs.user)
    guests = [each for each in visible if not each.template and privs.holds("VM.Snapshot", f"/vms/{each.vmid}")]
    pools = [path.removeprefix("/pool/") for path in privs.by_path if path.startswith("/pool/")]
    pools += [each.pool for each in guests if each.pool]

    def choices(labels: dict[str, str], *keys: str) -> Choices:
        named = (each for key in keys for each in listed.tags_of(schedule.get(key, "")))
        return tuple(({each: each for each in named} | labels).items())

    return {
        **({} if schedule else NEW),
        "guests": choices({str(each.vmid): f"{each.vmid} {each.name}" for each in guests}, "vmid", "exclude"),
        "pools": choices({each: each for each in sorted(pools)}, "pool"),
        "owners": choices({privs.user: privs.user}, "owner"),
    }


def _created(typed: dict[str, Any]) -> dict[str, Any]:
    which = typed.pop("which")
    if which != "all" and not typed.get(which):
        raise wrong_field(which, gettext("is required for this selection mode"))
    return {key: value for key, value in typed.items() if value} | ({"all": "1"} if which == "all" else {})


def _updated(typed: dict[str, Any]) -> dict[str, Any]:
    given = _created(typed)
    return given | {"delete": ",".join(each.name for each in _FIELDS if each.name not in (*given, "which"))}


_FORM = "snapshots/_schedule.html"
SCHEDULES = TableView(
    "schedules",
    _("Schedules"),
    (
        Column("named", _("Name"), "template"),
        Column("when", _("Schedule"), "template"),
        Column("selection", _("Selection"), "template"),
        Column("retention", _("Retention"), "template"),
        Column("owner", _("Runs as")),
        Column("last", _("Last snapshot"), "datetime"),
    ),
    _rows,
    EmptyState("clock", _("No snapshot schedules"), _("A schedule takes snapshots and deletes its own old ones.")),
    actions=(
        Action(
            "add",
            _("Add schedule"),
            ApiCall("POST", ALL, convert=_created),
            (Field("id", _("Name"), hint=_("The names of its snapshots start with it."), required=True), *_FIELDS),
            title=_("Add snapshot schedule"),
            guard=MAY_CREATE,
            button=Button("plus"),
            dialog=Dialog(submit=_("Add"), load=_load, template=_FORM),
        ),
    ),
    row_actions=(
        Action(
            "edit",
            _("Edit"),
            ApiCall("PUT", ONE, convert=_updated),
            (*_FIELDS, _OWNER, Field("digest", "", "hidden")),
            ("id",),
            title=_("Edit snapshot schedule"),
            guard=MAY_EDIT,
            dialog=Dialog(load=_load, template=_FORM),
        ),
        Action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", ONE),
            keys=("id",),
            title=_("Remove snapshot schedule"),
            dangerous=True,
            guard=MAY_EDIT,
            dialog=Dialog(intro=_("Its snapshots are kept until you delete them, even if you add the schedule again.")),
        ),
    ),
    notes=Notes(_problems),
)
