"""The sheet of pools: guests and storages under one name, on which roles are given together."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

WHY = _("Requires Pool.Allocate on the pool.")
_ONE = "/pools/{poolid}"
_NAME = Field("poolid", _("Name"), hint=_("Use a slash for nested pools. Example: office/lab"))
_COMMENT = Field("comment", _("Comment"))


async def pools(request: Any) -> list[dict[str, Any]]:
    """With the names of their members: a guest by its number."""
    rows = []
    for each in await internal_call.ask(request, "GET", "/pools"):
        found = await internal_call.ask(request, "GET", _ONE, {"poolid": each["poolid"]})
        members = [(str(one.get("vmid") or one["storage"]), one["type"]) for one in found["members"]]
        rows.append({
            "comment": "", **each, "members": [name for name, _kind in members],
            "vms": [name for name, kind in members if kind != "storage"],
            "storages": [name for name, kind in members if kind == "storage"],
        })  # fmt: skip
    return rows


def _may(own: Own, row: Values) -> bool:
    return own.holds("Pool.Allocate", f"/pool/{row['poolid']}") if row else own.somewhere("Pool.Allocate", "/pool")


async def _choices(request: Any) -> dict[str, Choices]:
    """What there is to put in: guests that are in no pool yet, and every storage."""
    words = gettext("Storage {name}")
    storages = await internal_call.ask(request, "GET", "/storage")
    return {"storages": tuple((each["storage"], words.format(name=each["storage"])) for each in storages)}


def _given(values: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value != ""}


_MEMBERS = (
    Field("vms", _("Guests"), hint=_("Their numbers, with commas between."), optional=True),
    Field("storage", _("Storage"), "several", choices="storages"),
)

POOLS = Sheet(
    "pools", _("Pools"), "folder",
    (Column("poolid", _("Pool"), "name"), Column("comment", _("Comment")), Column("members", _("Members"), "tags")),
    pools,
    (_("No pools"), _("A permission on a pool applies to all of its guests and storages.")),
    (
        Act(
            "add", _("Add pool"), _("Add pool"), "POST", "/pools", (_NAME, _COMMENT), given=_given, may=_may, why=WHY
        ),
    ),
    (
        Act("edit", _("Edit"), _("Edit pool"), "PUT", _ONE, (_COMMENT,), ("poolid",), may=_may, why=WHY),
        Act(
            "put-in", _("Add members"), _("Add pool members"), "PUT", _ONE, _MEMBERS, ("poolid",),
            given=_given, may=_may, why=WHY,
        ),
        Act(
            "take-out", _("Remove members"), _("Remove pool members"), "PUT", _ONE, _MEMBERS, ("poolid",),
            fixed={"delete": "1"}, given=_given, may=_may, why=WHY, applies=lambda row: bool(row["members"]),
        ),
        Act(
            "remove", _("Remove"), _("Remove pool"), "DELETE", _ONE, (), ("poolid",), dangerous=True, may=_may,
            why=WHY, lead=_("Only an empty pool can be removed."),
        ),
    ),
    _choices,
)  # fmt: skip
