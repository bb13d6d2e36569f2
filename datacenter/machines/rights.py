"""A guest's Permissions section."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.machines import listed
from datacenter.machines.dialogs import on_guest
from datacenter.permissions.of_object import permissions_table


async def _pools(request: Any) -> list[str]:
    machine, _figures = await listed.machine(request, int(request.resolver_match.kwargs["vmid"]))
    return [machine["pool"]]


PERMISSIONS = permissions_table(
    "/vms",
    "vmid",
    _pools,
    role="PVEVMUser",
    guard=on_guest("Permissions.Modify", _("Requires Permissions.Modify on the guest.")),
    hint=_("Only root@pam has access to this guest."),
)
