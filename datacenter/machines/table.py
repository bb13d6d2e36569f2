"""The table of guests on the Guests page and on a node's page. The browser draws its rows: static/guests/table.js."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api.permission import AUDIT
from datacenter.machines import inventory
from datacenter.machines.bulk import BULK_ACTIONS
from datacenter.machines.feed import Feed
from datacenter.machines.inventory import STATUS_LABELS
from datacenter.machines.listed import TYPE_LABELS
from datacenter.sheets.privileges import Privileges

HOSTS_PERMISSION = AUDIT  # for the warnings about nodes that cannot run guests
PLACEHOLDERS_MAX = 30  # empty rows that reserve the space until the script has drawn the table
BULK_BUTTONS = 4  # the other bulk actions are in a menu


@dataclass(frozen=True, slots=True)
class Column:
    """`width` is the minimum in rem. Default columns have a `priority`; the highest number is hidden first."""

    key: str
    label: str
    width: float
    priority: int = 0


COLUMNS = (
    Column("id", _("ID"), 3.25, 2),
    Column("type", _("Type"), 5.5),
    Column("status", _("Status"), 7.25, 1),
    Column("node", _("Node"), 4.25, 3),
    Column("cpu", _("CPU"), 5.5, 4),
    Column("memory", _("Memory"), 5.5, 5),
    Column("ip", _("IP address"), 6.25, 6),
    Column("uptime", _("Uptime"), 5),
    Column("ha", _("HA"), 2.5, 8),
    Column("backup", _("Last backup"), 6.75, 7),
    Column("tags", _("Tags"), 6, 9),
    Column("pool", _("Pool"), 6),
    Column("cpus", _("vCPUs"), 4.5),
    Column("maxmem", _("Memory size"), 7),
    Column("maxdisk", _("Boot disk size"), 7.5),
)
# The choices of node, pool and tag come from the guests.
FILTERS = (
    ("status", _("Status"), (*STATUS_LABELS.items(), ("locked", _("Locked")))),
    ("type", _("Type"), tuple(TYPE_LABELS.items())),
    ("node", _("Node"), ()),
    ("pool", _("Pool"), ()),
    ("tag", _("Tag"), ()),
    ("ha", _("HA"), (("yes", _("Enabled")), ("no", _("Disabled")))),
    ("backup", _("Backup"), (("never", _("Never")), ("failed", _("Failed")), ("no-job", _("No backup job")))),
)
GROUPS = (("", _("None")), ("node", _("Node")), ("status", _("Status")), ("type", _("Type")), ("pool", _("Pool")))
LABELS = {
    "locked": _("Locked"),
    "never": _("Never"),
    "none": _("None"),
    "ha": _("HA enabled"),
    "ha-off": _("HA disabled"),
    "ha-error": _("HA needs attention"),
    "backup-proven": _("Verified"),
    "backup-failed": _("Last backup failed"),
    "backup-drill-failed": _("Restore test failed"),
    "backup-excused": _("Excluded"),
    "select": _("Select {name}"),
    "actions": _("Actions for {name}"),
    "count": _("{shown} of {total}"),
    "selected": _("{count} selected"),
    "remove-filter": _("Remove filter {name}"),
    **STATUS_LABELS,
    **TYPE_LABELS,
}


async def context(request: Any, node: str = "") -> dict[str, Any]:
    """`guest_table` for machines/_table.html; with `node` it shows only that node's guests."""
    guests = await inventory.guests(request.quire_user.username, node)
    privs = await Privileges.of(request)
    rows: list[dict[str, Any]] = [{"vmid": each.vmid} for each in guests] or [{"vmid": ""}]
    bulk = [
        {"action": each.action, "statuses": [name for name in STATUS_LABELS if each.action.applies(_sample(name))]}
        for each in BULK_ACTIONS.values()
        if any(each.action.guard.allows(privs, row) for row in rows)
    ]
    return {
        "node": node,
        "placeholders": guests[:PLACEHOLDERS_MAX],
        "feed": Feed(pushed=False).fragments(guests),
        "columns": [each for each in COLUMNS if not (node and each.key == "node")],
        "filters": [each for each in FILTERS if not (node and each[0] == "node")],
        "groups": [each for each in GROUPS if not (node and each[0] == "node")],
        "labels": {key: gettext(label) for key, label in LABELS.items()},
        "bulk_buttons": bulk[:BULK_BUTTONS],
        "bulk_menu": bulk[BULK_BUTTONS:],
        "may_create": privs.holds_within("VM.Allocate"),
    }


def _sample(status: str) -> dict[str, Any]:
    return {"status": status, "adopted": False}
