"""The Host interfaces tab: the table, and the changes that are pending or wait for a confirmation."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.networks import hosts, interface_forms, labels, rollout
from datacenter.networks.hosts import Host, grouped, ports_of
from datacenter.networks.rollout import action
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog
from datacenter.sheets.context import bind_action
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, TableView

NODES_SHOWN = 4  # in one row; the others are folded away
KEYS = ("iface", "node")
_TYPE_ORDER = {type_: place for place, type_ in enumerate(("bridge", "vlan", "bond", "eth"))}


def rows_of(found: Sequence[Host]) -> list[dict[str, Any]]:
    """One row for the nodes on which an interface has the same configuration."""
    pairs = [(host, row) for host in found for row in host.interfaces.values()]
    pairs.sort(key=lambda pair: (_TYPE_ORDER.get(pair[1]["type"], len(_TYPE_ORDER)), pair[1]["iface"]))
    return [_row(group) for group in grouped(pairs, lambda pair: interface_forms.configuration(pair[1]))]


def _row(group: Sequence[tuple[Host, Values]]) -> dict[str, Any]:
    host, first = max(group, key=lambda pair: pair[0].may_modify)
    places = [_place(host.node, row) for host, row in group]
    places.sort(key=lambda place: place["level"] != "bad")
    return {
        **{key: first.get(key, "") for key in ("iface", "type", "state", "read-only")},
        "node": host.node,
        "name": {
            "template": "networks/_name_cell.html",
            "name": first["iface"],
            "pending": labels.PENDING.get(first.get("state", "")),
            "note": first.get("comments", "").strip(),
            "reason": first.get("read-only"),
        },
        "kind": {
            "template": "networks/_type_cell.html",
            "label": labels.interface_type(first),
            "mode": first.get("bond_mode"),
            "tag": first.get("vlan-id"),
            "vlans": first.get("bridge_vids"),
        },
        "ports": ports_of(first),
        "mtu": first.get("mtu") or first.get("link-mtu", ""),
        "nodes": {"template": "networks/_nodes_cell.html", "first": places[:NODES_SHOWN], "more": places[NODES_SHOWN:]},
    }


def _place(node: str, row: Values) -> dict[str, Any]:
    level, state = labels.link_state(row)
    addresses = [row[key] for key in ("cidr", "cidr6") if key in row] + row.get("extra-cidrs", "").split()
    return {"node": node, "level": level, "state": state, "addresses": addresses, "dhcp": row.get("method") == "dhcp"}


async def _rows(request: Any) -> list[dict[str, Any]]:
    return rows_of(await hosts.load(request))


async def nodes(request: Any) -> list[dict[str, Any]]:
    return [{"node": host.node} for host in await hosts.load(request)]


def _is_editable(row: Values) -> bool:
    return not row["read-only"] and row["state"] != "deleted"


def changes(found: Sequence[Host], privs: Privileges) -> dict[str, Any]:
    """The context of the panels above the diagram and the table."""
    pending = [host for host in found if host.pending_digest]
    permitted = {"node": max(pending, key=lambda host: host.may_modify).node} if pending else {}
    groups = grouped(pending, lambda host: tuple(host.status.get(key) for key in ("changes", "problem", "failure")))
    return {
        "applying": [
            {
                "node": host.node,
                "until": host.status.get("until"),
                "upid": host.status["upid"],
                "diff": rollout.diff(host.status["changes"]),
                "actions": [bind_action(action, privs, {"node": host.node}) for action in (CONFIRM, ROLL_BACK)],
            }
            for host in found
            if host.is_applying
        ],
        "pending": [
            {
                "nodes": [host.node for host in group],
                "diff": rollout.diff(group[0].status["changes"]),
                "problem": group[0].status.get("problem"),
                "failure": group[0].status.get("failure"),
            }
            for group in groups
        ],
        "pending_actions": [bind_action(action, privs, permitted) for action in (APPLY, REVERT)],
    }


CREATE_BRIDGE = action("add-bridge", _("Create bridge"), interface_forms.new_bridge, button=Button("plus"))
APPLY = action("apply", _("Review and apply"), interface_forms.pending, title=_("Apply pending changes"))
REVERT = action(
    "revert",
    _("Revert"),
    interface_forms.pending,
    title=_("Revert pending changes"),
    dialog=Dialog(
        intro=_("The pending changes are discarded. The running configuration does not change."),
        submit=_("Revert"),
    ),
    run=rollout.revert,
    dangerous=True,
)
CONFIRM = Action(
    "confirm",
    _("Confirm"),
    ApiCall("POST", f"{hosts.PATH}-confirm"),
    title=_("Confirm network change"),
    keys=("node",),
    dialog=Dialog(intro=_("The change becomes permanent.")),
    guard=rollout.GUARD,
    immediate=True,
    done=_("Network change confirmed"),
)
ROLL_BACK = Action(
    "roll-back",
    _("Roll back"),
    ApiCall("DELETE", hosts.PATH),
    title=_("Roll back network change"),
    keys=("node",),
    dialog=Dialog(intro=_("The node returns to its previous network configuration.")),
    dangerous=True,
    guard=rollout.GUARD,
)
CHANGES = (APPLY, REVERT, CONFIRM, ROLL_BACK)
INTERFACES = TableView(
    "interfaces",
    _("Host interfaces"),
    (
        Column("name", _("Name"), "template"),
        Column("kind", _("Type"), "template"),
        Column("ports", _("Ports"), "tags"),
        Column("mtu", "MTU"),
        Column("nodes", _("Nodes"), "template"),
    ),
    _rows,
    EmptyState("network", _("No network interfaces"), _("Host interfaces require Sys.Audit on a node that is online.")),
    actions=(
        CREATE_BRIDGE,
        action("add-bond", _("Create bond"), interface_forms.new_bond, button=Button("plus")),
        action(
            "add-vlan",
            _("Create VLAN interface"),
            interface_forms.new_vlan,
            button=Button("plus"),
        ),
    ),
    row_actions=(
        action("edit", _("Edit"), interface_forms.edit, title=_("Edit {name}"), keys=KEYS, applies=_is_editable),
        action(
            "delete",
            _("Delete"),
            interface_forms.delete,
            title=_("Delete {name}"),
            keys=KEYS,
            dangerous=True,
            applies=lambda row: _is_editable(row) and row["type"] in ("bridge", "bond", "vlan"),
        ),
    ),
)
