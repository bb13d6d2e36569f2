"""The tables that say how a firewall stands: its options, its state on each node, and its log."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.firewall_requests import FirewallConfig
from cluster.errors import QuireError
from cluster.message import joined
from datacenter.api import internal_call
from datacenter.cells import status_cell
from datacenter.firewall.places import CLUSTER, GUEST, NODE, change, place_of, read, scope_of
from datacenter.firewall.rules import ACTIONS, ENABLED, LEVELS, WAYS
from datacenter.machines import listed
from datacenter.sheets.actions import ApiCall, Dialog
from datacenter.sheets.fields import ADVANCED, Field
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TILES, Column, EmptyState, Notes, TableView

LOG_ROWS = 100
STATES = {
    "on": ("good", _("Active")),
    "off": ("plain", _("Disabled")),
    "failed": ("bad", _("Not applied")),
    "pretended": ("info", _("Simulated (no filtering)")),
}
_POLICIES = (
    Field("policy_in", _("Input policy"), "choice", choices=ACTIONS),
    Field("policy_out", _("Output policy"), "choice", choices=ACTIONS),
)
_LOGGING = (
    Field("log_level_in", _("Input log level"), "choice", choices=LEVELS),
    Field("log_level_out", _("Output log level"), "choice", choices=LEVELS, layout=ADVANCED),
)
_OF_GUEST = (
    Field("macfilter", _("MAC filter"), "check", layout=ADVANCED),
    Field("ipfilter", _("IP filter"), "check", layout=ADVANCED),
    Field("dhcp", "DHCP", "check", layout=ADVANCED),
    Field("radv", _("Router advertisements"), "check", layout=ADVANCED),
)  # fmt: skip


def _effective(file: FirewallConfig) -> dict[str, Any]:
    options = {key: int(text) if text.isdecimal() else text for key, text in file["holds"].items()}
    return options | {"digest": file["digest"]}


async def _options(request: Any) -> list[dict[str, Any]]:
    file = await read(request)
    row = _effective(file) | scope_of(request)
    state = ("warning", _("Not filtering")) if file["disabled"] else ("good", _("Enabled"))
    row["state"] = status_cell(*(state if row["enable"] else STATES["off"]))
    if "node" in row:
        row |= await _host_state(request, row["node"], is_filtering=not file["disabled"])
    for way in ("in", "out"):
        row[way] = dict(ACTIONS).get(row.get(f"policy_{way}", ""))
        row[f"log_{way}"] = dict(LEVELS).get(row.get(f"log_level_{way}", ""), _("No logging"))
    return [row]


async def _host_state(request: Any, node: str, *, is_filtering: bool) -> dict[str, Any]:
    try:
        status = await internal_call.ask(request, "GET", f"{NODE}/status", {"node": node})
    except QuireError as error:
        return {"state": status_cell("unknown", _("Unknown"), error.message)}
    loaded = {"state": status_cell(*STATES[status["state"]], status["problem"])}
    return {"local_network": status["local_network"], **(loaded if is_filtering else {})}


async def current_options(request: Any, _row: Any) -> dict[str, Any]:
    return (await _options(request))[0]


async def _notes(request: Any, _privs: Privileges) -> list[str]:
    return list((await read(request))["notes"])


async def _nodes(request: Any) -> list[dict[str, Any]]:
    rows = []
    for status in await internal_call.ask_nodes(request, f"{NODE}/status"):
        file = await read(request, place_of(status))
        rows.append(
            status
            | _effective(file)
            | {"state": status_cell(*STATES[status["state"]]), "why": joined([status["problem"], *file["notes"]])}
        )
    return rows


async def _logged(request: Any) -> list[dict[str, Any]]:
    """Of a node that does not answer, or not to this caller, there is nothing."""
    asked = {"newest": 1, "limit": LOG_ROWS}
    if scope := scope_of(request):
        path = f"{NODE}/log"
        if "vmid" in scope:
            machine, _figures = await listed.machine(request, scope["vmid"])
            path, scope["node"] = f"{GUEST}/log".replace("qemu", machine["type"]), machine["node"]
        try:
            rows = [scope | row for row in await internal_call.ask(request, "GET", path, asked | scope)]
        except QuireError:
            rows = []
    else:
        rows = await internal_call.ask_nodes(request, f"{NODE}/log", asked)
    return [
        row | {
            "at": str(row["vmid"] or row["node"]), "way": dict(WAYS)[row["way"].lower()],
            "verdict": dict(ACTIONS)[row["verdict"]], "service": f"{row['proto']} {row.get('dport', '')}",
        }
        for row in sorted(rows, key=lambda row: -row["time"])[:LOG_ROWS]
    ]  # fmt: skip


def _options_table(path: str, fields: tuple[Field, ...], columns: tuple[Column, ...], intro: str = "") -> TableView:
    return TableView(
        "policy",
        _("Options"),
        (Column("state", _("Status"), "template"), *columns),
        _options,
        EmptyState(),
        row_actions=(
            change(
                "edit",
                _("Edit"),
                ApiCall("PUT", f"{path}/options"),
                (ENABLED, *fields),
                title=_("Edit firewall options"),
                dialog=Dialog(submit=_("Save"), load=current_options),
            ),
        ),
        intro=intro,
        template=TILES,
        notes=Notes(_notes, _("Some settings are ignored:")),
    )


_POLICY_TILES = (Column("in", _("Input policy"), "label"), Column("out", _("Output policy"), "label"))
_LOG_TILES = (Column("log_in", _("Input log level"), "label"), Column("log_out", _("Output log level"), "label"))
POLICY = _options_table(
    CLUSTER,
    _POLICIES,
    _POLICY_TILES,
    _("Cluster traffic is always allowed. By default, the local network can reach the web UI and SSH."),
)
GUEST_POLICY = _options_table(GUEST, (*_POLICIES, *_LOGGING, *_OF_GUEST), _POLICY_TILES)
HOST_POLICY = _options_table(
    NODE,
    _LOGGING,
    (Column("local_network", _("Local network")), *_LOG_TILES),
    _("The datacenter's rules and policies apply after this node's rules."),
)
NODES = TableView(
    "state", _("Nodes"),
    (
        Column("node", _("Node"), "name"), Column("state", _("Status"), "template"),
        Column("enable", _("Host firewall"), "flag"), Column("local_network", _("Local network")),
        Column("why", _("Notes"), "message"),
    ),
    _nodes, EmptyState(),
    row_actions=(change("edit", _("Edit"), ApiCall("PUT", f"{NODE}/options"),
                        (ENABLED, *_LOGGING), ("node",), title=_("Edit firewall options")),),
)  # fmt: skip
LOG = TableView(
    "log", _("Log"),
    (
        Column("time", _("Time"), "datetime"), Column("at", _("Firewall"), "name"),
        Column("way", _("Direction"), "label"), Column("verdict", _("Action"), "label"), Column("source", _("Source")),
        Column("dest", _("Destination")), Column("service", _("Service")),
    ),
    _logged, EmptyState("log", _("No logged packets"), _("Set a log level on a rule or policy to log packets.")),
)  # fmt: skip
