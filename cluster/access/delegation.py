"""The limits on ACL changes by a user who administers a guest, storage or pool but lacks Permissions.Modify. Pure."""

from __future__ import annotations

from collections.abc import Collection

from cluster.access.names import ROOT
from cluster.access.permissions import Held, Permissions
from cluster.access.privileges import BUILT_IN, CAPABILITIES, PRIVILEGES
from cluster.access.user_cfg import UserConfig
from cluster.errors import Forbidden
from cluster.message import Message

MODIFY = "Permissions.Modify"
_ALLOCATE = {"storage": "Datastore.Allocate", "vms": "VM.Allocate", "pool": "Pool.Allocate"}
# The privileges that have an effect on each kind of object.
_EFFECTIVE = {
    "storage": CAPABILITIES["storage"],
    "vms": CAPABILITIES["vms"],
    "pool": CAPABILITIES["storage"] | CAPABILITIES["vms"] | BUILT_IN["PVEPoolAdmin"],
}


def may_edit(held: Held, path: str) -> bool:
    """Whether these privileges on `path` allow listing and changing its ACL entries at all."""
    return MODIFY in held or _ALLOCATE.get(_kind(path)) in held


def check_role(held: Held, path: str, role: str, privileges: frozenset[str], *, propagate: bool) -> None:
    """Raises Forbidden unless the caller holds everything that the role grants."""
    if not privileges and MODIFY not in held:  # like NoAccess, any empty role cancels the inherited ones
        raise Forbidden(Message("Permission check failed ({path}, {names})", path=path, names=MODIFY))
    if not privileges <= held.keys():
        raise Forbidden(Message("Role {role} has privileges that you do not have on {path}.", role=role, path=path))
    has_children = _kind(path) not in ("vms", "storage")
    if propagate and has_children and not all(held[each] for each in privileges):
        raise Forbidden(
            Message("Your privileges on {path} do not propagate. Grant the role without propagation.", path=path)
        )


def check_effect(before: UserConfig, after: UserConfig, caller: str, path: str, subjects: Collection[str]) -> None:
    """Raises Forbidden if anyone gains or loses a privilege that the caller lacks.

    An entry replaces inherited ones, so adding a small role can demote an administrator, and removing one can promote.
    """
    old, new = Permissions(before), Permissions(after)
    nested = sorted(each for each in (f"/pool/{name}" for name in before.pools) if each.startswith(f"{path}/"))
    affected = _affected(before, old, subjects)
    for place in (path, *nested):
        lacking = _EFFECTIVE.get(_kind(path), PRIVILEGES) - old.held(caller, place).keys()
        for user in affected:
            if changed := lacking & (old.held(user, place).keys() ^ new.held(user, place).keys()):
                raise Forbidden(
                    Message(
                        "This change would grant or revoke {privilege} on {path}, which you do not have.",
                        privilege=min(changed),
                        path=place,
                    )
                )


def _affected(config: UserConfig, rules: Permissions, subjects: Collection[str]) -> list[str]:
    """The subjects' users and tokens. Group members without entries of their own count once per set of groups."""
    named = {ROOT, *subjects, *(subject for entries in config.lists.values() for subject in entries)}
    users = {each for each in subjects if not each.startswith("@")}
    users.update(*(group.users for name, group in config.groups.items() if f"@{name}" in subjects))
    return list({user if user in named else tuple(rules.groups_of(user)): user for user in sorted(users)}.values())


def _kind(path: str) -> str:
    """`vms` for `/vms/100`, but empty for `/vms`."""
    return path.split("/")[1] if path.count("/") > 1 else ""
