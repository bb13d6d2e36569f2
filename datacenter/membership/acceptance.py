"""The acceptance test's page, the dialog that starts it, and the download of its report."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.http import content_disposition_header
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.control.acceptance_requests import CHECK_TITLES
from cluster.errors import NotFound
from datacenter.api.internal_call import ask
from datacenter.api.permission import AUDIT
from datacenter.pages import load_snapshot, needs, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.actions import Action, ApiCall, Dialog, Redirect
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges

PATH = "/cluster/acceptance-test"
OUTCOMES = {
    "running": ("running", _("Running")),
    "passed": ("good", _("Passed")),
    "failed": ("bad", _("Failed")),
    "stopped": ("unknown", _("Stopped")),
    "interrupted": ("warning", _("Interrupted")),
    "ok": ("good", _("OK")),
    "skipped": ("info", _("Skipped")),
    "warning": ("warning", _("Warning")),
    "error": ("bad", _("Failed")),
}
START = Action(
    "start",
    _("Start test"),
    ApiCall("POST", PATH),
    (
        Field(
            "reset",
            _("Reset by watchdog"),
            "choice",
            hint=_("The node must be empty. It is reset without a shutdown, to time a failover."),
            optional=True,
            choices="resettable",
        ),
        Field("nodes", _("Nodes"), "multiple", _("Select none to test all."), choices="all_nodes", layout=ADVANCED),
        Field(
            "storages",
            _("Storages"),
            "multiple",
            _("Select none to test all."),
            choices="all_storages",
            layout=ADVANCED,
        ),
    ),
    title=_("Acceptance test"),
    dialog=Dialog(intro=_("The test creates small temporary VMs, one at a time, and deletes them again.")),
    on_success=Redirect("/datacenter/cluster/acceptance-test"),
)


@require_GET
@page
@needs(AUDIT)
async def results(request: Any) -> HttpResponse:
    run = await ask(request, "GET", PATH, {})
    context: dict[str, Any] = {"may_start": (await Privileges.of(request)).holds("Sys.Modify")}
    if run:
        rows = [_shown(each) | {"title": CHECK_TITLES[each["check"]]} for each in run["results"]]
        problems = [each for status in ("error", "warning") for each in rows if each["status"] == status]
        others = [each for each in rows if each["status"] in ("ok", "skipped")]
        context |= {"run": _shown(run), "problems": problems, "others": others}
    return await show(request, "membership/acceptance.html", await load_snapshot(), **context)


@require_http_methods(["GET", "POST"])
@page
@needs(AUDIT)
async def start(request: Any) -> HttpResponse:
    nodes = (await load_snapshot()).cluster.guest_nodes
    storages = await ask(request, "GET", "/storage", {})
    usable = (each for each in storages if {"images", "backup"} & {*each["content"].split(",")})
    choices = {
        "all_nodes": tuple((each.name, each.name) for each in nodes),
        "all_storages": tuple((each["storage"], each["storage"]) for each in usable if not each.get("disable")),
        "resettable": (("", _("No node")), *((each.name, each.name) for each in nodes if not each.local)),
    }
    return await views.standalone(request, START, values=choices)


@require_GET
@page
@needs(AUDIT)
async def report(request: Any) -> HttpResponse:
    if not (run := await ask(request, "GET", PATH, {})):
        raise NotFound(gettext("No acceptance test yet"))
    headers = {"Content-Disposition": content_disposition_header(True, "quire-acceptance-test.txt")}
    return HttpResponse(run["report"], content_type="text/plain; charset=utf-8", headers=headers)


def _shown(row: Values) -> dict[str, Any]:
    level, label = OUTCOMES[row["status"]]
    return {**row, "level": level, "label": label}
