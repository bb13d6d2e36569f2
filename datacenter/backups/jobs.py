"""The tables of backup jobs and of the drill, and the dialog that makes and changes a job."""

from __future__ import annotations

import re
from functools import partial
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.control.job_requests import BackupJobs
from cluster.errors import wrong_field
from cluster.formats.addresses import EMAIL
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.backups.fields import AS_THE_NODE, COMPRESS, KEEP, KEEP_FIELDS, MODE, storage_choices, with_retention
from datacenter.machines import listed
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog, ShowResult
from datacenter.sheets.fields import ADVANCED, Choices, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TILES, Column, EmptyState, Notes, TableView

ALL, ONE, DRILL_PATH = "/cluster/backup", "/cluster/backup/{id}", "/cluster/jobs/drill"
NEW = {"schedule": "01:00", "which": "all", "enabled": 1, "keep-daily": 7, "keep-weekly": 4, "keep-monthly": 6}
SCHEDULES = (
    ("01:00", _("Daily at 01:00")), ("2,22:30", _("Daily at 02:30 and 22:30")), ("*/2:00", _("Every two hours")),
    ("mon..fri 21:00", _("Monday to Friday at 21:00")), ("sun 01:00", _("Sunday at 01:00")),
    ("sat *-1..7 15:00", _("First Saturday of the month at 15:00")), ("monthly", _("First day of the month")),
)  # fmt: skip
PERIODS = {
    "keep-last": _("latest"),
    "keep-hourly": _("hourly"),
    "keep-daily": _("daily"),
    "keep-weekly": _("weekly"),
    "keep-monthly": _("monthly"),
    "keep-yearly": _("yearly"),
}
WAYS = (
    ("all", _("All except excluded")), ("tag", _("By tag")), ("pool", _("By pool")),
    ("vmid", _("Selected guests")), ("none", _("No guests")),
)  # fmt: skip

SCHEDULE = Field("schedule", _("Schedule"), suggestions="schedules", hint=_("In each node's time zone."))
_ENABLED = Field("enabled", _("Enabled"), "check")
_FIELDS = (
    Field("storage", _("Storage"), "choice", choices="storages"),
    SCHEDULE,
    Field("which", _("Selection"), "choice", choices=WAYS),
    Field(
        "tag",
        _("Tags"),
        suggestions="tags",
        when=("which", "tag"),
        hint=_("Comma-separated. Selects guests with any of these tags."),
    ),
    Field("pool", _("Pool"), "choice", choices="pools", when=("which", "pool")),
    Field("vmid", _("Guests"), "multiple", choices="guests", when=("which", "vmid")),
    Field(
        "cluster-store",
        _("Include cluster configuration"),
        "check",
        hint=_("Users, settings and secrets, for disaster recovery. Readable only by root."),
    ),
    Field(
        "cluster-store-recipients",
        _("Encrypt configuration for"),
        when=("cluster-store", "1"),
        placeholder=_("not encrypted"),
        hint=_("Public age or SSH keys, separated by commas. Keep the private keys outside the cluster."),
    ),
    *KEEP_FIELDS,
    Field("keep-all", _("Keep all backups"), "check"),
    Field("node", _("Node"), "choice", choices="nodes", layout=ADVANCED),
    Field(
        "exclude",
        _("Excluded guests"),
        "multiple",
        choices="excludable",
        layout=ADVANCED,
        when=("which", "all", "tag", "pool"),
    ),
    MODE,
    COMPRESS,
    Field("bwlimit", _("Bandwidth limit (KiB/s)"), "number", layout=ADVANCED, placeholder=_("unlimited")),
    Field("notes-template", _("Notes template"), value="{{guestname}}", layout=ADVANCED),
    Field(
        "mailto",
        _("Email report to"),
        hint=_("Comma-separated addresses. Requires an SMTP notification target under Alerts."),
        layout=ADVANCED,
    ),
    Field(
        "mailnotification",
        _("Send report"),
        "choice",
        choices=(("", _("Default")), ("always", _("Always")), ("failure", _("On failure only"))),
        layout=ADVANCED,
    ),
    Field("repeat-missed", _("Repeat missed runs"), "check", layout=ADVANCED),
    Field("comment", _("Comment"), layout=ADVANCED),
    Field("enabled", _("Enabled"), "check", layout=ADVANCED),
)
_NAME = Field("id", _("Name"), placeholder=_("auto"))
_STORED_MAILTO = Field("stored-mailto", "", "hidden", layout=ADVANCED)
_SETTINGS = ("all", "prune-backups", *(one.name for one in _FIELDS if one.name not in ("which", "keep-all", *KEEP)))


