"""The table of pending updates by node, and the dialogs of a rolling update."""

from __future__ import annotations

import asyncio
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.api.updates import REFRESH, ROLLING, UPDATES
from datacenter.cells import status_cell
from datacenter.pages import load_picture
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Column, Field, Sheet, Values


def _may_update(own: Own, _row: Values) -> bool:
    return (
        own.holds("Sys.Modify", "/nodes") and own.holds("Sys.PowerMgmt", "/nodes") and own.holds("VM.Migrate", "/vms")
    )


_PERMISSION: dict[str, Any] = {
    "may": _may_update,
    "why": _("Requires Sys.Modify and Sys.PowerMgmt on /nodes, and VM.Migrate on /vms."),
}


async def _rows(request: Any) -> list[dict[str, Any]]:
    versions = {each.name: each.version for each in (await load_picture()).cluster.nodes}
    return [
        {
            "node": row["node"],
            "status": _status(row),
            "packages": {"template": "updates/_packages.html", **row},
            "reboot": _("Required now")
            if row["reboot_required"]
            else _("After the update")
            if row["reboot_expected"]
            else "",
            "version": versions.get(row["node"], ""),
        }
        for row in await internal_call.ask(request, "GET", UPDATES)
    ]


def _status(row: Values) -> dict[str, Any]:
    if row["error"]:
        return status_cell("unknown", _("Unknown"), row["error"])
    if row["security"] or row["reboot_required"]:
        return status_cell(
            "warning", _("Security updates") if row["security"] else _("Reboot required"), row["warning"]
        )
    level, text = ("info", _("Updates available")) if row["packages"] else ("good", _("Up to date"))
    return status_cell(level, text, row["warning"])


async def _nodes(_request: Any, _values: Values) -> Values:
    nodes = (await load_picture()).cluster.nodes
    return {"every": tuple((each.name,) * 2 for each in nodes), "nodes": [each.name for each in nodes]}


async def _refresh_all(request: Any, _values: dict[str, Any]) -> list[dict[str, str]]:
    slots = asyncio.Semaphore(internal_call.NODES_AT_ONCE)

    async def refresh(node: str) -> dict[str, str]:
        try:
            async with slots:
                return {"node": node, "upid": await internal_call.ask(request, "POST", REFRESH, {"node": node})}
        except QuireError as error:
            return {"node": node, "error": error.message}

    return await asyncio.gather(*(refresh(each.name) for each in (await load_picture()).cluster.nodes))


def _control(command: str, label: str, lead: str) -> Act:
    return Act(command, label, label, "PUT", ROLLING, lead=lead, fixed={"command": command}, **_PERMISSION)


REFRESH_ALL = Act(
    "refresh",
    _("Refresh"),
    _("Refresh package lists"),
    "POST",
    REFRESH,
    lead=_("This installs nothing."),
    icon="reboot",
    run=_refresh_all,
    shows=lambda rows: "updates/_refreshing.html",
    may=lambda own, row: own.somewhere("Sys.Modify", "/nodes"),
    why=_("Requires Sys.Modify on a node."),
)
START = Act(
    "start",
    _("Update cluster"),
    _("Update cluster"),
    "POST",
    ROLLING,
    (
        Field(
            "reboot",
            _("Reboot"),
            "choice",
            choices=(("needed", _("If required")), ("always", _("Always")), ("never", _("Never"))),
        ),
        Field("start", _("Start time (UTC)"), "moment", hint=_("Leave empty to start now.")),
        Field("restart", _("Also migrate running containers (restarts them)"), "check"),
        Field("shutdown", _("Shut down guests that cannot migrate during a reboot"), "check"),
        Field("nodes", _("Nodes"), "several", choices="every", required=True, advanced=True),
    ),
    lead=_("One node at a time: migrate its guests away, install updates, reboot, and migrate the guests back."),
    icon="download",
    plan="update-plan",
    fill=_nodes,
    **_PERMISSION,
)
PAUSE = _control("pause", _("Pause update"), _("The current step finishes first."))
RESUME = _control("resume", _("Resume update"), _("The update continues with the step at which it stopped."))
CANCEL = _control("cancel", _("Cancel update"), _("A node that is in maintenance mode stays in it until you exit it."))
ACTIONS = {each.name: each for each in (REFRESH_ALL, START, PAUSE, RESUME, CANCEL)}
NODES = Sheet(
    "nodes",
    _("Nodes"),
    "node",
    (
        Column("node", _("Node"), "name"),
        Column("status", _("Status"), "drawn"),
        Column("packages", _("Packages"), "drawn"),
        Column("reboot", _("Reboot"), "words"),
        Column("version", _("Quire version")),
    ),
    _rows,
    ("", ""),
)
