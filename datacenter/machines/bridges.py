"""The sheet of bridges on all nodes. A new one is confirmed from this page, which has to reach the node for it."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.api.internal_call import ask_nodes
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

PATH, KEYS = "/nodes/{node}/bridges", ("node", "bridge")
WHY = _("This needs Sys.Modify on the node.")


async def _rows(request: Any) -> list[dict[str, Any]]:
    return [{"until": "", "nat": 0, **row} for row in await ask_nodes(request, PATH)]


async def _choices(request: Any) -> dict[str, Choices]:
    """Those with a gateway first: there machines are reached as their node is."""
    found = await ask_nodes(request, "/nodes/{node}/network")
    taken = {
        (one["node"], port) for one in found for key in ("bridge_ports", "slaves") for port in one.get(key, "").split()
    }
    ports = {
        f"{one['node']}/{one['iface']}": f"{one['node']}: {one['iface']} {one.get('cidr', '')}".strip()
        for one in sorted(found, key=lambda one: not one.get("gateway"))
        if one["type"] in ("eth", "bond", "vlan") and (one["node"], one["iface"]) not in taken
    }
    return {"ports": tuple(ports.items())}


def _wanted(values: dict[str, Any]) -> dict[str, Any]:
    node, _slash, port = values["port"].partition("/")
    if not port:
        raise InvalidInput("no interface", fields={"port": gettext("No node has an interface that is free for it.")})
    return {**values, "node": node, "port": port}


def _may(own: Own, row: Values) -> bool:
    return own.holds("Sys.Modify", f"/nodes/{row['node']}") if row else own.somewhere("Sys.Modify", "/nodes")


BRIDGES = Sheet(
    "bridges", _("Bridges"), "cluster",
    (
        Column("bridge", _("Bridge"), "name"), Column("node", _("Node"), "name"),
        Column("ports", _("Interfaces"), "tags"), Column("nat", _("NAT"), "flag"),
        Column("until", _("Goes again at"), "moment"),
    ),
    _rows,
    (_("No node has a bridge"), _("Without one a machine reaches out through its node, and nobody reaches it.")),
    (
        Act(
            "add", _("Add"), _("Add a bridge"), "POST", PATH,
            (
                Field("bridge", _("Name"), value="vmbr0", hint=_("Give it the same name on every node.")),
                Field("port", _("Interface"), "choice", choices="ports"),
            ),
            lead=_("The bridge takes over the interface's addresses. Press Keep within a minute, or it goes again."),
            given=_wanted, may=_may, why=WHY,
        ),
    ),
    (
        Act(
            "keep", _("Keep"), _("Keep a bridge"), "POST", f"{PATH}/{{bridge}}/confirm", (), KEYS,
            lead=_("It is made anew whenever the node starts."), applies=lambda row: bool(row["until"]), may=_may,
            why=WHY,
        ),
        Act(
            "remove", _("Remove"), _("Remove a bridge"), "DELETE", f"{PATH}/{{bridge}}", (), KEYS, dangerous=True,
            lead=_("Its interface gets the addresses back."), applies=lambda row: bool(row["own"]), may=_may, why=WHY,
        ),
    ),
    _choices,
)  # fmt: skip