def _which(job: Values) -> str:
    return next((way for way in ("all", "vmid", "pool", "tag") if job.get(way)), "all" if "exclude" in job else "none")


def _keeps(job: Values) -> dict[str, Any]:
    return keep if isinstance(keep := job.get("prune-backups"), dict) else {}


def _last(runs: list[dict[str, Any]]) -> dict[str, Any]:
    """The run that tells most: one that goes on, else one that failed, else the newest."""

    def state(run: Values) -> str:
        is_good = run["status"] == "OK" or run["status"].startswith("WARNINGS")
        return "running" if not run["end"] else "good" if is_good else "failed"

    run = max(runs, key=lambda one: (state(one) == "running", state(one) == "failed", one["end"]), default=None)
    return {"template": "backups/_last_run.html", "run": run, "state": state(run) if run else ""}


def _when(job: Values) -> dict[str, Any]:
    told = {"schedule": job.get("schedule", ""), "enabled": job["enabled"], "next_s": job.get("next-run")}
    return {"template": "backups/_when.html", **told}


async def _jobs(request: Any) -> list[dict[str, Any]]:
    return [
        job | {
            "named": {"template": "backups/_named.html", "name": job["id"], "comment": job.get("comment", "")},
            "when": _when(job), "last": _last(job["last-runs"]), "target": job.get("storage") or job.get("dumpdir", ""),
            "saves": {
                "template": "backups/_saves.html", "which": _which(job), "count": job["guest-count"],
                "names": job.get(_which(job)), "node": job.get("node"), "store": job.get("cluster-store"),
            },
            "keeps": {
                "template": "backups/_keeps.html", "is_said": bool(_keeps(job)),
                "counts": [(words, count) for name, words in PERIODS.items() if (count := _keeps(job).get(name))],
            },
        }
        for job in await internal_call.ask(request, "GET", ALL)
    ]  # fmt: skip


async def _notes(request: Any, _privs: Privileges) -> list[str]:
    return list((await gateway.call(BackupJobs(request.quire_user.username)))["notes"])


async def _suggestions(request: Any) -> dict[str, Choices]:
    tags = sorted({tag for each in await listed.told(request) for tag in listed.tags_of(each.get("tags", ""))})
    return {"schedules": SCHEDULES, "tags": tuple((tag, tag) for tag in tags)}


async def _choices(request: Any, job: Values) -> dict[str, Choices]:
    """What the job names stays a choice, though the caller may not see it."""
    resources = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources"))

    def with_own(choices: Any, key: str) -> Choices:
        return tuple(({one: one for one in listed.tags_of(job.get(key, ""))} | dict(choices)).items())

    guests = sorted((each["vmid"], each["name"]) for each in resources if "vmid" in each)
    nodes = sorted(each["node"] for each in resources if each["type"] == "node" and "witness" not in each)
    return {
        "guests": with_own(((str(vmid), f"{vmid} {name}") for vmid, name in guests), "vmid"),
        "excludable": with_own(((str(vmid), f"{vmid} {name}") for vmid, name in guests), "exclude"),
        "pools": with_own(((each["pool"],) * 2 for each in resources if each["type"] == "pool"), "pool"),
        "nodes": (("", _("All nodes")), *with_own(zip(nodes, nodes, strict=True), "node")),
        "storages": (*with_own(await storage_choices(request, "backup"), "storage"), AS_THE_NODE),
    }


async def _new(request: Any, _row: Values) -> Values:
    choices, privs = await _choices(request, {}), await Privileges.of(request)
    return {**NEW, **choices, "storage": choices["storages"][0][0], "cluster-store": privs.is_root}


async def _filled(request: Any, job: Values) -> Values:
    unsaid = {name: job.get(name, "") for name in ("mode", "compress", "notes-template")}
    unsaid["compress"] = {"1": "lzo"}.get(unsaid["compress"], unsaid["compress"])
    stored = {_STORED_MAILTO.name: job.get("mailto", "")}
    return {**unsaid, **_keeps(job), **await _choices(request, job), "which": _which(job)} | stored


