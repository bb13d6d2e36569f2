"""The tab Permissions: who has which role on a machine, on it or from above, and giving one on it alone."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.machines import listed
from datacenter.machines.dialogs import on_guest
from datacenter.permissions.rights import lists, role_choices, role_given
from datacenter.sheets.actions import Action, ApiCall, Button
from datacenter.sheets.fields import Field
from datacenter.sheets.tables import Column, EmptyState, TableView

DENIED = _("Requires Permissions.Modify on the guest.")
GUARD = on_guest("Permissions.Modify", DENIED)


async def _rows(request: Any) -> list[dict[str, Any]]:
    vmid = int(request.resolver_match.kwargs["vmid"])
    machine, _figures = await listed.machine(request, vmid)
    own = f"/vms/{vmid}"
    above = {"/", "/vms", f"/pool/{machine['pool']}"}
    found = [{**row, "vmid": vmid, "inherited": row["path"] != own} for row in await lists(request)]
    return [row for row in found if not row["inherited"] or (row["path"] in above and row["propagate"])]


def _given(values: dict[str, Any]) -> dict[str, Any]:
    path = f"/vms/{values.pop('vmid')}"
    return role_given({**values, "path": path})


PERMISSIONS = TableView(
    "permissions",
    _("Permissions"),
    (
        Column("ugid", _("Name"), "name"),
        Column("kind", _("Type"), "label"),
        Column("roleid", _("Role"), "name"),
        Column("path", _("Path"), "name"),
        Column("inherited", _("Inherited"), "flag"),
    ),
    _rows,
    EmptyState("lock", _("No permissions"), _("Only root@pam has access to this guest.")),
    actions=(
        Action(
            "add",
            _("Add permission"),
            ApiCall("PUT", "/access/acl", convert=_given),
            (
                Field("vmid", "", "hidden"),
                Field("who", _("User, group or API token"), "choice", choices="subjects"),
                Field("roleid", _("Role"), "choice", choices="roles", value="PVEVMUser"),
            ),
            guard=GUARD,
            button=Button("plus"),
        ),
    ),
    row_actions=(
        Action(
            "remove",
            _("Remove"),
            ApiCall("PUT", "/access/acl", fixed={"delete": "1"}, convert=_given),
            keys=("vmid", "who", "roleid"),
            title=_("Remove permission"),
            dangerous=True,
            guard=GUARD,
            applies=lambda row: not row["inherited"],
        ),
    ),
    choices=role_choices,
)
