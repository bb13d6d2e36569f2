"""The Pool field of the dialogs that create, import, clone or restore a guest."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.storage_requests import Pools
from datacenter import gateway
from datacenter.machines import inventory
from datacenter.sheets.fields import Choices, Field, Select
from datacenter.sheets.privileges import Privileges

ALLOCATE = "VM.Allocate"
POOL = Field("pool", _("Pool"), "choice", choices="pools", value=None, optional=True, select=Select(hide_if_empty=True))
_NO_POOL = ("", _("No pool"))


async def pool_choices(request: Any, source_id: int | None = None) -> Choices:
    """The first choice is the default. Unless the user may use any ID, that is a pool, if possible the source's."""
    pools = await gateway.call(Pools(request.quire_user.username, for_new_guest=True))
    pools.sort(key=lambda pool: all(each["vmid"] != source_id for each in pool["guests"]))
    names = [each["poolid"] for each in pools]
    if not names:
        return ()
    privs = await Privileges.of(request)
    sufficient = (
        [] if privs.holds(ALLOCATE, "/vms") else [name for name in names if privs.holds(ALLOCATE, f"/pool/{name}")]
    )
    first = tuple((name, name) for name in sufficient)
    if first and not await _has_free_id(privs):
        return first
    return (*first, _NO_POOL, *((name, name) for name in names if name not in sufficient))


async def _has_free_id(privs: Privileges) -> bool:
    """Whether the user was granted an ID that has no guest yet."""
    granted = {path for path, held in privs.by_path.items() if path.startswith("/vms/") and ALLOCATE in held}
    return bool(granted - {f"/vms/{each.vmid}" for each in await inventory.configured(privs.user)})
