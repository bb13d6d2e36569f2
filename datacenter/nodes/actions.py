"""A node's actions: maintenance mode, bulk actions and memory balancing, with their dialogs and menu entries."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound, QuireError
from cluster.model import ClusterState, NodeState
from datacenter.api import internal_call
from datacenter.api.guests.migration import MAINTENANCE, PLACEMENT
from datacenter.api.permission import perm
from datacenter.machines import bulk_migration
from datacenter.nodes.power import REBOOT, SHUT_DOWN, WAKE, ceph_warning, for_node
from datacenter.pages import fragment, load_snapshot, needs
from datacenter.session.page import page
from datacenter.sheets import forms, views
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.tasks.views import task_window

NODE_AUDIT = perm("/nodes/{name}", "Sys.Audit")
WORKERS = Field(
    "max-workers", _("Parallel migrations"), "number", optional=True, placeholder=_("auto"), layout=ADVANCED
)
TIMEOUT = Field("minutes", _("Timeout (minutes)"), "number", value=60, optional=True, layout=ADVANCED)


def _on_any_guest(privilege: str, reason: str) -> Guard:
    return Guard(lambda privs, row: any(privs.holds_within(privilege, path) for path in ("/vms", "/pool")), reason)


async def _targets(_request: Any, values: Values) -> Values:
    nodes = (await load_snapshot()).cluster.guest_nodes
    names = sorted(node.name for node in nodes if node.online and not node.maintenance and node.name != values["node"])
    return {"targets": tuple((name, name) for name in names)}


async def _balancing(request: Any, values: Values) -> Values:
    return {"automatic": (await internal_call.ask(request, "GET", PLACEMENT, {"node": values["node"]}))["automatic"]}


DRAIN_GUARD = Guard(
    lambda privs, row: privs.holds("Sys.Modify", "/nodes") and privs.holds("VM.Migrate", "/vms"),
    _("Requires Sys.Modify on /nodes and VM.Migrate on /vms."),
)
ENTER_MAINTENANCE = Action(
    "enter-maintenance",
    _("Enter maintenance mode"),
    ApiCall("POST", MAINTENANCE),
    (
        Field("stopped", _("Also migrate stopped guests and templates"), "check"),
        Field("restart", _("Also migrate running containers (restarts them)"), "check"),
        WORKERS,
        TIMEOUT,
    ),
    dialog=Dialog(
        intro=_("Running VMs are live-migrated to other nodes, and the node accepts no migrations."),
        preview="maintenance-plan",
    ),
    button=Button("wrench"),
    guard=DRAIN_GUARD,
)
# The same request again, for the guests that are still on a node in maintenance mode.
DRAIN = replace(
    ENTER_MAINTENANCE,
    name="drain",
    label=_("Migrate remaining guests"),
    title=_("Migrate remaining guests"),
    dialog=replace(ENTER_MAINTENANCE.dialog, intro="", submit=_("Migrate")),
    button=Button("migrate"),
)
EXIT_MAINTENANCE = Action(
    "exit-maintenance",
    _("Exit maintenance mode"),
    ApiCall("DELETE", MAINTENANCE),
    (Field("bring-back", _("Migrate the guests back"), "check", value=True), WORKERS, TIMEOUT),
    button=Button("wrench"),
    guard=ENTER_MAINTENANCE.guard,
)
BULK_START = Action(
    "bulk-start",
    _("Bulk start"),
    ApiCall("POST", "/nodes/{node}/startall"),
    (Field("force", _("Include guests without “Start at boot”"), "check", value=True),),
    dialog=Dialog(
        intro=_("Starts the node's guests in their startup order. HA guests are skipped."), submit=_("Start")
    ),
    button=Button("play"),
    guard=_on_any_guest("VM.PowerMgmt", _("Requires VM.PowerMgmt.")),
)
BULK_SHUTDOWN = Action(
    "bulk-shutdown",
    _("Bulk shutdown"),
    ApiCall("POST", "/nodes/{node}/stopall"),
    (
        Field("timeout", _("Timeout (seconds)"), "number", value=180, optional=True),
        Field("force-stop", _("Force stop after the timeout"), "check", value=True),
    ),
    dialog=Dialog(
        intro=_("Shuts down the node's guests in reverse startup order. HA guests keep running."), submit=_("Shut down")
    ),
    button=Button("power"),
    dangerous=True,
    guard=BULK_START.guard,
)
BULK_MIGRATE = Action(
    "bulk-migrate",
    _("Bulk migrate"),
    ApiCall("POST", bulk_migration.PATH),
    (Field("target", _("Target node"), "choice", choices="targets", required=True), WORKERS),
    dialog=Dialog(intro=_("Migrates all of the node's guests to one other node."), submit=_("Migrate"), load=_targets),
    button=Button("migrate"),
    guard=_on_any_guest("VM.Migrate", _("Requires VM.Migrate.")),
    check=bulk_migration.check_node,
)
BALANCING = Action(
    "balancing",
    _("Memory balancing"),
    ApiCall("PUT", PLACEMENT),
    (
        Field(
            "automatic",
            _("Migrate automatically"),
            "check",
            hint=_("After five minutes above 80 percent memory usage, one VM migrates to a node that stays below 70."),
        ),
    ),
    dialog=Dialog(submit=_("Save"), load=_balancing),
    button=Button("memory"),
    guard=ENTER_MAINTENANCE.guard,
)
ACTIONS = {
    action.name: action
    for action in (
        ENTER_MAINTENANCE,
        DRAIN,
        EXIT_MAINTENANCE,
        BULK_START,
        BULK_SHUTDOWN,
        BULK_MIGRATE,
        BALANCING,
        REBOOT,
        SHUT_DOWN,
        WAKE,
    )
}


@dataclass(frozen=True, slots=True)
class Entry:
    """A button or menu item that opens the dialog at `url`. `disabled` is the reason why it cannot be used now."""

    label: str
    icon: str
    url: str
    disabled: str = ""
    dangerous: bool = False


@dataclass(frozen=True, slots=True)
class Menu:
    maintenance: list[Entry]
    bulk: list[Entry]
    more: list[Entry]


def menu(cluster: ClusterState, node: NodeState, privs: Privileges) -> Menu:
    """The actions that apply to the node."""

    def entries(*actions: Action) -> list[Entry]:
        offline = "" if node.online else gettext("The node is offline.")
        return [
            Entry(
                gettext(action.label),
                action.button.icon,
                reverse("node-action", args=[node.name, action.name]),
                ("" if action is WAKE else offline)
                if action.guard.allows(privs, {"node": node.name})
                else gettext(action.guard.reason),
            )
            for action in actions
        ]

    has_peers = len(cluster.nodes) > 1
    maintenance = entries(EXIT_MAINTENANCE) if node.maintenance else entries(ENTER_MAINTENANCE) if has_peers else []
    more = (entries(REBOOT, SHUT_DOWN) if node.online else entries(WAKE)) + _membership(cluster, node, privs)
    if node.is_witness:
        return Menu(maintenance if node.maintenance else [], [], more)
    if not has_peers:
        return Menu(maintenance, entries(BULK_START, BULK_SHUTDOWN), more)
    bulk = entries(BULK_START, BULK_SHUTDOWN, BULK_MIGRATE, *([DRAIN] if node.maintenance else []))
    return Menu(maintenance, bulk, entries(BALANCING) + more)


def _membership(cluster: ClusterState, node: NodeState, privs: Privileges) -> list[Entry]:
    if not cluster.in_cluster:
        return []
    disabled = "" if privs.is_root else gettext("Requires root@pam.")
    rename = Entry(gettext("Rename"), "edit", reverse("rename-node", args=[node.name]), disabled)
    if node.local:
        return [rename, Entry(gettext("Leave cluster"), "trash", reverse("leave"), disabled, dangerous=True)]
    url = reverse("remove-node", args=[node.name])
    remove = Entry(gettext("Remove from cluster"), "trash", url, disabled, dangerous=True)
    reinstall = Entry(gettext("Reinstall"), "node", reverse("reinstall-node", args=[node.name]), disabled)
    return [rename, remove] if node.online else [rename, reinstall, remove]


def find_node(cluster: ClusterState, name: str) -> NodeState:
    """Raises NotFound."""
    node = cluster.node(name)
    if node is None:
        raise NotFound(gettext("Node {name} does not exist.").format(name=name[:63]))
    return node


@require_http_methods(["GET", "POST"])
@page
@needs(NODE_AUDIT)
async def dialog(request: Any, name: str, action: str) -> HttpResponse:
    """The dialog of one action. The API checks the permissions; a task opens its window."""
    found = ACTIONS.get(action)
    if found is None:
        raise NotFound(gettext("This action does not exist."))
    found = for_node(found, find_node((await load_snapshot()).cluster, name))
    if request.method == "GET":
        titled = replace(found, title=f"{gettext(found.title)}: {name}").with_dialog(template="nodes/_dialog.html")
        return await views.standalone(request, titled, values={"node": name})
    try:
        result = await internal_call.ask(
            request, found.call.method, found.call.path, forms.read(found, request.POST) | {"node": name}
        )
    except QuireError as error:
        return views.error_response(request, found, error)
    if result is None or found is WAKE:
        return fragment(request, "sheets/_closed.html")
    return await task_window(request, result, replaces_dialog=True)


@require_GET
@page
async def maintenance_plan(request: Any) -> HttpResponse:
    """Where each guest would migrate to, with the options that the dialog currently has."""
    options = {name: int(name in request.GET) for name in ("stopped", "restart")}
    node = request.GET.get("node", "")
    try:
        rows = await internal_call.ask(request, "GET", MAINTENANCE, {"node": node, **options})
    except QuireError as error:
        return fragment(request, "nodes/_maintenance_plan.html", problem=error.message)
    return fragment(request, "nodes/_maintenance_plan.html", rows=rows, ceph_warning=await ceph_warning(request, node))
