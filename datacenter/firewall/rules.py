"""The sheets of rules: the data center's, the nodes', the groups' and a guest's."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.firewall import rows_of
from datacenter.firewall.places import CLUSTER, COMMENT, GUEST, NODE, change, guest_of, problem, read
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

ACTIONS: Choices = (("ACCEPT", _("Accept")), ("DROP", _("Drop")), ("REJECT", _("Reject")))
WAYS: Choices = (("in", _("In")), ("out", _("Out")), ("forward", _("Forward")), ("group", _("Security group")))
LEVELS: Choices = (
    ("", _("No logging")),
    *((each, each) for each in ("debug", "info", "notice", "warning", "err", "crit", "alert", "emerg")),
)
ENABLED = Field("enable", _("Enabled"), "check", value="1")
IFACE = Field("iface", _("Interface"), hint=_("Default: all. Example for a guest: net0"), advanced=True)
_ADDRESSES = _("IP addresses, networks, an alias or a +ipset. Default: any.")
_MATCH = (
    Field("action", _("Action"), "choice", choices=ACTIONS, beside=True),
    Field("source", _("Source"), hint=_ADDRESSES, suggests="names"),
    Field("macro", _("Service"), suggests="macros", beside=True),
    Field("proto", _("Protocol"), hint="TCP, UDP, ICMP …", beside=True),
    Field("dport", _("Destination port"), hint="80,443, 8000:8080", beside=True), COMMENT, ENABLED,
    Field("dest", _("Destination"), hint=_ADDRESSES, suggests="names", advanced=True),
    Field("sport", _("Source port"), advanced=True), Field("icmp-type", _("ICMP type"), advanced=True),
    Field("log", _("Log level"), "choice", choices=LEVELS, advanced=True),
)  # fmt: skip
_SERVICE = ("macro", "proto", "dport", "icmp-type")
_COLUMNS = (
    Column("pos", _("Position")), Column("rule", _("Rule"), "rule"), Column("source", _("Source")),
    Column("dest", _("Destination")), Column("comment", _("Comment")),
)  # fmt: skip


def _shown(rules: list[dict[str, Any]], about: Values) -> list[dict[str, Any]]:
    return [
        {
            **row, **about, "is_rule": True, "to": row["pos"],
            "rule": row | {
                "way": dict(WAYS)[row["type"]], "verdict": dict(ACTIONS).get(row["action"], row["action"]),
                "problem": problem(row),
                "service": [row[key].replace(",", ", ") for key in _SERVICE if key in row],
            },
        }
        for row in rules
    ]  # fmt: skip


async def _own(request: Any) -> list[dict[str, Any]]:
    return _shown(rows_of(await read(request), "rules"), guest_of(request))


async def _of_nodes(request: Any) -> list[dict[str, Any]]:
    return _shown(await internal_call.ask_nodes(request, f"{NODE}/rules"), {})


async def _of_groups(request: Any) -> list[dict[str, Any]]:
    file, found = await read(request), []
    for group in rows_of(file, "groups"):
        found += [
            group | {"is_rule": False},
            *_shown(rows_of(file, "rules", group["group"]), {"group": group["group"]}),
        ]
    return found


async def _choices(request: Any) -> dict[str, Choices]:
    file = await read(request)
    macros, groups = [await internal_call.ask(request, "GET", f"{CLUSTER}/{name}") for name in ("macros", "groups")]
    nodes = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "node"})
    return {
        "macros": tuple((each["macro"], each["descr"]) for each in macros),
        "groups": tuple((each["group"],) * 2 for each in groups),
        "nodes": tuple((each["node"],) * 2 for each in nodes),
        "names": (
            *((each["name"], each["cidr"]) for each in file["aliases"]),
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
    way = Field("type", _("Direction"), "choice", choices=WAYS[: 2 if path.startswith(GUEST) else 3], beside=True)
    return (way, *_MATCH, *(() if "{group}" in path else (IFACE,)))


def _adding(path: str, *first: Field) -> tuple[Act, Act]:
    group = (*first, Field("action", _("Security group"), "choice", choices="groups"), IFACE, COMMENT, ENABLED)
    return (
        change("add", _("Add rule"), _("Add rule"), f"POST {path}", (*first, *_fields(path))),
        change(
            "insert",
            _("Insert security group"),
            _("Insert security group"),
            f"POST {path}",
            group,
            fixed={"type": "group"},
        ),
    )


def _of_rule(path: str, *keys: str) -> tuple[Act, ...]:
    one, keys = f"{path}/{{pos}}", (*keys, "pos")
    return (
        change("edit", _("Edit"), _("Edit rule"), f"PUT {one}", _fields(path), keys,
               applies=lambda row: row["is_rule"] and row["type"] != "group"),
        change("edit-group", _("Edit"), _("Edit rule"), f"PUT {one}", (COMMENT, ENABLED, IFACE), keys,
               applies=lambda row: row.get("type") == "group"),
        change("move", _("Move"), _("Move rule"), f"PUT {one}", (Field("to", _("Position"), "number"),), keys,
               given=_moved, applies=lambda row: row["is_rule"]),
        change("remove", _("Remove"), _("Remove rule"), f"DELETE {one}", (), keys,
               applies=lambda row: row["is_rule"]),
    )  # fmt: skip


def _sheet(path: str) -> Sheet:
    return Sheet(
        "rules", _("Rules"), "shield", _COLUMNS, _own, (_("No rules"), _("Only the input and output policies apply.")),
        _adding(f"{path}/rules"), _of_rule(f"{path}/rules"), _choices,
        lead=_("The first rule that matches decides. A new one comes first."),
    )  # fmt: skip


RULES = replace(_sheet(CLUSTER), lead=_("For all nodes; guests have their own. The first rule that matches decides."))
GUEST_RULES = _sheet(GUEST)
NODE_RULES = replace(
    RULES, name="nodes", title=_("Node rules"), columns=(Column("node", _("Node"), "name"), *_COLUMNS),
    rows=_of_nodes, acts=_adding(f"{NODE}/rules", Field("node", _("Node"), "choice", choices="nodes")),
    of_row=_of_rule(f"{NODE}/rules", "node"), lead=_("Node rules are evaluated before datacenter rules."),
    empty=(_("No rules"), _("Those of the data center hold.")),
)  # fmt: skip
_GROUP = f"{CLUSTER}/groups/{{group}}"
GROUPS = Sheet(
    "groups", _("Security groups"), "shield", (Column("group", _("Security group"), "name"), *_COLUMNS), _of_groups,
    (_("No security groups"), _("A security group is a set of rules that nodes and guests can share.")),
    (
        change("create", _("Create group"), _("Create security group"), f"POST {CLUSTER}/groups",
               (Field("group", _("Name")), COMMENT)),
        _adding(_GROUP, Field("group", _("Security group"), "choice", choices="groups"))[0],
    ),
    (
        *_of_rule(_GROUP, "group"),
        change("delete", _("Delete"), _("Delete"), f"DELETE {_GROUP}", (), ("group",),
               applies=lambda row: not row["is_rule"]),
    ),
    _choices,
)  # fmt: skip
