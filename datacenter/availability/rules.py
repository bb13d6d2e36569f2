"""The table of HA rules: node affinity, guest affinity and anti-affinity."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence, PreviewHaRule
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.api.availability.ha import PATH
from datacenter.availability.common import change, overview
from datacenter.cells import status_cell
from datacenter.firewall.places import guest_of
from datacenter.pages import load_snapshot
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import Choices, Field, Layout, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

PRIORITY = "priority-"  # followed by a node's name

AFFINITIES = (("negative", _("Anti-affinity (keep separate)")), ("positive", _("Affinity (keep together)")))
NODE_AFFINITIES = (("positive", _("Prefer the selected nodes")), ("negative", _("Avoid the selected nodes")))
KINDS_OF_NODE_RULES = {  # by affinity and `strict`
    ("positive", 0): _("Preferred nodes"),
    ("positive", 1): _("Required nodes"),
    ("negative", 0): _("Avoided nodes"),
    ("negative", 1): _("Excluded nodes"),
}
NAME = Field("rule", _("Name"), required=True)
GUESTS = Field("resources", _("Guests"), "multiple", choices="guests")
_COMMON = (Field("comment", _("Comment")), Field("disable", _("Disabled"), "check"))
NODE_FIELDS = (
    GUESTS,
    Field("nodes", _("Nodes"), "multiple", choices="nodes"),
    Field("affinity", _("Type"), "choice", choices=NODE_AFFINITIES),
    Field("strict", _("Strict: no exception, even if no other node is available"), "check"),
    *_COMMON,
)
GUEST_FIELDS = (GUESTS, Field("affinity", _("Type"), "choice", choices=AFFINITIES), *_COMMON)


def _row(rule: dict[str, Any]) -> dict[str, Any]:
    if "errors" in rule:
        status = status_cell("warning", _("Conflict"), rule["errors"]["resources"])
    else:
        status = status_cell("plain", _("Disabled")) if rule.get("disable") else status_cell("good", _("Active"))
    affinity = rule["affinity"]
    kind = KINDS_OF_NODE_RULES[affinity, rule["strict"]] if "nodes" in rule else dict(AFFINITIES)[affinity]
    return rule | {"kind": kind, "status": status}


async def _rows(request: Any) -> list[dict[str, Any]]:
    """On a guest's page, only the rules that name the guest."""
    guest = guest_of(request)
    params = {"resource": str(guest["vmid"])} if guest else {}
    return [_row(rule) for rule in await internal_call.ask(request, "GET", f"{PATH}/rules", params)]


async def _choices(request: Any) -> dict[str, Choices]:
    services = (await overview(request))["services"]
    return {"guests": tuple((each["sid"], f"{each['sid'][3:]} {each['name']}") for each in services)}


async def _with_nodes(request: Any, action: Action, keys: Values) -> Action:
    """Adds a priority field for each node, including former nodes that the rule still names."""
    rule = await internal_call.ask(request, "GET", action.call.path, {"rule": keys["rule"]}) if action.keys else {}
    priorities = dict(entry.partition(":")[::2] for entry in rule.get("nodes", "").split(",") if entry)
    witnesses = {each.name for each in (await load_snapshot()).cluster.nodes if each.is_witness}
    nodes = sorted({each["node"] for each in (await overview(request))["nodes"]} - witnesses | set(priorities))
    values = {**rule, "nodes": ",".join(priorities)}
    fields = [Field("name", _("Name"), "info", value=rule["rule"])] if rule else []
    for field in action.fields:
        choices = tuple(zip(nodes, nodes, strict=True)) if field.name == "nodes" else field.choices
        fields.append(replace(field, value=values.get(field.name, ""), choices=choices))
    fields += (
        Field(
            PRIORITY + node,
            node,
            "number",
            value=priorities.get(node, ""),
            placeholder="0",
            layout=Layout(
                inline=True, advanced=not any(priorities.values()), group=_("Node priorities (higher is preferred)")
            ),
        )
        for node in nodes
    )
    return replace(action, fields=tuple(fields))


def _node_parameters(values: dict[str, Any]) -> dict[str, Any]:
    selected = [node for node in values["nodes"].split(",") if node]
    priorities = {node: values.get(PRIORITY + node, "") for node in selected}
    errors = {} if selected else {"nodes": gettext("Select at least one node.")}
    for name, text in values.items():
        if not name.startswith(PRIORITY) or not text:
            continue
        if not re.fullmatch(r"[0-9]{1,9}", text):
            errors[name] = gettext("Enter a whole number.")
        elif name.removeprefix(PRIORITY) not in selected:
            errors[name] = gettext("Select this node, or clear its priority.")
    if errors:
        raise InvalidInput("invalid nodes", fields=errors)
    others = {name: value for name, value in values.items() if not name.startswith(PRIORITY)}
    return others | {"nodes": ",".join(f"{node}:{text}" if text else node for node, text in priorities.items())}


async def _check(request: Any, values: dict[str, Any]) -> list[Consequence]:
    type_ = "node-affinity" if "nodes" in values else "resource-affinity"
    settings = {name: text for name, text in values.items() if name not in ("rule", "type")}
    return await gateway.call(PreviewHaRule(values["rule"] or "unnamed", type_, settings, request.quire_user.username))


_ADD: dict[str, Any] = {"button": Button(menu=_("Add rule")), "dialog": Dialog(submit=_("Add")), "check": _check}
RULES = TableView(
    "rules",
    _("Rules"),
    columns=(
        Column("rule", _("Name"), "name"),
        Column("kind", _("Type"), "label"),
        Column("resources", _("Guests"), "tags"),
        Column("nodes", _("Nodes"), "tags"),
        Column("status", _("Status"), "template"),
        Column("comment", _("Comment")),
    ),
    rows=_rows,
    empty=EmptyState("shield", _("No rules"), _("Rules keep HA guests on certain nodes, together or separate.")),
    actions=(
        change(
            "add-nodes",
            _("Node affinity"),
            ApiCall("POST", "/rules", fixed={"type": "node-affinity"}, convert=_node_parameters),
            (NAME, *NODE_FIELDS),
            title=_("Add node affinity rule"),
            prepare=_with_nodes,
            **_ADD,
        ),
        change(
            "add-guests",
            _("Guest affinity"),
            ApiCall("POST", "/rules", fixed={"type": "resource-affinity"}),
            (NAME, *GUEST_FIELDS),
            title=_("Add guest affinity rule"),
            **_ADD,
        ),
    ),
    row_actions=(
        change(
            "nodes",
            _("Edit"),
            ApiCall("PUT", "/rules/{rule}", convert=_node_parameters),
            NODE_FIELDS,
            title=_("Edit node affinity rule"),
            check=_check,
            keys=("rule",),
            applies=lambda row: "nodes" in row,
            prepare=_with_nodes,
        ),
        change(
            "guests",
            _("Edit"),
            ApiCall("PUT", "/rules/{rule}"),
            GUEST_FIELDS,
            title=_("Edit guest affinity rule"),
            check=_check,
            keys=("rule",),
            applies=lambda row: "nodes" not in row,
        ),
        change(
            "remove",
            _("Remove"),
            ApiCall("DELETE", "/rules/{rule}"),
            title=_("Remove rule"),
            keys=("rule",),
            dangerous=True,
        ),
    ),
    choices=_choices,
)
OF_GUEST = replace(RULES, name="ha-rules", actions=(), empty=EmptyState())
