"""The page Datacenter → High availability, with the decisions that were made."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.message import joined
from datacenter.api import internal_call
from datacenter.api.availability.ha import PATH
from datacenter.availability import guests, nodes, rules
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.fields import Values
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, EmptyState, TableView

HOW = {"recover": _("Failover"), "migrate": _("Migration"), "relocate": _("Relocation")}


async def _decisions(request: Any) -> list[dict[str, Any]]:
    return [
        move | {"serial": each["serial"], "time": each["time_s"], "how": HOW[move["how"]]}
        | {"why": joined((move["cause"], move["reason"]))}
        for each in await internal_call.ask(request, "GET", f"{PATH}/decisions")
        for move in each["moves"]
    ]  # fmt: skip


async def _replayed(request: Any, row: Values) -> Values:
    told = await internal_call.ask(request, "GET", f"{PATH}/decisions/{{serial}}", {"serial": row["serial"]})
    situation = told["situation"]
    hosts = [
        {
            "name": name,
            "online": True,
            "guests": [sid for sid, it in situation["guests"].items() if it["node"] == name],
            **host,
        }
        for name, host in situation["hosts"].items()
    ]
    return {"hosts": hosts, "again": told["again"], "is_same": _placements(told["again"]) == _placements(told["moves"])}


def _placements(moves: list[Values]) -> list[tuple[str, ...]]:
    """Without the explanations, whose wording differs between releases."""
    return [(move["sid"], move["how"], move["source"], move["target"]) for move in moves]


DECISIONS = TableView(
    "decisions",
    _("History"),
    (
        Column("time", _("Time"), "datetime"),
        Column("sid", _("Guest"), "name"),
        Column("how", _("Action"), "label"),
        Column("source", _("Source node"), "name"),
        Column("target", _("Target node"), "name"),
        Column("why", _("Reason"), "message"),
    ),
    _decisions,
    EmptyState(
        "log", _("No failovers or migrations"), _("Each HA placement decision is recorded here with its inputs.")
    ),
    row_actions=(
        Action(
            "replay",
            _("Details"),
            ApiCall("GET", f"{PATH}/decisions/{{serial}}"),
            title=_("HA decision"),
            keys=("serial",),
            dialog=Dialog(load=_replayed, template="availability/_replay.html"),
        ),
    ),
)
PAGE = TablePage(
    "availability",
    _("High Availability"),
    (guests.GUESTS, rules.RULES, nodes.NODES, DECISIONS),
    above={"guests": (guests.LAMPS, nodes.SILENT), "nodes": (nodes.SILENT,)},
)
