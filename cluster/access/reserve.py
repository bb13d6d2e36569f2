"""Reserves the last part of an access control file's maximum size for administrators. Pure."""

from __future__ import annotations

from cluster.access.permissions import Permissions
from cluster.access.user_cfg import UserConfig
from cluster.errors import Conflict
from cluster.message import Message

ORDINARY_KIB = 768
# For changes that must still work after another user has reached the ordinary limit.
ESSENTIAL_KIB = 896
_ADMINISTRATIVE = frozenset({"Permissions.Modify", "User.Modify", "Group.Allocate", "Sys.Modify"})


def check(path: str, before: bytes, after: bytes, users: UserConfig, caller: str, *, essential: bool) -> None:
    """Raises Conflict if the change grows the file into the reserve and the caller is not an administrator."""
    limit_kib = ESSENTIAL_KIB if essential else ORDINARY_KIB
    if len(after) <= max(len(before), limit_kib << 10):
        return
    rules = Permissions(users)
    if all(_ADMINISTRATIVE.isdisjoint(rules.held(caller, each)) for each in ("/access", "/access/groups")):
        raise Conflict(
            Message(
                "{path} is nearly full: space beyond {size} KiB is reserved for administrators. "
                "Delete unused API tokens, permissions or pools, or ask an administrator.",
                path=path,
                size=limit_kib,
            )
        )
