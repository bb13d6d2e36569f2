"""The tables that say how a firewall stands: its options, its state on each node, its trials and its log."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.firewall_requests import FirewallConfig
from cluster.errors import QuireError
from cluster.message import joined
from datacenter.api import internal_call
from datacenter.cells import status_cell
from datacenter.firewall.places import CLUSTER, GUARD, GUEST, NODE, change, guest_of, place_of, read
from datacenter.firewall.rules import ACTIONS, ENABLED, LEVELS, WAYS
from datacenter.machines import listed
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.fields import ADVANCED, Field
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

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
    row = _effective(await read(request))
    return [row | guest_of(request) | {way: dict(ACTIONS)[row[f"policy_{way}"]] for way in ("in", "out")}]


async def _filled(request: Any, _row: Any) -> dict[str, Any]:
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


async def _trials(request: Any) -> list[dict[str, Any]]:
    guest = guest_of(request)
    return [
        row | {"label": row["place"].rpartition("/")[2] or gettext("Datacenter")}
        for row in await internal_call.ask(request, "GET", f"{CLUSTER}/trials")
        if not guest or row["place"] == place_of(guest)
    ]


async def _logged(request: Any) -> list[dict[str, Any]]:
    """Of a node that does not answer, or not to this caller, there is nothing."""
    asked = {"newest": 1, "limit": LOG_ROWS}
    if guest := guest_of(request):
        machine, _figures = await listed.machine(request, guest["vmid"])
        path = f"{GUEST}/log".replace("qemu", machine["type"])
        try:
            rows = await internal_call.ask(request, "GET", path, {**asked, **guest, "node": machine["node"]})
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


def _options_table(path: str, more: tuple[Field, ...], intro: str) -> TableView:
    columns = (
        Column("enable", _("Enabled"), "flag"),
        *(Column(each.name[7:], each.label, "label") for each in _POLICIES),
    )
    fields = (ENABLED, *_POLICIES, *more)
    return TableView(
        "policy",
        _("Options"),
        columns,
        _options,
        EmptyState(),
        row_actions=(
            change(
                "edit",
                _("Edit"),
                ApiCall("PUT", f"{path}/options"),
                fields,
                title=_("Edit firewall options"),
                dialog=Dialog(submit=_("Save"), load=_filled),
            ),
        ),
        intro=intro,
        notes=Notes(_notes, _("Some settings are ignored:")),
    )


POLICY = _options_table(
    CLUSTER,
    (),
    _("Cluster traffic is always allowed. By default, the local network can reach the web UI and SSH."),
)
GUEST_POLICY = _options_table(GUEST, (*_LOGGING, *_OF_GUEST), "")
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
TRIALS = TableView(
    "trials", _("Pending confirmation"),
    (Column("label", _("Firewall"), "name"), Column("until", _("Reverts at"), "datetime")), _trials, EmptyState(),
    row_actions=tuple(
        Action(name, label, ApiCall(method, f"{CLUSTER}/trials"), keys=("place",), guard=GUARD)
        for name, label, method in (("keep", _("Confirm"), "POST"), ("undo", _("Revert"), "DELETE"))
    ),
    intro=_("Confirm the change if everything still works. Otherwise it is reverted automatically."),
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
