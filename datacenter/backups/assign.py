"""The dialog that adds guests without a backup job to an existing job, or to a new one."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import wrong_field
from datacenter.api import internal_call
from datacenter.backups import jobs
from datacenter.backups.fields import KEEP, KEEP_FIELDS, storage_choices, with_retention
from datacenter.machines import inventory
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import Field, Values

NEW_JOB = "+"  # not a valid job ID
NO_JOB = "no-job"
_FOR_NEW_JOB = ("job", NEW_JOB)


def _ids(text: str) -> list[int]:
    return [int(each) for each in re.findall(r"\b[0-9]{1,9}\b", text)]


def accepts(job: Values, node: str) -> bool:
    """Whether a guest on this node can be added by its ID, and is then backed up."""
    return bool(job["enabled"] and "next-run" in job) and (
        job.get("node", node) == node and not job.get("pool") and not job.get("tag")
    )


def selection_with(job: Values, guests: set[int]) -> dict[str, str]:
    """The parameters that extend the job's selection."""
    if job.get("all") or "exclude" in job:
        excluded = ",".join(str(each) for each in _ids(job.get("exclude", "")) if each not in guests)
        return {"all": "1"} | ({"exclude": excluded} if excluded else {"delete": "exclude"})
    return {"vmid": ",".join(map(str, sorted({*_ids(job.get("vmid", "")), *guests})))}


async def _load(request: Any, row: Values) -> Values:
    every = await inventory.configured(request.quire_user.username, row.get("vmid", 0))
    guests = [each for each in every if each.backup_status == NO_JOB or "vmid" in row]
    existing = [
        (job["id"], " · ".join(filter(None, (job.get("comment") or job["id"], job["schedule"], job.get("storage")))))
        for job in await internal_call.ask(request, "GET", jobs.ALL)
        if any(accepts(job, each.node) for each in guests)
    ]
    return {
        **jobs.NEW,
        "candidates": tuple((str(each.vmid), f"{each.vmid} {each.name}") for each in guests),
        "guests": [str(each.vmid) for each in guests if not each.template],
        "targets": (*existing, (NEW_JOB, _("New job"))),
        "storages": await storage_choices(request, "backup"),
    }


async def _assign(request: Any, params: dict[str, Any]) -> None:
    guests = set(_ids(params.get("guests") or params["vmid"]))
    if params["job"] == NEW_JOB:
        settings = with_retention({name: params[name] for name in ("storage", "schedule", *KEEP)})
        defaults = {"mode": "snapshot", "compress": "zstd", "notes-template": "{{guestname}}"}
        await internal_call.ask(request, "POST", jobs.ALL, defaults | settings | selection_with({}, guests))
        return
    job = await internal_call.ask(request, "GET", jobs.ONE, {"id": params["job"]})
    _check(job, guests, {each.vmid: each.node for each in await inventory.configured(request.quire_user.username)})
    change = {"id": job["id"], "digest": job["digest"], **selection_with(job, guests)}
    await internal_call.ask(request, "PUT", jobs.ONE, change)


def _check(job: Values, guests: set[int], nodes: Mapping[int, str]) -> None:
    for vmid in sorted(guests):
        if not accepts(job, nodes.get(vmid, "")):
            reason = gettext(
                "This job would not back up guest {vmid}: it is disabled, or limited to a node, pool or tag."
            )
            raise wrong_field("job", reason.format(vmid=vmid))


ASSIGN = Action(
    "assign",
    _("Add to a job"),
    ApiCall("POST", jobs.ALL),
    (
        Field("job", _("Job"), "choice", _("Jobs that select by pool or tag are not listed."), choices="targets"),
        Field("storage", _("Storage"), "choice", choices="storages", required=True, when=_FOR_NEW_JOB),
        replace(jobs.SCHEDULE, suggestions=jobs.SCHEDULES, when=_FOR_NEW_JOB),
        *(replace(each, when=_FOR_NEW_JOB) for each in KEEP_FIELDS),
    ),
    ("vmid",),
    title=_("Add to a backup job"),
    applies=lambda row: row["standing"] == NO_JOB,
    guard=MODIFY_CLUSTER,
    dialog=Dialog(submit=_("Add"), load=_load),
    run=_assign,
)
ASSIGN_ALL = replace(
    ASSIGN,
    name="assign-all",
    fields=(Field("guests", _("Guests"), "multiple", choices="candidates", required=True), *ASSIGN.fields),
    keys=(),
    applies=lambda scope: True,
    button=Button("plus", visible=lambda rows: any(map(ASSIGN.applies, rows))),
)
