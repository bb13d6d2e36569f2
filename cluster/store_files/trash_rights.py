"""Applies revocations on a guest ID to the rights that are recorded for its guests in the trash."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from cluster.access import delegation
from cluster.access.permissions import Held, Permissions
from cluster.access.user_cfg import UserConfig
from cluster.errors import Forbidden
from cluster.message import Message
from cluster.replica.tree import Tree
from cluster.store_files import guest_lifecycle, guest_rights
from cluster.store_files.guest_rights import TRASH_SUFFIX, GuestRights


@dataclass(frozen=True, slots=True)
class _Record:
    path: str
    guest_id: int
    rights: GuestRights


def revoked(
    tree: Tree, users: UserConfig, acl_path: str, subjects: Collection[str], roles: Collection[str], user: str
) -> dict[str, bytes]:
    """The records to write, without these entries. `users` is the state before the change. Raises Forbidden.

    If the ID itself has such an entry, the request is about that one: a record keeps its NoAccess entries, and is
    skipped if the user may not change it."""
    on_id = any(role in roles for each in subjects for role in users.lists.get(acl_path, {}).get(each, ()))
    roles = [each for each in roles if users.role(each) or not on_id]
    files = {}
    for record in _records(tree, users, {acl_path.removeprefix("/vms/")}):
        acl = tuple(each for each in record.rights.acl if each.subject not in subjects or each.role not in roles)
        if acl == record.rights.acl:
            continue
        rights = GuestRights(acl, record.rights.pool)
        try:
            if delegation.MODIFY not in _demand(tree, users, record, user):
                before, after = (guest_rights.applied(users, record.guest_id, each) for each in (record.rights, rights))
                delegation.check_effect(before, after, user, acl_path, subjects)
            files[record.path] = guest_rights.render(rights)
        except Forbidden:
            if not on_id:
                raise
    return files


def left_pool(
    tree: Tree, users: UserConfig, members: Collection[str], pools: Collection[str], user: str
) -> Iterator[tuple[str, str, bytes]]:
    """The ID, path and new content of each record that the user may remove from one of these pools."""
    permissions = Permissions(users)
    for record in _records(tree, users, set(members)):
        if (
            record.rights.pool in pools
            and "Pool.Allocate" in permissions.held(user, f"/pool/{record.rights.pool}")
            and delegation.may_edit(_held(tree, users, record, user), f"/vms/{record.guest_id}")
        ):
            yield str(record.guest_id), record.path, guest_rights.render(GuestRights(record.rights.acl))


def _records(tree: Tree, users: UserConfig, ids: Collection[str]) -> Iterator[_Record]:
    for path in guest_lifecycle.trash_records(tree):
        name = path.rpartition("/")[2].partition("-")[0]
        if name in ids and (guest_id := guest_rights.guest_of(name)):
            yield _Record(path, guest_id, guest_rights.still_valid(users, guest_rights.parse(tree.read(path))))


def _held(tree: Tree, users: UserConfig, record: _Record, user: str) -> Held:
    return guest_lifecycle.held_in_trash(tree, users, record.guest_id, record.path.removesuffix(TRASH_SUFFIX), user)


def _demand(tree: Tree, users: UserConfig, record: _Record, user: str) -> Held:
    if not delegation.may_edit(held := _held(tree, users, record, user), f"/vms/{record.guest_id}"):
        raise Forbidden(
            Message(
                "Your permissions on /vms/{guest_id} do not apply to the deleted guest that had this ID.",
                guest_id=record.guest_id,
            )
        )
    return held
