"""The sheet of pools: guests and storages under one name, on which roles are given together."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Column, Field, Sheet, Values

WHY = _("Requires Pool.Allocate on the pool.")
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


def _may(own: Own, row: Values) -> bool:
    return own.holds("Pool.Allocate", f"/pool/{row['poolid']}") if row else own.somewhere("Pool.Allocate", "/pool")


async def _candidates(request: Any, pool: Values) -> Values:
    """Guests that are in no pool, and storages that are not in this one."""
    guests = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "vm"})
    storages = [each["storage"] for each in await internal_call.ask(request, "GET", "/storage")]
    free = sorted((each["vmid"], each.get("name", "")) for each in guests if not each.get("pool"))
    return {
        "guest_choices": tuple((str(vmid), f"{vmid} {name}") for vmid, name in free),
        "storage_choices": tuple((name, name) for name in storages if name not in pool["storages"]),
    }


def _given(values: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value != ""}


_MEMBERS = (
    Field("vms", _("Guests"), "several", choices="guest_choices"),
    Field("storage", _("Storage"), "several", choices="storage_choices"),
)

_pool_act = partial(Act, may=_may, why=WHY)
POOLS = Sheet(
    "pools",
    _("Pools"),
    "folder",
    (Column("poolid", _("Pool"), "name"), Column("comment", _("Comment")), Column("members", _("Members"), "tags")),
    pools,
    (_("No pools"), _("A permission on a pool applies to all of its guests and storages.")),
    (
        _pool_act(
            "add",
            _("Add pool"),
            _("Add pool"),
            "POST",
            "/pools",
            (_NAME, _COMMENT),
            given=_given,
            icon="plus",
        ),
    ),
    (
        _pool_act("edit", _("Edit"), _("Edit pool"), "PUT", _ONE, (_COMMENT,), ("poolid",)),
        _pool_act(
            "put-in",
            _("Add members"),
            _("Add pool members"),
            "PUT",
            _ONE,
            _MEMBERS,
            ("poolid",),
            given=_given,
            fill=_candidates,
            submit=_("Add"),
        ),
        _pool_act(
            "take-out",
            _("Remove members"),
            _("Remove pool members"),
            "PUT",
            _ONE,
            _MEMBERS,
            ("poolid",),
            fixed={"delete": "1"},
            given=_given,
            submit=_("Remove"),
            applies=lambda row: bool(row["members"]),
        ),
        _pool_act(
            "remove",
            _("Remove"),
            _("Remove pool"),
            "DELETE",
            _ONE,
            (),
            ("poolid",),
            dangerous=True,
            lead=_("Only an empty pool can be removed."),
        ),
    ),
)
