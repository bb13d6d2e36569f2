"""A node's Options page: notes, time zone, DNS, wake-on-LAN and role."""

from __future__ import annotations

import asyncio
import zoneinfo
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.nodes import tables
from datacenter.pages import load_snapshot
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Guard
from datacenter.sheets.fields import Choices, Field
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

CONFIG = "/nodes/{node}/config"
ROLES: Choices = (("0", _("Full node: runs guests")), ("1", _("Witness node: votes and stores the configuration")))


async def _rows(request: Any) -> list[dict[str, Any]]:
    name, cluster = tables.node_of(request), (await load_snapshot()).cluster
    config, clock, dns = await asyncio.gather(*(tables.read(request, each) for each in ("config", "time", "dns")))

    def row(option: str, label: str, text: str, values: dict[str, Any]) -> dict[str, Any]:
        value = {"template": "nodes/_option_value.html", "text": text.strip()}
        return {**values, "node": name, "option": option, "label": label, "value": value}

    rows = []
    if config is not None:
        rows.append(row("notes", _("Notes"), config.get("description", ""), config))
        rows.append(row("wake", "Wake-on-LAN", config.get("wakeonlan", ""), config))
    if clock is not None:
        rows.append(row("zone", _("Time zone"), clock["timezone"], {"timezone": clock["timezone"]}))
    if dns is not None:
        rows.append(row("dns", "DNS", ", ".join(dns.values()), dns))
    if cluster.in_cluster and (node := cluster.node(name)):
        role, label = ROLES[node.is_witness]
        rows.append(row("role", _("Role"), gettext(label), {"witness": role}))
    return rows


async def _choices(_request: Any) -> dict[str, Choices]:
    zones = sorted(await asyncio.to_thread(zoneinfo.available_timezones))
    return {"zones": tuple((each, each) for each in zones if "/" in each or each == "UTC")}


def _editing(option: str, path: str, *fields: Field) -> Action:
    return Action(
        f"edit-{option}",
        _("Edit"),
        ApiCall("PUT", path, convert=lambda values: {key: value for key, value in values.items() if key != "option"}),
        (*fields, *([Field("digest", "", "hidden")] if path == CONFIG else [])),
        title=_("Edit option"),
        keys=("option",),
        applies=lambda row: row["option"] == option,
        guard=MODIFY_CLUSTER if path == CONFIG else tables.MODIFY_NODE,
    )


OPTIONS = TableView(
    "options",
    _("Options"),
    (Column("label", _("Option"), "label"), Column("value", _("Value"), "template")),
    _rows,
    EmptyState("node", _("No options")),
    row_actions=(
        _editing("notes", CONFIG, Field("description", _("Notes"), "textarea")),
        _editing(
            "wake",
            CONFIG,
            Field(
                "wakeonlan",
                _("MAC address"),
                placeholder="AA:BB:CC:DD:EE:FF",
                hint=_("To choose the network, append ,bind-interface=vmbr0 or ,broadcast-address=192.0.2.255."),
            ),
        ),
        _editing("zone", "/nodes/{node}/time", Field("timezone", _("Time zone"), suggestions="zones", required=True)),
        _editing(
            "dns",
            "/nodes/{node}/dns",
            Field("search", _("Search domains")),
            Field("dns1", _("DNS server 1"), required=True),
            Field("dns2", _("DNS server 2")),
            Field("dns3", _("DNS server 3")),
        ),
        replace(
            _editing("role", "/cluster/config/nodes/{node}/role", Field("witness", _("Role"), "choice", choices=ROLES)),
            guard=Guard(lambda privs, row: privs.is_root, _("Requires root@pam.")),
        ),
    ),
    choices=_choices,
    notes=Notes(tables.notes),
    compact=True,
)
