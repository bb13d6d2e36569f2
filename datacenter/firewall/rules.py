"""The tables of rules: the data center's, the nodes', the groups' and a guest's."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.network.firewall import rows_of
from datacenter.firewall.places import (
    CLUSTER,
    COMMENT,
    GUEST,
    NODE,
    change,
    instant_change,
    may,
    problem,
    read,
    scope_of,
    table_url,
)
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, INLINE, Choices, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, TableView

ACTIONS: Choices = (("ACCEPT", _("Accept")), ("DROP", _("Drop")), ("REJECT", _("Reject")))
WAYS: Choices = (("in", _("In")), ("out", _("Out")), ("forward", _("Forward")), ("group", _("Security group")))
LEVELS: Choices = (
    ("", _("No logging")),
    *((each, each) for each in ("debug", "info", "notice", "warning", "err", "crit", "alert", "emerg")),
)
ENABLED = Field("enable", _("Enabled"), "check", value="1")
IFACE = Field(
    "iface", _("Interface"), hint=_("For a guest, a NIC such as net0."), placeholder=_("any"), layout=ADVANCED
)
PROTOCOLS = ("tcp", "udp", "icmp", "ipv6-icmp", "sctp", "gre", "esp", "ah", "vrrp")
_ADDRESS: dict[str, Any] = {"suggestions": "names", "placeholder": _("any"), "layout": INLINE}
_MATCH = (
    Field("action", _("Action"), "choice", choices=ACTIONS, layout=INLINE),
    Field("source", _("Source"), hint=_("IP address, CIDR, alias or +ipset."), **_ADDRESS),
    Field("dest", _("Destination"), **_ADDRESS),
    Field("macro", _("Macro"), "choice", _("A predefined service, in place of protocol and port."), choices="macros"),
    Field(
        "proto",
        _("Protocol"),
        suggestions=tuple(zip(PROTOCOLS, PROTOCOLS, strict=True)),
        placeholder=_("any"),
        layout=INLINE,
    ),
    Field("dport", _("Destination port"), hint=_("Example: 80,443,8000:8080"), placeholder=_("any"), layout=INLINE),
    COMMENT,
    ENABLED,
    Field("sport", _("Source port"), placeholder=_("any"), layout=ADVANCED_INLINE),
    Field("icmp-type", _("ICMP type"), placeholder=_("any"), layout=ADVANCED_INLINE),
    Field("log", _("Log level"), "choice", choices=LEVELS, layout=ADVANCED),
)
_NO_RULE = {"template": "firewall/_match.html"}
_SERVICE = ("macro", "proto", "dport", "icmp-type")
_COLUMNS = (
    Column("position", _("Position"), "template"),
    Column("switch", _("Enabled"), "template"),
    Column("way", _("Direction"), "label"),
    Column("rule", _("Action"), "template"),
    Column("match", _("Service"), "template"),
    Column("source", _("Source")),
    Column("dest", _("Destination")),
    Column("comment", _("Comment")),
)


def _shown(rules: list[dict[str, Any]], about: Values, privs: Privileges, url: str) -> list[dict[str, Any]]:
    rows = ({**row, **about, **_cells(row), "is_rule": True, "to": row["pos"]} for row in rules)
    return [row | _controls(row, privs, url) for row in rows]


def _controls(row: Values, privs: Privileges, url: str) -> dict[str, Any]:
    keys = {key: row[key] for key in ("node", "group", "pos", "digest") if key in row}
    control = {"url": url, "rule": keys, "label": row["label"], "allowed": may(privs, row)}
    return {
        "position": {"template": "firewall/_position.html", **control},
        "switch": {"template": "firewall/_switch.html", "enabled": row.get("enable"), **control},
    }


def _cells(rule: dict[str, Any]) -> dict[str, Any]:
    verdict = dict(ACTIONS).get(rule["action"], rule["action"])
    service = [rule[key].replace(",", ", ") for key in _SERVICE if key in rule]
    summary = " ".join(filter(None, (rule["type"].upper(), rule["action"], *service, rule.get("source"))))
    return {
        "label": gettext("Rule {position}").format(position=rule["pos"]) + f": {summary}",
        "way": dict(WAYS)[rule["type"]],
        "rule": rule | {"template": "firewall/_rule.html", "verdict": verdict, "problem": problem(rule)},
        "match": rule | {"template": "firewall/_match.html", "service": service},
    }


async def _with_macro(request: Any, rule: Values) -> Values:
    """The rule's own spelling stays a choice, so that saving the dialog never drops its macro."""
    known = await internal_call.ask(request, "GET", f"{CLUSTER}/macros")
    macros = {"": _("None")} | {each["macro"]: f"{each['macro']}: {each['descr']}" for each in known}
    macros.setdefault(rule.get("macro", ""), rule.get("macro", ""))
    return {"macros": tuple(macros.items())}


async def _own(request: Any) -> list[dict[str, Any]]:
    rules = rows_of(await read(request), "rules")
    return _shown(rules, scope_of(request), await Privileges.of(request), table_url(request, "rules"))


async def _of_nodes(request: Any) -> list[dict[str, Any]]:
    rules = await internal_call.ask_nodes(request, f"{NODE}/rules")
    return _shown(rules, {}, await Privileges.of(request), table_url(request, "nodes"))


