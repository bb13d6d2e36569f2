"""The sheet of rules: this node rather, never together, always together."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.ha import PATH
from datacenter.availability.told import change, overview
from datacenter.sheets.sheet import Choices, Column, Field, Sheet

AFFINITIES = (("negative", _("Anti-affinity (keep separate)")), ("positive", _("Affinity (keep together)")))
NAME = Field("rule", _("Name"))
GUESTS = Field("resources", _("Guests"), "several", choices="protected")
MORE = (Field("comment", _("Comment")), Field("disable", _("Disabled"), "check"))
OF_NODES = (
    GUESTS,
    Field("nodes", _("Nodes"), hint=_("With commas. A higher number is preferred: alpha:2, beta:1"), suggests="nodes"),
    Field("strict", _("Strict: run only on these nodes"), "check"), *MORE,
)  # fmt: skip
OF_GUESTS = (GUESTS, Field("affinity", _("Type"), "choice", choices=AFFINITIES), *MORE)


async def _rows(request: Any) -> list[dict[str, Any]]:
    return [
        row
        | {
            "says": dict(AFFINITIES).get(
                row.get("affinity"), _("Required nodes") if row.get("strict") else _("Preferred nodes")
            ),
            "why": row.get("errors", {}).get("resources", ""),
            "holds": not row.get("disable") and "errors" not in row,
        }
        for row in await internal_call.ask(request, "GET", f"{PATH}/rules")
    ]


async def _choices(request: Any) -> dict[str, Choices]:
    told = await overview(request)
    return {
        "protected": tuple((each["sid"], f"{each['sid'][3:]} {each['name']}") for each in told["services"]),
        "nodes": tuple((each["node"], each["node"]) for each in told["nodes"]),
    }


RULES = Sheet(
    "rules", _("Rules"), "shield",
    (
        Column("rule", _("Name"), "name"), Column("resources", _("Guests"), "tags"), Column("says", _("Type"), "words"),
        Column("nodes", _("Nodes"), "tags"), Column("holds", _("Active"), "flag"), Column("why", _("Notes"), "said"),
        Column("comment", _("Comment")),
    ),
    _rows, (_("No rules"), _("Without rules, a guest fails over to the node with the fewest guests.")),
    (
        change("add-nodes", _("Preferred nodes"), _("Preferred nodes"), "POST /rules", (NAME, *OF_NODES),
               fixed={"type": "node-affinity"}),
        change("add-guests", _("Together or apart"), _("Together or apart"), "POST /rules", (NAME, *OF_GUESTS),
               fixed={"type": "resource-affinity"}),
    ),
    (
        change("nodes", _("Edit"), _("Preferred nodes"), "PUT /rules/{rule}", OF_NODES, keys=("rule",),
               applies=lambda row: "nodes" in row),
        change("guests", _("Edit"), _("Together or apart"), "PUT /rules/{rule}", OF_GUESTS, keys=("rule",),
               applies=lambda row: "nodes" not in row),
        change("remove", _("Remove"), _("Remove rule"), "DELETE /rules/{rule}", keys=("rule",), dangerous=True),
    ),
    _choices,
)  # fmt: skip
