"""A node's Updates page: its pending packages and its versions."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.updates import REFRESH, UPGRADE
from datacenter.nodes import tables
from datacenter.pages import load_picture
from datacenter.sheets.sheet import Act, Column, Sheet


async def _packages(request: Any) -> list[dict[str, Any]]:
    rows = sorted(await tables.read(request, "apt/update") or (), key=lambda row: "Security" not in row)
    return [{**row, "package": {"template": "nodes/_package.html", **row}} for row in rows]


async def _versions(request: Any) -> list[dict[str, Any]]:
    """The API's `pveversion` is only the Proxmox VE release that Quire is compatible with."""
    node, status = (await load_picture()).cluster.node(tables.node_of(request)), await tables.read(request, "status")
    return [{"quire": node.version, "kernel": status["kversion"]}] if node and status else []


PACKAGES = Sheet(
    "updates",
    _("Updates"),
    "download",
    (
        Column("package", _("Package"), "drawn"),
        Column("OldVersion", _("Installed version"), "name"),
        Column("Version", _("New version"), "name"),
        Column("Origin", _("Origin"), "name"),
    ),
    _packages,
    (_("No updates listed"), _("Refresh the package lists to check for new ones.")),
    acts=(
        Act(
            "refresh",
            _("Refresh"),
            _("Refresh package lists"),
            "POST",
            REFRESH,
            lead=_("This installs nothing."),
            icon="reboot",
            may=tables.holds("Sys.Modify"),
            why=_("Requires Sys.Modify on this node."),
            opens_task=True,
        ),
        Act(
            "install",
            _("Install updates"),
            _("Install updates"),
            "POST",
            UPGRADE,
            lead=_(
                "Guests stay on the node, and it is not rebooted. Services may restart, which interrupts quorum in a "
                "two-node cluster."
            ),
            icon="download",
            may=tables.holds("Sys.Modify", "Sys.PowerMgmt"),
            why=_("Requires Sys.Modify and Sys.PowerMgmt on this node."),
            opens_task=True,
        ),
    ),
    notes=tables.notes,
)
VERSIONS = Sheet(
    "versions",
    _("Versions"),
    "node",
    (Column("quire", _("Quire version"), "name"), Column("kernel", _("Kernel version"), "name")),
    _versions,
    ("", ""),
)
