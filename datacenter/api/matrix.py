"""Which built-in roles satisfy an endpoint's permission, for the API page and the manual."""

from __future__ import annotations

from cluster.access.privileges import BUILT_IN
from datacenter.api.permission import PUBLIC, SIGNED_IN, Combined, Permission, Privileged, Who, Within


def suffices(permission: Permission, held: frozenset[str]) -> bool:
    """Whether a signed-in user with these privileges on `/` passes the check."""
    if isinstance(permission, Combined):
        each = [suffices(part, held) for part in permission.parts]
        return all(each) if permission.word == "and" else any(each)
    if isinstance(permission, Privileged):
        wanted = set(permission.privileges)
        return bool(wanted & held) if permission.any else wanted <= held
    return permission in (PUBLIC, SIGNED_IN) or isinstance(permission, Within)


def roles(permission: Permission) -> list[str]:
    """The built-in roles that grant the permission. Empty if it does not depend on roles alone."""
    if isinstance(permission, Who | Within) or suffices(permission, frozenset()):
        return []
    return [role for role, held in BUILT_IN.items() if suffices(permission, held)]
