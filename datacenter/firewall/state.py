"""The sheets that say how a firewall stands: its options, its state on each node, its trials and its log."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.firewall_requests import FirewallConfig
from cluster.errors import QuireError
from cluster.message import joined
from datacenter.api import internal_call
from datacenter.cells import status_cell
from datacenter.firewall.places import CLUSTER, GUEST, NODE, WHY, change, guest_of, may, place_of, read
from datacenter.firewall.rules import ACTIONS, ENABLED, LEVELS, WAYS
from datacenter.machines import listed
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Column, Field, Sheet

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
    Field("log_level_out", _("Output log level"), "choice", choices=LEVELS, advanced=True),
)
_OF_GUEST = (
    Field("macfilter", _("MAC filter"), "check", advanced=True),
    Field("ipfilter", _("IP filter"), "check", advanced=True),
    Field("dhcp", "DHCP", "check", advanced=True),
    Field("radv", _("Router advertisements"), "check", advanced=True),
)  # fmt: skip


def _effective(file: FirewallConfig) -> dict[str, Any]:
    options = {key: int(text) if text.isdecimal() else text for key, text in file["holds"].items()}
    return options | {"digest": file["digest"]}


async def _options(request: Any) -> list[dict[str, Any]]:
    row = _effective(await read(request))
    return [row | guest_of(request) | {way: dict(ACTIONS)[row[f"policy_{way}"]] for way in ("in", "out")}]


async def _filled(request: Any, _row: Any) -> dict[str, Any]:
    return (await _options(request))[0]


async def _notes(request: Any, _own: Own) -> list[str]:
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


def _options_sheet(path: str, more: tuple[Field, ...], lead: str) -> Sheet:
    columns = (
        Column("enable", _("Enabled"), "flag"),
        *(Column(each.name[7:], each.label, "words") for each in _POLICIES),
    )
    fields = (ENABLED, *_POLICIES, *more)
    return Sheet(
        "policy",
        _("Options"),
        "shield",
        columns,
        _options,
        ("", ""),
        (),
        (
            change(
                "edit",
                _("Edit"),
                _("Edit firewall options"),
                f"PUT {path}/options",
                fields,
                fill=_filled,
                submit=_("Save"),
            ),
        ),
        lead=lead,
        notes=_notes,
        noted=_("Some settings are ignored:"),
    )


POLICY = _options_sheet(
    CLUSTER,
    (),
    _("Cluster traffic is always allowed. By default, the local network can reach the web UI and SSH."),
)
GUEST_POLICY = _options_sheet(GUEST, (*_LOGGING, *_OF_GUEST), "")
NODES = Sheet(
    "state", _("Nodes"), "node",
    (
        Column("node", _("Node"), "name"), Column("state", _("Status"), "drawn"),
        Column("enable", _("Host firewall"), "flag"), Column("local_network", _("Local network")),
        Column("why", _("Notes"), "message"),
    ),
    _nodes, ("", ""), (),
    (change("edit", _("Edit"), _("Edit firewall options"), f"PUT {NODE}/options", (ENABLED, *_LOGGING), ("node",)),),
)  # fmt: skip
TRIALS = Sheet(
    "trials", _("Pending confirmation"), "clock",
    (Column("label", _("Firewall"), "name"), Column("until", _("Reverts at"), "moment")), _trials, ("", ""), (),
    tuple(
        Act(name, label, label, method, f"{CLUSTER}/trials", (), ("place",), may=may, why=WHY)
        for name, label, method in (("keep", _("Confirm"), "POST"), ("undo", _("Revert"), "DELETE"))
    ),
    lead=_("Confirm the change if everything still works. Otherwise it is reverted automatically."),
)  # fmt: skip
LOG = Sheet(
    "log", _("Log"), "log",
    (
        Column("time", _("Time"), "moment"), Column("at", _("Firewall"), "name"),
        Column("way", _("Direction"), "words"), Column("verdict", _("Action"), "words"), Column("source", _("Source")),
        Column("dest", _("Destination")), Column("service", _("Service")),
    ),
    _logged, (_("No logged packets"), _("Set a log level on a rule or policy to log packets.")),
)  # fmt: skip