def _check_recipients(typed: str, stored: str) -> None:
    """The API accepts any text, and a stored entry such as `root` must not block other changes."""
    entries, known = (re.findall(r"[^\s,;]+", each) for each in (typed, stored))
    if not all(each in known or EMAIL.fullmatch(each) for each in entries):
        raise wrong_field("mailto", gettext("must be email addresses separated by commas"))


def _made(typed: dict[str, Any]) -> dict[str, Any]:
    """Only what is said: the rest is left to the storage and the node."""
    which = typed.pop("which")
    _check_recipients(typed.get("mailto", ""), typed.pop(_STORED_MAILTO.name, ""))
    off = {(name, "0") for name in ("cluster-store", "repeat-missed")}
    given = {name: value for name, value in typed.items() if value and (name, value) not in off}
    if which in ("tag", "pool", "vmid") and which not in given:
        raise wrong_field(which, gettext("is required for this selection mode"))
    return with_retention(given) | {"schedule": typed["schedule"]} | ({"all": "1"} if which == "all" else {})


def _changed(typed: dict[str, Any]) -> dict[str, Any]:
    given = _made(typed)
    return given | {"delete": ",".join(name for name in _SETTINGS if name not in given)}


async def _volumes(request: Any, job: Values) -> Values:
    told = await internal_call.ask(request, "GET", f"{ONE}/included_volumes", {"id": job["id"]})
    return {"included": told["children"]}


async def _drill(request: Any) -> list[dict[str, Any]]:
    drill = await internal_call.ask(request, "GET", DRILL_PATH)
    return [drill | {"when": _when(drill)}]


async def _drill_filled(request: Any, _row: Values) -> Values:
    return (await _drill(request))[0]


_FORM = "backups/_job.html"
_job_action = partial(Action, guard=MODIFY_CLUSTER)
JOBS = TableView(
    "jobs",
    _("Jobs"),
    (
        Column("named", _("Name"), "template"),
        Column("when", _("Schedule"), "template"),
        Column("saves", _("Selection"), "template"),
        Column("target", _("Storage")),
        Column("keeps", _("Retention"), "template"),
        Column("last", _("Last run"), "template"),
    ),
    _jobs,
    EmptyState("clock", _("No backup jobs"), _("Add a job to back up guests on a schedule.")),
    actions=(
        _job_action(
            "add",
            _("Add job"),
            ApiCall("POST", ALL, convert=_made),
            (_NAME, *_FIELDS),
            title=_("Add backup job"),
            dialog=Dialog(submit=_("Add"), load=_new, template=_FORM),
            button=Button("plus"),
        ),
    ),
    row_actions=(
        _job_action(
            "run",
            _("Run now"),
            ApiCall("POST", f"{ONE}/run"),
            keys=("id",),
            title=_("Run backup job"),
            dialog=Dialog(load=_volumes, template="backups/_run.html"),
            on_success=ShowResult("backups/_begun.html"),
        ),
        _job_action(
            "edit",
            _("Edit"),
            ApiCall("PUT", ONE, convert=_changed),
            (*_FIELDS, _STORED_MAILTO),
            ("id",),
            title=_("Edit backup job"),
            dialog=Dialog(load=_filled, template=_FORM),
        ),
        _job_action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", ONE),
            keys=("id",),
            title=_("Remove backup job"),
            dangerous=True,
            dialog=Dialog(intro=_("Existing backups are kept.")),
        ),
    ),
    choices=_suggestions,
    notes=Notes(_notes, _("Some settings are ignored:")),
)
DRILL = TableView(
    "drill",
    _("Restore test schedule"),
    (Column("when", _("Schedule"), "template"), Column("window", _("Time limit (minutes)"))),
    _drill,
    template=TILES,
    row_actions=(
        _job_action(
            "edit",
            _("Edit"),
            ApiCall("PUT", DRILL_PATH),
            (
                SCHEDULE,
                Field(
                    "window",
                    _("Time limit (minutes)"),
                    "number",
                    hint=_("Guests that were not tested in time go first in the next run."),
                ),
                _ENABLED,
            ),
            title=_("Edit restore test schedule"),
            dialog=Dialog(
                intro=_("Restores each guest's latest backup to a temporary guest and boots it without a network."),
                submit=_("Save"),
                load=_drill_filled,
                preview="backup-next-runs",
            ),
        ),
    ),
    choices=_suggestions,
)
