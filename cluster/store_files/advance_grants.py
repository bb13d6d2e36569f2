"""Records the ACL entries that were granted on a free guest ID.

In `user.cfg` they look the same as entries that a deleted guest left behind, as Quire 0.3.0 and `rm` do.
"""

from __future__ import annotations

from collections.abc import Collection

from cluster.access.user_cfg import UserConfig
from cluster.replica.tree import Tree
from cluster.store_files import guest_rights
from cluster.store_files.guest_rights import Entry, GuestRights

PATTERN = "priv/advance-grants/{guest}"


def recorded(tree: Tree, guest_id: int) -> frozenset[Entry]:
    return frozenset(guest_rights.parse(tree.read(PATTERN.format(guest=guest_id))).acl)


def noted(
    tree: Tree, users: UserConfig, acl_path: str, subjects: Collection[str], roles: Collection[str]
) -> dict[str, bytes | None]:
    """The files to write (None: delete) after these roles were granted or revoked in `users`."""
    guest_id = guest_rights.guest_of(acl_path)
    if guest_id is None or guest_id in tree.guests:
        return {}
    known, current = recorded(tree, guest_id), guest_rights.of(users, guest_id).acl
    acl = tuple(each for each in current if each in known or (each.subject in subjects and each.role in roles))
    return {PATTERN.format(guest=guest_id): guest_rights.render(GuestRights(acl)) if acl else None}
