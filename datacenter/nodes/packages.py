"""A node's Updates page: its pending packages and its versions."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.hosts.updates import REFRESH, UPGRADE
from datacenter.nodes import tables
from datacenter.pages import load_snapshot
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard, OpenTask
from datacenter.sheets.tables import TILES, Column, EmptyState, Notes, TableView


async def _packages(request: Any) -> list[dict[str, Any]]:
    rows = sorted(await tables.read(request, "apt/update") or (), key=lambda row: "Security" not in row)
    return [{**row, "package": {"template": "nodes/_package.html", **row}} for row in rows]


async def _versions(request: Any) -> list[dict[str, Any]]:
    """The API's `pveversion` is only the Proxmox VE release that Quire is compatible with."""
    node, status = (await load_snapshot()).cluster.node(tables.node_of(request)), await tables.read(request, "status")
    return [{"quire": node.version, "kernel": status["kversion"]}] if node and status else []


PACKAGES = TableView(
    "updates",
    _("Updates"),
    (
        Column("package", _("Package"), "template"),
        Column("OldVersion", _("Installed version"), "name"),
        Column("Version", _("New version"), "name"),
        Column("Origin", _("Origin"), "name"),
    ),
    _packages,
    EmptyState("download", _("No updates listed"), _("Refresh the package lists to check for new ones.")),
    actions=(
        Action(
            "refresh",
            _("Refresh"),
            ApiCall("POST", REFRESH),
            title=_("Refresh package lists"),
            dialog=Dialog(intro=_("This installs nothing.")),
            immediate=True,
            button=Button("reboot"),
            guard=tables.MODIFY_NODE,
            on_success=OpenTask(),
        ),
        Action(
            "install",
            _("Install updates"),
            ApiCall("POST", UPGRADE),
            dialog=Dialog(
                intro=_(
                    "Guests stay on the node, and it is not rebooted. Services may restart, which interrupts quorum "
                    "in a two-node cluster."
                )
            ),
            button=Button("download"),
            guard=Guard(
                tables.holds("Sys.Modify", "Sys.PowerMgmt"), _("Requires Sys.Modify and Sys.PowerMgmt on this node.")
            ),
            on_success=OpenTask(),
        ),
    ),
    notes=Notes(tables.notes),
)
VERSIONS = TableView(
    "versions",
    _("Versions"),
    (Column("quire", _("Quire version"), "name"), Column("kernel", _("Kernel version"), "name")),
    _versions,
    template=TILES,
)
