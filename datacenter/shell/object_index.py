"""Search entries for users, tokens, pools, jobs and other named objects. The API lists only what the user may see."""

from __future__ import annotations

import asyncio
from collections.abc import Container
from typing import Any, NamedTuple

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.shell.entries import Entry

ROWS_MAX, KEYWORD_CHARS_MAX = 5000, 120
DESCRIPTIONS = ("firstname", "lastname", "email", "alias", "comment", "description")


class Kind(NamedTuple):
    label: str
    icon: str
    page: str  # below /datacenter/
    api_path: str
    key: str


TOKENS = Kind(_("API token"), "lock", "permissions/tokens", "/access/users", "id")
KINDS = (
    Kind(_("User"), "user", "permissions/users", "/access/users", "userid"),
    TOKENS,
    Kind(_("Group"), "user", "permissions/groups", "/access/groups", "groupid"),
    Kind(_("Pool"), "folder", "permissions/pools", "/pools", "poolid"),
    Kind(_("Role"), "shield", "permissions/roles", "/access/roles", "roleid"),
    Kind(_("Realm"), "lock", "permissions/realms", "/access/domains", "realm"),
    Kind(_("Backup job"), "backup", "backup/jobs", "/cluster/backup", "id"),
    Kind(_("HA rule"), "shield", "availability/rules", "/cluster/ha/rules", "rule"),
    Kind(_("Guest network"), "network", "networks/vnets", "/cluster/sdn/vnets", "vnet"),
    Kind(_("Security group"), "shield", "firewall/groups", "/cluster/firewall/groups", "group"),
    Kind(_("IP set"), "shield", "firewall/sets", "/cluster/firewall/ipset", "name"),
    *(Kind(_("Mapping"), "node", f"mappings/{bus}", f"/cluster/mapping/{bus}", "id") for bus in ("pci", "usb", "dir")),
)


async def entries(request: Any, pages: Container[str]) -> list[Entry]:
    """The objects on the `pages` that the user can use."""
    found = await asyncio.gather(*(_of_kind(request, kind) for kind in KINDS if f"/datacenter/{kind.page}" in pages))
    return [entry for each in found for entry in each]


async def _of_kind(request: Any, kind: Kind) -> list[Entry]:
    try:
        rows = codec.to_builtins(
            await internal_call.ask(request, "GET", kind.api_path, {"full": "1"} if kind is TOKENS else {})
        )
    except QuireError:
        return []  # the rest of the index is still useful
    if kind is TOKENS:
        rows = [
            token | {"id": f"{user['userid']}!{token['tokenid']}"}
            for user in rows
            for token in user.get("tokens") or ()
        ]
    note, url = gettext(kind.label), f"/datacenter/{kind.page}"
    return [Entry(row[kind.key], note, (kind.icon,), url, keywords=_description(row)) for row in rows[:ROWS_MAX]]


def _description(row: dict[str, Any]) -> str:
    return " ".join(row[key] for key in DESCRIPTIONS if row.get(key))[:KEYWORD_CHARS_MAX]
