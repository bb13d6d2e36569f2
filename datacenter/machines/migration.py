"""The dialog that migrates a guest to another node, and the forecast in it."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster import codec
from cluster.errors import InvalidInput, QuireError
from datacenter.api import internal_call
from datacenter.machines import listed
from datacenter.machines.dialogs import action, on_guest
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets.actions import ApiCall, Button, Dialog
from datacenter.sheets.fields import ADVANCED, Choices, Field, Values

CONTENT = {"qemu": "images", "lxc": "rootdir"}


async def nodes(request: Any) -> list[dict[str, Any]]:
    """The API's rows: online nodes first, those with the most free memory first."""
    rows = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "node"}))
    rows = [row for row in rows if "witness" not in row]
    return sorted(rows, key=lambda row: (row["status"] != "online", (row.get("mem") or 0) - (row.get("maxmem") or 0)))


async def storage_choices(request: Any, row: Values, node: str = "") -> Choices:
    """The storages that can hold this guest's disks, on `node` or on any node."""
    rows = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"}))
    content = CONTENT[row.get("type", "qemu")]
    usable = (each for each in rows if node in ("", each["node"]) and content in each.get("content", "").split(","))
    return (("", _("Same as source")), *((name, name) for name in sorted({each["storage"] for each in usable})))


async def targets(request: Any, row: Values) -> Values:
    """The nodes other than `row`'s own. The one with the most free memory is preselected."""
    others = {each["node"]: each["status"] for each in await nodes(request) if each["node"] != row["node"]}
    offline = gettext("{node} (offline)")
    return {
        "targets": tuple(
            (name, offline.format(node=name) if others[name] == "offline" else name) for name in sorted(others)
        ),
        "target": request.GET.get("target") or row.get("target") or next(iter(others), ""),
    }


async def _defaults(request: Any, row: Values) -> Values:
    return {**await targets(request, row), "storages": await storage_choices(request, row)}


def with_target(values: dict[str, Any]) -> dict[str, Any]:
    if not values["target"]:
        raise InvalidInput("no target", fields={"target": gettext("There is no other node to migrate to.")})
    return values


TARGET = Field("target", _("Target node"), "choice", choices="targets")
MIGRATE = action(
    "migrate",
    _("Migrate"),
    ApiCall("POST", "/migrate", fixed={"online": "1"}, convert=with_target),
    (
        TARGET,
        Field(
            "targetstorage",
            _("Target storage"),
            "choice",
            choices="storages",
            hint=_("Applies to local disks only."),
            optional=True,
            layout=ADVANCED,
        ),
        Field("bwlimit", _("Bandwidth limit (KiB/s)"), "number", optional=True, layout=ADVANCED),
    ),
    button=Button("migrate"),
    dialog=Dialog(load=_defaults, preview="migration-plan"),
    guard=on_guest("VM.Migrate", _("Requires VM.Migrate on this guest.")),
    applies=lambda row: row["status"] in ("running", "paused", "stopped", "template"),
)


@require_GET
@page
async def plan(request: Any) -> HttpResponse:
    params = {name: text for name in ("target", "targetstorage") if (text := request.GET.get(name, "").strip())}
    vmid = request.GET.get("vmid", "")[:10]
    try:
        _row, guest = await listed.machine(request, int(vmid) if vmid.isdecimal() else 0)
        params |= {"node": guest.node, "vmid": guest.vmid}
        result = await internal_call.ask(request, "GET", MIGRATE.call.path.replace("qemu", guest.type), params)
    except QuireError as error:
        return fragment(request, "machines/_no_plan.html", error=error)
    found = result["plan"]
    target = next((each for each in found["nodes"] if each["node"] == found["target"]), None)
    context = {"result": result, "plan": found, "target": target, "restarts": guest.type == "lxc"}
    return fragment(request, "machines/_migration_plan.html", **context)
