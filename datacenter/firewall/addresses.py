"""The sheets of names for addresses, aliases and sets, of the data center or of a guest."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.firewall import rows_of
from datacenter.firewall.places import COMMENT, change, guest_of, problem, read
from datacenter.sheets.sheet import Choices, Column, Field, Sheet

NAME, ADDRESS = Field("name", _("Name")), Field("cidr", _("IP/CIDR"), placeholder="192.0.2.0/24")
_COLUMNS = (Column("name", _("Name"), "name"), Column("address", _("IP/CIDR")), Column("remark", _("Comment")))


def _shown(request: Any, row: dict[str, Any]) -> dict[str, Any]:
    address = "!" * row.get("nomatch", 0) + row.get("cidr", "")
    return row | guest_of(request) | {"address": address, "remark": problem(row) or row.get("comment", "")}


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


def aliases(path: str) -> Sheet:
    one = f"{path}/aliases/{{name}}"
    return Sheet(
        "aliases", _("Aliases"), "shield", _COLUMNS, _aliases,
        (_("No aliases"), _("An alias is a name for an IP address or network.")),
        (change("add", _("Add alias"), _("Add alias"), f"POST {path}/aliases", (NAME, ADDRESS, COMMENT), icon="plus"),),
        (
            change("edit", _("Edit"), _("Edit alias"), f"PUT {one}", (ADDRESS, COMMENT), ("name",)),
            change("remove", _("Remove"), _("Remove alias"), f"DELETE {one}", (), ("name",)),
        ),
    )  # fmt: skip


def sets(path: str, advice: str) -> Sheet:
    one = f"{path}/ipset/{{name}}"
    entry = (
        Field("name", _("IP set"), "choice", choices="sets"),
        ADDRESS,
        Field("nomatch", _("Exclude from the set (nomatch)"), "check"),
    )
    return Sheet(
        "sets",
        _("IP sets"),
        "shield",
        _COLUMNS,
        _sets,
        (_("No IP sets"), advice),
        (
            change(
                "create", _("Create IP set"), _("Create IP set"), f"POST {path}/ipset", (NAME, COMMENT), icon="plus"
            ),
            change("add", _("Add address"), _("Add address"), f"POST {one}", (*entry, COMMENT), icon="plus"),
        ),
        (
            change(
                "remove",
                _("Remove"),
                _("Remove address"),
                f"DELETE {one}/{{cidr}}",
                (),
                ("name", "cidr"),
                applies=lambda row: "cidr" in row,
            ),
            change(
                "delete",
                _("Remove"),
                _("Remove IP set"),
                f"DELETE {one}",
                (),
                ("name",),
                fixed={"force": "1"},
                applies=lambda row: "cidr" not in row,
            ),
        ),
        _choices,
    )
