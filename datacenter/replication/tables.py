"""The jobs that copy guests to other nodes, with the age of each copy: of the cluster, and of one guest."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence, PreviewChange
from cluster.events.task_text import guest_label
from cluster.message import Message
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.api.backup.replication import JOB, JOB_AT_NODE, JOBS, STATUS
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import ADVANCED, Choices, Field, Values
from datacenter.sheets.page import TablePage
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, TableView

USUAL = "*/15"
SCHEDULES = ("*/5", USUAL, "*/30", "hourly", "*/2:00", "mon..fri 7..18:00/15", "22:30")


async def _rows(request: Any) -> list[dict[str, Any]]:
    vmid, jobs = request.resolver_match.kwargs.get("vmid"), await internal_call.ask(request, "GET", STATUS)
    online = {each["node"] for each in await _resources(request, "node") if each.get("status") == "online"}
    return [_row(job, job.get("node") in online) for job in jobs if vmid is None or job["guest"] == int(vmid)]


def _row(job: Values, is_online: bool) -> dict[str, Any]:
    running_s = job.get("running", 0) if is_online else 0
    state = {
        "template": "replication/_state.html", "running_s": running_s, "error": job.get("error", ""),
        "failures": job["fail_count"], "is_off": bool(job.get("disable")), "node": job.get("node", ""),
        "is_online": is_online, "sent": job["sent"], "duration_s": job["duration"], "has_run": bool(job["last_try"]),
    }  # fmt: skip
    next_s = job.get("next_sync", 0) if is_online and not running_s else 0
    return {
        "id": job["id"], "guest": job["guest"], "node": job.get("node", ""), "target": job["target"],
        "schedule": job.get("schedule", USUAL), "rate": job.get("rate", ""), "comment": job.get("comment", ""),
        "disable": job.get("disable", 0), "skip_verify": job.get("skip_verify", 0),
        "is_online": is_online, "state": state,
        "label": f"{job['guest']} {job.get('name', '')} → {job['target']}",
        "who": {"template": "replication/_guest.html", **{key: job.get(key, "") for key in ("guest", "name", "node")}},
        "copy": {
            "template": "replication/_age.html", "time_s": job["last_sync"], "lacks": job.get("lacks", ""),
            "is_behind": bool(job["fail_count"] or job.get("disable") or job.get("lacks") or not is_online),
        },
        "next": {"template": "replication/_next.html", "at_s": next_s, "is_due": 0 < next_s <= time.time() + 1},
    }  # fmt: skip


async def _resources(request: Any, type_: str) -> Any:
    return await internal_call.ask(request, "GET", "/cluster/resources", {"type": type_})


async def _to_add(request: Any, about: Values) -> Values:
    """A guest is chosen by the id that its next job gets."""
    jobs, privs = await internal_call.ask(request, "GET", STATUS), await Privileges.of(request)
    taken = {job["id"] for job in jobs}
    guests = [each for each in await _resources(request, "vm") if privs.holds("VM.Replicate", f"/vms/{each['vmid']}")]
    ids = {
        each["vmid"]: next(name for n in itertools.count() if (name := f"{each['vmid']}-{n}") not in taken)
        for each in guests
    }
    vmid = int(about.get("vmid") or 0)
    used = {about.get("node"), *(job["target"] for job in jobs if job["guest"] == vmid)}
    nodes = sorted({each["node"] for each in await _resources(request, "node") if "witness" not in each} - used)
    if not vmid and guests and nodes and nodes[0] == guests[0]["node"]:
        nodes.append(nodes.pop(0))  # the dialog opens with a choice that works
    named = ((ids[each["vmid"]], f"{each['vmid']} {each.get('name', '')} ({each['node']})") for each in guests)
    return {"id": ids.get(vmid, ""), "guests": tuple(named), "nodes": _plain(nodes), "label": ""}


async def _log(request: Any, row: Values) -> Values:
    lines = await internal_call.ask(request, "GET", LOG.call.path, {"node": row["node"], "id": row["id"], "limit": 0})
    return {"lines": [line["t"] for line in lines]}


async def _check_removal(request: Any, values: dict[str, Any]) -> list[Consequence]:
    """HA does not use a replica without a job, even if its data is kept."""
    job = await internal_call.ask(request, "GET", JOB, {"id": values["id"]})
    return await gateway.call(PreviewChange(job["guest"], {}, request.quire_user.username, job["target"]))


async def _check_edit(request: Any, values: dict[str, Any]) -> list[Consequence]:
    """HA still uses the replica of a disabled job, however old it is."""
    jobs = await internal_call.ask(request, "GET", STATUS) if values["disable"] == "1" else []
    job = next((each for each in jobs if each["id"] == values["id"]), None)
    if job is None:
        return []
    if job["last_sync"] and not job.get("lacks"):
        text = Message(
            "The replica is no longer updated. A failover to {node} loses all changes since the last sync.",
            node=job["target"],
        )
    else:
        text = Message("The guest cannot fail over to {node}, which has no complete replica.", node=job["target"])
    return [{"level": "warning", "subject": guest_label(job["guest"], job.get("name", "")), "text": text}]


async def _choices(_request: Any) -> dict[str, Choices]:
    return {"schedules": _plain(SCHEDULES)}


def _plain(values: Iterable[str]) -> Choices:
    return tuple((each, each) for each in values)


def _emptied(typed: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in typed.items() if key != "rate" or value} | (
        {} if typed["rate"] else {"delete": "rate"}
    )


def _may(privs: Privileges, row: Values) -> bool:
    vmid = row.get("guest") or row.get("vmid")
    return privs.holds("VM.Replicate", f"/vms/{vmid}") if vmid else privs.holds_within("VM.Replicate", "/vms")


GUARD = Guard(_may, _("Requires VM.Replicate on the guest."))
_SCHEDULE = Field(
    "schedule", _("Schedule"), value=USUAL, suggestions="schedules",
    hint=_("*/15 means every 15 minutes. A failover loses the changes since the last sync."),
)  # fmt: skip
_RATE = Field("rate", _("Rate limit (MB/s)"), placeholder=_("unlimited"), layout=ADVANCED)
_COMMENT = Field("comment", _("Comment"), layout=ADVANCED)
_SKIP_VERIFY = Field(
    "skip_verify",
    _("Migrate without verifying the replica"),
    "check",
    hint=_("Faster for large disks, but undetected damage in the replica becomes part of the guest's disk."),
    layout=ADVANCED,
)
_NEW = (
    Field("target", _("Target node"), "choice", choices="nodes"),
    _SCHEDULE,
    replace(_RATE, optional=True),
    _COMMENT,
    _SKIP_VERIFY,
)
ADD = Action(
    "add",
    _("Add job"),
    ApiCall("POST", JOBS, fixed={"type": "local"}),
    (Field("id", _("Guest"), "choice", choices="guests"), *_NEW),
    title=_("Add replication job"),
    guard=GUARD,
    dialog=Dialog(
        intro=_("Replicates the guest's local disks incrementally. On ZFS, this includes its snapshots."),
        submit=_("Add"),
        load=_to_add,
    ),
    button=Button("plus"),
)
LOG = Action(
    "log", _("Log"), ApiCall("GET", f"{JOB_AT_NODE}/log"), title=_("Replication log"), keys=("id",),
    dialog=Dialog(load=_log, template="replication/_log.html"), applies=lambda row: row["is_online"],
)  # fmt: skip
_OF_ROW = (
    Action(
        "now", _("Sync now"), ApiCall("POST", f"{JOB_AT_NODE}/schedule_now"), keys=("id", "node"),
        guard=GUARD,
        applies=lambda row: row["is_online"], immediate=True, done=_("Sync requested"),
    ),
    LOG,
    Action(
        "edit", _("Edit"), ApiCall("PUT", JOB, convert=_emptied),
        (_SCHEDULE,
         *(replace(each, layout=replace(each.layout, advanced=False)) for each in (_RATE, _COMMENT, _SKIP_VERIFY)),
         Field("disable", _("Disabled"), "check")),
        ("id",), title=_("Edit replication job"), guard=GUARD, check=_check_edit,
    ),
    Action(
        "remove", _("Remove"), ApiCall("DELETE", JOB),
        (Field("keep", _("Keep the replica on the target node"), "check"),), ("id",), title=_("Remove replication job"),
        dangerous=True, guard=GUARD, check=_check_removal,
        dialog=Dialog(intro=_("The replica is deleted unless you keep it. The guest's own disks are not changed.")),
    ),
)  # fmt: skip
_COLUMNS = (
    Column("target", _("Target node"), "name"), Column("copy", _("Replica age"), "template"),
    Column("state", _("Status"), "template"), Column("next", _("Next sync"), "template"),
    Column("schedule", _("Schedule"), "name"),
)  # fmt: skip
_EMPTY = _("Replicate a guest's local disks to another node so that it can fail over without shared storage.")

OF_CLUSTER = TableView(
    "copies", _("Replication"),
    (Column("who", _("Guest"), "template"), *_COLUMNS, Column("comment", _("Comment"))),
    _rows, EmptyState("copy", _("No replication jobs"), _EMPTY), actions=(ADD,), row_actions=_OF_ROW, choices=_choices,
)  # fmt: skip
OF_GUEST = replace(
    OF_CLUSTER, columns=_COLUMNS,
    actions=(replace(ADD, fields=(*_NEW, Field("id", "", "hidden"))),),
)  # fmt: skip
PAGE = TablePage("replication", _("Replication"), (OF_CLUSTER,))
