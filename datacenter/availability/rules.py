"""The table of HA rules: node affinity, guest affinity and anti-affinity."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.api import internal_call
from datacenter.api.ha import PATH
from datacenter.availability.common import change, overview
from datacenter.cells import status_cell
from datacenter.firewall.places import guest_of
from datacenter.pages import load_picture
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

PRIORITY = "priority-"  # followed by a node's name

AFFINITIES = (("negative", _("Anti-affinity (keep separate)")), ("positive", _("Affinity (keep together)")))
NAME = Field("rule", _("Name"), required=True)
GUESTS = Field("resources", _("Guests"), "several", choices="guests")
_COMMON = (Field("comment", _("Comment")), Field("disable", _("Disabled"), "check"))
NODE_FIELDS = (
    GUESTS,
    Field("nodes", _("Nodes"), "several", choices="nodes"),
    Field("strict", _("Strict: run only on these nodes"), "check"),
    *_COMMON,
)
GUEST_FIELDS = (GUESTS, Field("affinity", _("Type"), "choice", choices=AFFINITIES), *_COMMON)


def _row(rule: dict[str, Any]) -> dict[str, Any]:
    if "errors" in rule:
        status = status_cell("warning", _("Conflict"), rule["errors"]["resources"])
    else:
        status = status_cell("plain", _("Disabled")) if rule.get("disable") else status_cell("good", _("Active"))
    of_nodes = _("Required nodes") if rule.get("strict") else _("Preferred nodes")
    return rule | {"kind": dict(AFFINITIES).get(rule.get("affinity", ""), of_nodes), "status": status}


async def _rows(request: Any) -> list[dict[str, Any]]:
    """On a guest's page, only the rules that name the guest."""
    guest = guest_of(request)
    params = {"resource": str(guest["vmid"])} if guest else {}
    return [_row(rule) for rule in await internal_call.ask(request, "GET", f"{PATH}/rules", params)]


async def _choices(request: Any) -> dict[str, Choices]:
    services = (await overview(request))["services"]
    return {"guests": tuple((each["sid"], f"{each['sid'][3:]} {each['name']}") for each in services)}


async def _with_nodes(request: Any, act: Act, keys: Values) -> Act:
    """Adds a priority field for each node, including former nodes that the rule still names."""
    rule = await internal_call.ask(request, "GET", act.path, {"rule": keys["rule"]}) if act.keys else {}
    priorities = dict(entry.partition(":")[::2] for entry in rule.get("nodes", "").split(",") if entry)
    witnesses = {each.name for each in (await load_picture()).cluster.nodes if each.is_witness}
    nodes = sorted({each["node"] for each in (await overview(request))["nodes"]} - witnesses | set(priorities))
    values = {**rule, "nodes": ",".join(priorities)}
    fields = [Field("name", _("Name"), "info", value=rule["rule"])] if rule else []
    for field in act.fields:
        choices = tuple(zip(nodes, nodes, strict=True)) if field.name == "nodes" else field.choices
        fields.append(replace(field, value=values.get(field.name, ""), choices=choices))
    fields += (
        Field(
            PRIORITY + node,
            node,
            "number",
            value=priorities.get(node, ""),
            placeholder="0",
            group=_("Node priorities (higher is preferred)"),
            advanced=not any(priorities.values()),
            beside=True,
        )
        for node in nodes
    )
    return replace(act, fields=tuple(fields))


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


_NODES: dict[str, Any] = {"prepare": _with_nodes, "given": _node_parameters}
_ADD: dict[str, Any] = {"menu": _("Add rule"), "submit": _("Add")}
RULES = Sheet(
    "rules",
    _("Rules"),
    "shield",
    columns=(
        Column("rule", _("Name"), "name"),
        Column("kind", _("Type"), "words"),
        Column("resources", _("Guests"), "tags"),
        Column("nodes", _("Nodes"), "tags"),
        Column("status", _("Status"), "drawn"),
        Column("comment", _("Comment")),
    ),
    rows=_rows,
    empty=(_("No rules"), _("Rules keep HA guests on certain nodes, together or separate.")),
    acts=(
        change(
            "add-nodes",
            _("Node affinity"),
            _("Add node affinity rule"),
            "POST /rules",
            (NAME, *NODE_FIELDS),
            fixed={"type": "node-affinity"},
            **_NODES,
            **_ADD,
        ),
        change(
            "add-guests",
            _("Guest affinity"),
            _("Add guest affinity rule"),
            "POST /rules",
            (NAME, *GUEST_FIELDS),
            fixed={"type": "resource-affinity"},
            **_ADD,
        ),
    ),
    of_row=(
        change(
            "nodes",
            _("Edit"),
            _("Edit node affinity rule"),
            "PUT /rules/{rule}",
            NODE_FIELDS,
            keys=("rule",),
            applies=lambda row: "nodes" in row,
            **_NODES,
        ),
        change(
            "guests",
            _("Edit"),
            _("Edit guest affinity rule"),
            "PUT /rules/{rule}",
            GUEST_FIELDS,
            keys=("rule",),
            applies=lambda row: "nodes" not in row,
        ),
        change("remove", _("Remove"), _("Remove rule"), "DELETE /rules/{rule}", keys=("rule",), dangerous=True),
    ),
    choices=_choices,
)
OF_GUEST = replace(RULES, name="ha-rules", acts=(), empty=("", ""))