async def _of_groups(request: Any) -> list[dict[str, Any]]:
    file, found = await read(request), []
    privs, url = await Privileges.of(request), table_url(request, "groups")
    for group in rows_of(file, "groups"):
        found += [
            group | dict.fromkeys(("position", "switch", "rule", "match"), _NO_RULE) | {"is_rule": False},
            *_shown(rows_of(file, "rules", group["group"]), {"group": group["group"]}, privs, url),
        ]
    return found


async def _choices(request: Any) -> dict[str, Choices]:
    file = await read(request)
    groups = await internal_call.ask(request, "GET", f"{CLUSTER}/groups")
    nodes = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "node"})
    return {
        "groups": tuple((each["group"],) * 2 for each in groups),
        "nodes": tuple((each["node"],) * 2 for each in nodes),
        "names": (
            *((each["name"], each["cidr"]) for each in rows_of(file, "aliases")),
            *((f"+{name}", name) for name in file["sets"]),
        ),
    }


def _moved(values: dict[str, Any]) -> dict[str, Any]:
    """The API puts it before the rule that stands there now."""
    to = values.pop("to")
    return {
        **values,
        "moveto": int(to) + (int(to) > int(values["pos"])) if (to + values["pos"]).isdecimal() and to else to,
    }


def _fields(path: str) -> tuple[Field, ...]:
    way = Field("type", _("Direction"), "choice", choices=WAYS[: 2 if path.startswith(GUEST) else 3], layout=INLINE)
    return (way, *_MATCH, *(() if "{group}" in path else (IFACE,)))


def _adding(path: str, *first: Field) -> tuple[Action, Action]:
    group = (*first, Field("action", _("Security group"), "choice", choices="groups"), IFACE, COMMENT, ENABLED)
    return (
        change(
            "add",
            _("Add rule"),
            ApiCall("POST", path),
            (*first, *_fields(path)),
            dialog=Dialog(submit=_("Add"), load=_with_macro),
            button=Button("plus"),
        ),
        change(
            "insert",
            _("Insert security group"),
            ApiCall("POST", path, fixed={"type": "group"}),
            group,
        ),
    )


def _of_rule(path: str, *keys: str) -> tuple[Action, ...]:
    one, keys = f"{path}/{{pos}}", (*keys, "pos")
    return (
        change("edit", _("Edit"), ApiCall("PUT", one), _fields(path), keys, title=_("Edit rule"),
               dialog=Dialog(load=_with_macro), applies=lambda row: row["is_rule"] and row["type"] != "group"),
        change("edit-group", _("Edit"), ApiCall("PUT", one), (COMMENT, ENABLED, IFACE), keys, title=_("Edit rule"),
               applies=lambda row: row.get("type") == "group"),
        change("move", _("Move"), ApiCall("PUT", one, convert=_moved),
               (Field("to", _("Position"), "number"),), keys, title=_("Move rule"), applies=lambda row: row["is_rule"]),
        change("remove", _("Remove"), ApiCall("DELETE", one), keys=keys, title=_("Remove rule"),
               applies=lambda row: row["is_rule"]),
        instant_change("enable", _("Enable"), ApiCall("PUT", one, fixed={"enable": "1"}), keys),
        instant_change("disable", _("Disable"), ApiCall("PUT", one, fixed={"enable": "0"}), keys),
        instant_change("reorder", _("Move rule"), ApiCall("PUT", one, convert=_moved), (*keys, "to")),
    )  # fmt: skip


def _table(path: str) -> TableView:
    return TableView(
        "rules", _("Rules"), _COLUMNS, _own,
        EmptyState("shield", _("No rules"), _("Only the input and output policies apply.")),
        actions=_adding(f"{path}/rules"), row_actions=_of_rule(f"{path}/rules"), choices=_choices,

    )  # fmt: skip


RULES = replace(_table(CLUSTER), title=_("Datacenter rules"))
GUEST_RULES = _table(GUEST)
NODE_RULES = replace(
    RULES, name="nodes", title=_("Node rules"), columns=(Column("node", _("Node"), "name"), *_COLUMNS),
    rows=_of_nodes, actions=_adding(f"{NODE}/rules", Field("node", _("Node"), "choice", choices="nodes")),
    row_actions=_of_rule(f"{NODE}/rules", "node"),
    empty=EmptyState("shield", _("No rules"), _("Node rules are evaluated before datacenter rules.")),
)  # fmt: skip
HOST_RULES = replace(_table(NODE), empty=NODE_RULES.empty)
_GROUP = f"{CLUSTER}/groups/{{group}}"
GROUPS = TableView(
    "groups", _("Security groups"), (Column("group", _("Security group"), "name"), *_COLUMNS), _of_groups,
    EmptyState("shield", _("No security groups"),
               _("A security group is a set of rules that nodes and guests can share.")),
    actions=(
        change("create", _("Add group"), ApiCall("POST", f"{CLUSTER}/groups"),
               (Field("group", _("Name")), COMMENT), title=_("Add security group"), button=Button("plus")),
        _adding(_GROUP, Field("group", _("Security group"), "choice", choices="groups"))[0],
    ),
    row_actions=(
        *_of_rule(_GROUP, "group"),
        change("delete", _("Remove"), ApiCall("DELETE", _GROUP), keys=("group",), title=_("Remove security group"),
               applies=lambda row: not row["is_rule"]),
    ),
    choices=_choices,
)  # fmt: skip
