"""Records the ACL entries and the pool membership that were granted on a free guest ID.

In `user.cfg` they look the same as entries that a deleted guest left behind, as Quire 0.3.0 and `rm` do.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from cluster.access.permissions import Permissions
from cluster.access.user_cfg import UserConfig
from cluster.message import Message
from cluster.replica.operations import AnyOperation, Remove, Rename
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged
from cluster.store_files import guest_rights
from cluster.store_files.guest_rights import GuestRights

PATTERN = "priv/advance-grants/{guest}"
USED = PATTERN + ".used"  # the record after a guest was created, kept for a rollback
FIREWALL = PATTERN + ".fw"  # the firewall config that the ID had before the creation, kept for a rollback
_GRANTING = frozenset({"Permissions.Modify", "VM.Allocate"})


def recorded(tree: Tree, guest_id: int) -> GuestRights:
    return guest_rights.parse(tree.read(PATTERN.format(guest=guest_id)))


def used(tree: Tree, guest_id: int) -> GuestRights:
    return guest_rights.parse(tree.read(USED.format(guest=guest_id)))


def used_up(tree: Tree, guest_id: int) -> list[AnyOperation]:
    """A grant is for one guest, however that guest disappears later."""
    return _moved(tree, PATTERN.format(guest=guest_id), USED.format(guest=guest_id))


def reinstated(tree: Tree, guest_id: int) -> list[AnyOperation]:
    """Undoes `used_up`."""
    return _moved(tree, USED.format(guest=guest_id), PATTERN.format(guest=guest_id))


def _moved(tree: Tree, source: str, target: str) -> list[AnyOperation]:
    if tree.find(source):
        return [unchanged(tree, source), Rename(source, target)]
    return [unchanged(tree, source), *([Remove(target, missing_ok=True)] if tree.find(target) else [])]


def noted(
    tree: Tree, users: UserConfig, acl_path: str, subjects: Collection[str], roles: Collection[str], user: str
) -> dict[str, bytes | None]:
    """The files to write (None: delete) after these roles were granted or revoked in `users`."""
    guest_id = guest_rights.guest_of(acl_path)
    if guest_id is None or guest_id in tree.guests:
        return {}
    if not _confirmable(tree, users, [guest_id], user):
        subjects = ()
    known, current = recorded(tree, guest_id), guest_rights.of(users, guest_id).acl
    acl = tuple(each for each in current if each in known.acl or (each.subject in subjects and each.role in roles))
    return dict([_file(guest_id, GuestRights(acl, known.pool))])


def noted_pool(
    tree: Tree, users: UserConfig, members: Collection[str], pool: str, user: str
) -> dict[str, bytes | None]:
    """The same, after these IDs were added to a pool, or removed from theirs if `pool` is empty."""
    ids = filter(None, (guest_rights.guest_of(f"/vms/{each}") for each in members))
    free = [each for each in ids if each not in tree.guests]
    if pool and free and _GRANTING.isdisjoint(Permissions(users).held(user, "/vms")):
        free = _confirmable(tree, users, free, user)
    return dict(_file(each, GuestRights(recorded(tree, each).acl, pool)) for each in free)


def warnings(tree: Tree, users: UserConfig) -> Iterator[str]:
    """One for each free ID with ACL entries that were not granted in advance."""
    for guest_id in sorted(set(filter(None, map(guest_rights.guest_of, users.lists))) - tree.guests.keys()):
        known = recorded(tree, guest_id).acl
        if stale := [each for each in guest_rights.acl_of(users, guest_id) if each not in known]:
            yield Message(
                "/vms/{id} has no guest, but its permissions will apply to the next one: {acl}. "
                "Remove them, or add them again to confirm them.",
                id=guest_id,
                acl=guest_rights.describe(stale),
            )


def _confirmable(tree: Tree, users: UserConfig, ids: list[int], user: str) -> list[int]:
    """The administrator of a deleted guest must not use leftover rights to silence the warning about them."""
    confirmed = Permissions(guest_rights.applied_to_all(users, {each: recorded(tree, each) for each in ids}))
    return [each for each in ids if not _GRANTING.isdisjoint(confirmed.held(user, f"/vms/{each}"))]


def _file(guest_id: int, rights: GuestRights) -> tuple[str, bytes | None]:
    return PATTERN.format(guest=guest_id), None if rights == GuestRights() else guest_rights.render(rights)
