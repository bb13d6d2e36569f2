"""The table of pending updates by node, and the dialogs of a rolling update."""

from __future__ import annotations

import asyncio
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.api.hosts.releases import RELEASE, UPLOAD_RELEASE
from datacenter.api.hosts.updates import REFRESH, ROLLING, UPDATES
from datacenter.cells import status_cell
from datacenter.pages import load_snapshot
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard, ShowResult
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, TableView


def _may_update(privs: Privileges, _row: Values) -> bool:
    return (
        privs.holds("Sys.Modify", "/nodes")
        and privs.holds("Sys.PowerMgmt", "/nodes")
        and privs.holds("VM.Migrate", "/vms")
    )


_PERMISSION = Guard(_may_update, _("Requires Sys.Modify and Sys.PowerMgmt on /nodes, and VM.Migrate on /vms."))
_ROOT_ONLY = Guard(lambda privs, row: privs.is_root, _("Requires root@pam."))


async def _rows(request: Any) -> list[dict[str, Any]]:
    versions = {each.name: each.version for each in (await load_snapshot()).cluster.nodes}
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
            "version": {"template": "updates/_version.html", "version": versions.get(row["node"], ""), **row},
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
    has_updates = row["packages"] or row["release"]
    level, text = ("info", _("Updates available")) if has_updates else ("good", _("Up to date"))
    return status_cell(level, text, row["warning"])


async def _nodes(_request: Any, _values: Values) -> Values:
    nodes = (await load_snapshot()).cluster.nodes
    return {"every": tuple((each.name,) * 2 for each in nodes), "nodes": [each.name for each in nodes]}


async def _refresh_all(request: Any, _values: dict[str, Any]) -> list[dict[str, str]]:
    slots = asyncio.Semaphore(internal_call.NODES_AT_ONCE)

    async def refresh(node: str) -> dict[str, str]:
        try:
            async with slots:
                return {"node": node, "upid": await internal_call.ask(request, "POST", REFRESH, {"node": node})}
        except QuireError as error:
            return {"node": node, "error": error.message}

    return await asyncio.gather(*(refresh(each.name) for each in (await load_snapshot()).cluster.nodes))


def _control(command: str, label: str, intro: str) -> Action:
    return Action(
        command,
        label,
        ApiCall("PUT", ROLLING, fixed={"command": command}),
        dialog=Dialog(intro=intro),
        guard=_PERMISSION,
    )


REFRESH_ALL = Action(
    "refresh",
    _("Refresh"),
    ApiCall("POST", REFRESH),
    title=_("Refresh package lists"),
    dialog=Dialog(intro=_("This installs nothing.")),
    immediate=True,
    button=Button("reboot"),
    run=_refresh_all,
    on_success=ShowResult("updates/_refreshing.html"),
    guard=Guard(lambda privs, row: privs.holds_within("Sys.Modify", "/nodes"), _("Requires Sys.Modify on a node.")),
)
START = Action(
    "start",
    _("Update cluster"),
    ApiCall("POST", ROLLING),
    (
        Field(
            "reboot",
            _("Reboot"),
            "choice",
            choices=(("needed", _("If required")), ("always", _("Always")), ("never", _("Never"))),
        ),
        Field("start", _("Start time"), "datetime", hint=_("Leave empty to start now.")),
        Field("restart", _("Also migrate running containers (restarts them)"), "check"),
        Field("shutdown", _("Shut down guests that cannot migrate during a reboot"), "check"),
        Field("nodes", _("Nodes"), "multiple", choices="every", required=True, layout=ADVANCED),
    ),
    dialog=Dialog(
        intro=_("One node at a time: migrate its guests away, install updates, reboot, and migrate the guests back."),
        load=_nodes,
        preview="update-plan",
    ),
    button=Button("download"),
    guard=_PERMISSION,
)
PAUSE = _control("pause", _("Pause update"), _("The current step finishes first."))
RESUME = _control("resume", _("Resume update"), _("The update continues with the step at which it stopped."))
CANCEL = _control("cancel", _("Cancel update"), _("A node that is in maintenance mode stays in it until you exit it."))
UPLOAD = Action(
    "upload",
    _("Upload release"),
    ApiCall("POST", UPLOAD_RELEASE),
    dialog=Dialog(template="updates/_upload.html"),
    button=Button("upload"),
    guard=_ROOT_ONLY,
)
DELETE = Action(
    "delete-release",
    _("Delete release"),
    ApiCall("DELETE", RELEASE),
    dialog=Dialog(intro=_("Deletes the uploaded release from all nodes. Installed packages are not affected.")),
    button=Button("trash", visible=lambda rows: any(row["version"]["release"] for row in rows)),
    dangerous=True,
    guard=_ROOT_ONLY,
)
ACTIONS = {each.name: each for each in (REFRESH_ALL, START, PAUSE, RESUME, CANCEL, UPLOAD, DELETE)}
NODES = TableView(
    "nodes",
    _("Nodes"),
    (
        Column("node", _("Node"), "name"),
        Column("status", _("Status"), "template"),
        Column("packages", _("Packages"), "template"),
        Column("reboot", _("Reboot"), "label"),
        Column("version", _("Quire version"), "template"),
    ),
    _rows,
    actions=(DELETE,),
)
