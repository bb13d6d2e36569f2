"""The table of pools: guests and storages under one name, on which roles are given together."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, TableView

DENIED = _("Requires Pool.Allocate on the pool.")
_ONE = "/pools/{poolid}"
_NAME = Field("poolid", _("Name"), hint=_("Use a slash for nested pools. Example: office/lab"))
_COMMENT = Field("comment", _("Comment"))


async def pools(request: Any) -> list[dict[str, Any]]:
    """With the names of their members: a guest by its number."""
    rows = []
    for each in await internal_call.ask(request, "GET", "/pools"):
        found = await internal_call.ask(request, "GET", _ONE, {"poolid": each["poolid"]})
        guests = {str(one["vmid"]): f"{one['vmid']} {one.get('name', '')}" for one in found["members"] if "vmid" in one}
        storages = [one["storage"] for one in found["members"] if one["type"] == "storage"]
        choices = {"guest_choices": tuple(guests.items()), "storage_choices": tuple((name, name) for name in storages)}
        rows.append({"comment": "", **each, "members": [*guests, *storages], "storages": storages, **choices})
    return rows


def _may(privs: Privileges, row: Values) -> bool:
    return (
        privs.holds("Pool.Allocate", f"/pool/{row['poolid']}") if row else privs.holds_within("Pool.Allocate", "/pool")
    )


async def _candidates(request: Any, pool: Values) -> Values:
    """Guests that are in no pool, and storages that are not in this one."""
    guests = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "vm"})
    storages = [each["storage"] for each in await internal_call.ask(request, "GET", "/storage")]
    free = sorted((each["vmid"], each.get("name", "")) for each in guests if not each.get("pool"))
    return {
        "guest_choices": tuple((str(vmid), f"{vmid} {name}") for vmid, name in free),
        "storage_choices": tuple((name, name) for name in storages if name not in pool["storages"]),
    }


def _without_empty(values: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value != ""}


_MEMBERS = (
    Field("vms", _("Guests"), "multiple", choices="guest_choices"),
    Field("storage", _("Storage"), "multiple", choices="storage_choices"),
)

_pool_action = partial(Action, guard=Guard(_may, DENIED))
POOLS = TableView(
    "pools",
    _("Pools"),
    (Column("poolid", _("Pool"), "name"), Column("comment", _("Comment")), Column("members", _("Members"), "tags")),
    pools,
    EmptyState("folder", _("No pools"), _("A permission on a pool applies to all of its guests and storages.")),
    actions=(
        _pool_action(
            "add",
            _("Add pool"),
            ApiCall("POST", "/pools", convert=_without_empty),
            (_NAME, _COMMENT),
            button=Button("plus"),
        ),
    ),
    row_actions=(
        _pool_action("edit", _("Edit"), ApiCall("PUT", _ONE), (_COMMENT,), ("poolid",), title=_("Edit pool")),
        _pool_action(
            "put-in",
            _("Add members"),
            ApiCall("PUT", _ONE, convert=_without_empty),
            _MEMBERS,
            ("poolid",),
            title=_("Add pool members"),
            dialog=Dialog(submit=_("Add"), load=_candidates),
        ),
        _pool_action(
            "take-out",
            _("Remove members"),
            ApiCall("PUT", _ONE, fixed={"delete": "1"}, convert=_without_empty),
            _MEMBERS,
            ("poolid",),
            title=_("Remove pool members"),
            dialog=Dialog(submit=_("Remove")),
            applies=lambda row: bool(row["members"]),
        ),
        _pool_action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", _ONE),
            keys=("poolid",),
            title=_("Remove pool"),
            dangerous=True,
            dialog=Dialog(intro=_("Only an empty pool can be removed.")),
        ),
    ),
)
