"""The tables of names for addresses, aliases and sets, of the data center or of a guest."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.network.firewall import rows_of
from datacenter.firewall.places import COMMENT, change, problem, read, scope_of
from datacenter.sheets.actions import ApiCall, Button
from datacenter.sheets.fields import Choices, Field
from datacenter.sheets.tables import Column, EmptyState, TableView

NAME, ADDRESS = Field("name", _("Name")), Field("cidr", _("IP/CIDR"), placeholder="192.0.2.0/24")
_COLUMNS = (Column("name", _("Name"), "name"), Column("address", _("IP/CIDR")), Column("remark", _("Comment")))


def _shown(request: Any, row: dict[str, Any]) -> dict[str, Any]:
    address = "!" * row.get("nomatch", 0) + row.get("cidr", "")
    return row | scope_of(request) | {"address": address, "remark": problem(row) or row.get("comment", "")}


async def _aliases(request: Any) -> list[dict[str, Any]]:
    return [_shown(request, row) for row in rows_of(await read(request), "aliases")]


async def _sets(request: Any) -> list[dict[str, Any]]:
    file = await read(request)
    return [
        _shown(request, row | {"name": each["name"]})
        for each in rows_of(file, "sets")
        for row in (each, *rows_of(file, "entries", each["name"]))
    ]


async def _choices(request: Any) -> dict[str, Choices]:
    return {"sets": tuple((name, name) for name in (await read(request))["sets"])}


def aliases(path: str) -> TableView:
    one = f"{path}/aliases/{{name}}"
    return TableView(
        "aliases", _("Aliases"), _COLUMNS, _aliases,
        EmptyState("shield", _("No aliases"), _("An alias is a name for an IP address or network.")),
        actions=(change("add", _("Add alias"), ApiCall("POST", f"{path}/aliases"),
                        (NAME, ADDRESS, COMMENT), button=Button("plus")),),
        row_actions=(
            change("edit", _("Edit"), ApiCall("PUT", one), (ADDRESS, COMMENT), ("name",), title=_("Edit alias")),
            change("remove", _("Remove"), ApiCall("DELETE", one), keys=("name",), title=_("Remove alias")),
        ),
    )  # fmt: skip


def sets(path: str, advice: str) -> TableView:
    one = f"{path}/ipset/{{name}}"
    entry = (
        Field("name", _("IP set"), "choice", choices="sets"),
        ADDRESS,
        Field("nomatch", _("Exclude from the set (nomatch)"), "check"),
    )
    return TableView(
        "sets",
        _("IP sets"),
        _COLUMNS,
        _sets,
        EmptyState("shield", _("No IP sets"), advice),
        actions=(
            change(
                "create",
                _("Add IP set"),
                ApiCall("POST", f"{path}/ipset"),
                (NAME, COMMENT),
                button=Button("plus"),
            ),
            change(
                "add",
                _("Add address"),
                ApiCall("POST", one),
                (*entry, COMMENT),
                button=Button("plus"),
            ),
        ),
        row_actions=(
            change(
                "remove",
                _("Remove"),
                ApiCall("DELETE", f"{one}/{{cidr}}"),
                keys=("name", "cidr"),
                title=_("Remove address"),
                applies=lambda row: "cidr" in row,
            ),
            change(
                "delete",
                _("Remove"),
                ApiCall("DELETE", one, fixed={"force": "1"}),
                keys=("name",),
                title=_("Remove IP set"),
                applies=lambda row: "cidr" not in row,
            ),
        ),
        choices=_choices,
    )
