"""The tab Permissions: who has which role on a machine, on it or from above, and giving one on it alone."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.machines import listed
from datacenter.machines.dialogs import may
from datacenter.permissions.rights import lists, role_choices, role_given
from datacenter.sheets.sheet import Act, Column, Field, Sheet

WHY = _("Requires Permissions.Modify on the guest.")
_may = may("Permissions.Modify")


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


PERMISSIONS = Sheet(
    "permissions",
    _("Permissions"),
    "lock",
    (
        Column("ugid", _("Name"), "name"),
        Column("kind", _("Type"), "words"),
        Column("roleid", _("Role"), "name"),
        Column("path", _("Path"), "name"),
        Column("inherited", _("Inherited"), "flag"),
    ),
    _rows,
    (_("No permissions"), _("Only root@pam has access to this guest.")),
    (
        Act(
            "add",
            _("Add permission"),
            _("Add permission"),
            "PUT",
            "/access/acl",
            (
                Field("vmid", "", "hidden"),
                Field("who", _("User, group or API token"), "choice", choices="subjects"),
                Field("roleid", _("Role"), "choice", choices="roles", value="PVEVMUser"),
            ),
            given=_given,
            may=_may,
            why=WHY,
            icon="plus",
        ),
    ),
    (
        Act(
            "remove",
            _("Remove"),
            _("Remove permission"),
            "PUT",
            "/access/acl",
            (),
            ("vmid", "who", "roleid"),
            dangerous=True,
            fixed={"delete": "1"},
            given=_given,
            may=_may,
            why=WHY,
            applies=lambda row: not row["inherited"],
        ),
    ),
    role_choices,
)
