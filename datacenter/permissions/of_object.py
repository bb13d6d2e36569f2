"""The Permissions section of a guest or a storage: the roles on its ACL path, and those that it inherits."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.permissions.rights import lists, role_choices, role_given
from datacenter.sheets.actions import Action, ApiCall, Button, Guard
from datacenter.sheets.fields import Field
from datacenter.sheets.tables import Column, EmptyState, TableView

COLUMNS = (
    Column("ugid", _("Name"), "name"),
    Column("kind", _("Type"), "label"),
    Column("roleid", _("Role"), "name"),
    Column("path", _("Path"), "name"),
    Column("inherited", _("Inherited"), "flag"),
)


def permissions_table(
    parent: str, key: str, pools: Callable[[Any], Awaitable[Iterable[str]]], *, role: str, guard: Guard, hint: str
) -> TableView:
    """The object's ACL path is `parent`, followed by the URL parameter `key`. `role` is preselected."""

    async def rows(request: Any) -> list[dict[str, Any]]:
        name = request.resolver_match.kwargs[key]
        own, of_pools = f"{parent}/{name}", {f"/pool/{each}" for each in await pools(request) if each}
        ancestors = {"/", parent, *(("/pool",) if of_pools else ())}
        return [
            {**row, key: name, "inherited": row["path"] != own}
            for row in await lists(request)
            if row["path"] in (own, *of_pools) or (row["path"] in ancestors and row["propagate"])
        ]

    def on_path(values: dict[str, Any]) -> dict[str, Any]:
        path = f"{parent}/{values.pop(key)}"
        return role_given({**values, "path": path})

    fields = (
        Field(key, "", "hidden", required=True),
        Field("who", _("User, group or API token"), "choice", choices="subjects"),
        Field("roleid", _("Role"), "choice", choices="roles", value=role),
    )
    grant = ApiCall("PUT", "/access/acl", convert=on_path)
    add = Action("add", _("Add permission"), grant, fields, guard=guard, button=Button("plus"))
    remove = Action(
        "remove",
        _("Remove"),
        ApiCall("PUT", "/access/acl", fixed={"delete": "1"}, convert=on_path),
        keys=(key, "who", "roleid"),
        title=_("Remove permission"),
        dangerous=True,
        guard=guard,
        applies=lambda row: not row["inherited"],
    )
    empty = EmptyState("lock", _("No permissions"), hint)
    return TableView("permissions", _("Permissions"), COLUMNS, rows, empty, (add,), (remove,), role_choices)
