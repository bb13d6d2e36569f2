"""The store operations that create, delete, restore and purge a guest, together with everything that refers to it.

Each result is one atomic change. The store refuses it with ESTALE if a file has changed since; compute it again then.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from cluster.access import pools, reserve, user_cfg
from cluster.access.names import ROOT, split_token
from cluster.access.permissions import Held, Permissions
from cluster.access.privileges import NO_ACCESS
from cluster.access.user_cfg import UserConfig
from cluster.message import Message
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Remove, Rename, Write
from cluster.replica.tree import Tree
from cluster.replication import orphans
from cluster.replication.records import unchanged
from cluster.store_files import advance_grants, guest_rights
from cluster.store_files.catalog import ARCHIVED_GUESTS, ARCHIVED_TRASH, FILES, GUEST_FIREWALL, TRASH_RIGHTS
from cluster.store_files.declaration import Deletion
from cluster.store_files.guest_rights import TRASH_SUFFIX, Entry, GuestRights, describe

_TRASHED = {f".{each.pattern.rpartition('.')[2]}": each.pattern for each in FILES if each.deletion is Deletion.TRASH}


@dataclass(frozen=True, slots=True)
class Change:
    """`notes` and `warnings` are for the task log."""

    operations: list[AnyOperation]
    notes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def created(tree: Tree, guest_id: int, path: str, data: bytes, *, user: str, pool: str = "") -> Change:
    """The ACL entries on the ID stay, and are reported. Raises NotFound for an unknown pool."""
    orphans.check_unreserved(tree, guest_id)
    stored = tree.read(user_cfg.PATH) or b""
    users = user_cfg.parse(stored) if pool else guest_rights.users_naming(stored, guest_id)
    if pool:
        pools.pool(users, pool)
    found, granted = guest_rights.of(users, guest_id), advance_grants.recorded(tree, guest_id)
    if found.pool and not pool and (found.pool == granted.pool or _depends_on_pool(users, guest_id, user)):
        pool = found.pool
    rights = _set_rights(tree, users, guest_id, GuestRights(found.acl, pool), user)
    change = Change(
        [_parent_of(path), Write(path, data, create=True), *rights, *advance_grants.used_up(tree, guest_id)]
    )
    change.operations.extend(_copied(tree, guest_id, GUEST_FIREWALL, advance_grants.FIREWALL))
    if found.pool and found.pool == pool:
        change.notes.append(Message("ID {id} is already in pool {pool}.", id=guest_id, pool=pool))
    elif found.pool:
        change.notes.append(
            Message("Removed the old entry for ID {id} from pool {pool}.", id=guest_id, pool=found.pool)
        )
    owner = split_token(user)[0]
    own = {user, owner, *(f"@{each}" for each in users.groups_of(owner))}
    if expected := [each for each in found.acl if each in granted.acl or each.subject in own]:
        change.notes.append(
            Message(
                "Existing permissions on /vms/{id} apply to this guest: {acl}.", id=guest_id, acl=describe(expected)
            )
        )
    if stale := [each for each in found.acl if each not in granted.acl and each.subject not in own]:
        change.warnings.append(_unexpected(guest_id, describe(stale)))
    had_guest = stale or tree.find(advance_grants.USED.format(guest=guest_id))
    for pattern in _TRASHED.values():
        if tree.read(file := pattern.format(guest=guest_id)):
            message = Message("{path} already existed and may be meant for another guest. Review it.", path=file)
            (change.warnings if had_guest else change.notes).append(message)
    return change


def joined_pool(tree: Tree, guest_id: int, pool: str, user: str) -> list[AnyOperation]:
    """For an existing guest. Raises NotFound for an unknown pool, and Conflict if the guest is in another one."""
    users = user_cfg.parse(tree.read(user_cfg.PATH) or b"")
    if str(guest_id) in pools.pool(users, pool).guests:
        return []
    pools.put_in(users, pool, [str(guest_id)], ())
    return _write_users(tree, users, user)


def rolled_back(tree: Tree, guest_id: int) -> list[AnyOperation]:
    """Undoes a creation. What was set up for the ID beforehand stays."""
    users = guest_rights.users_naming(tree.read(user_cfg.PATH), guest_id)
    before = GuestRights(guest_rights.acl_of(users, guest_id), advance_grants.used(tree, guest_id).pool)
    return [
        Remove(_config_path(tree, guest_id)),
        *_copied(tree, guest_id, advance_grants.FIREWALL, GUEST_FIREWALL),
        Remove(advance_grants.FIREWALL.format(guest=guest_id), missing_ok=True),
        *_set_rights(tree, users, guest_id, before, ROOT),
        *advance_grants.reinstated(tree, guest_id),
    ]


def deleted(tree: Tree, guest_id: int, *, trash: str = "", purge: bool = False) -> list[AnyOperation]:
    """`trash` is the config's path in the trash. Without it, nothing of the guest is kept."""
    config = _config_path(tree, guest_id)
    operations = [unchanged(tree, config)]
    if trash:
        rights = guest_rights.of(guest_rights.users_naming(tree.read(user_cfg.PATH), guest_id), guest_id)
        operations += [_parent_of(trash), Expect(trash, ""), Write(trash + TRASH_SUFFIX, guest_rights.render(rights))]
    operations.append(Rename(config, trash) if trash else Remove(config))
    for suffix, pattern in _TRASHED.items():
        operations.append(unchanged(tree, path := pattern.format(guest=guest_id)))
        if tree.read(path) is not None:
            operations.append(Rename(path, trash + suffix) if trash else Remove(path))
    for file in FILES:
        if file.deletion is Deletion.DELETE:
            paths = _existing(tree, file.pattern.format(node="*", guest=guest_id))
            operations += [Remove(path, missing_ok=True) for path in paths]
        if file.without_guest:
            # Also guards a file that does not name the guest, because a concurrent change may add a reference.
            operations.append(unchanged(tree, file.pattern))
            data = file.without_guest(before := tree.read(file.pattern) or b"", guest_id)
            if purge and file.without_purged_guest:
                data = file.without_purged_guest(data, guest_id)
            if data != before:
                operations.append(Write(file.pattern, data))
    return operations


def restored(tree: Tree, guest_id: int, trash: str, path: str, user: str) -> Change:
    """Moves the config from `trash` to `path`. ACL entries that the ID has now stay, and win over the recorded ones."""
    orphans.check_unreserved(tree, guest_id)
    change = Change([_parent_of(path), Expect(path, ""), Rename(trash, path)])
    for suffix, pattern in _TRASHED.items():
        if tree.find(trash + suffix):
            target = pattern.format(guest=guest_id)
            change.operations.extend([_parent_of(target), Rename(trash + suffix, target)])
    users = user_cfg.parse(tree.read(user_cfg.PATH) or b"")
    rights, report = restored_rights(users, guest_id, _rights_in_trash(tree, users, guest_id, trash))
    change.operations.extend(
        [
            unchanged(tree, trash + TRASH_SUFFIX),
            Remove(trash + TRASH_SUFFIX, missing_ok=True),
            *_set_rights(tree, users, guest_id, rights, user),
            *advance_grants.used_up(tree, guest_id),
        ]
    )
    return Change(change.operations, report.notes, report.warnings)


def restored_rights(users: UserConfig, guest_id: int, recorded: GuestRights) -> tuple[GuestRights, Change]:
    """The rights of a guest that returns to its ID, and the notes and warnings about them."""
    current, change = guest_rights.of(users, guest_id), Change([])
    valid, subjects = guest_rights.still_valid(users, recorded), {each.subject for each in current.acl}
    acl = (*current.acl, *(each for each in valid.acl if each.subject not in subjects))
    if skipped := [each for each in recorded.acl if each not in acl]:
        change.notes.append(Message("These permissions were not restored: {acl}.", acl=describe(skipped)))
    if recorded.pool != valid.pool:
        change.notes.append(Message("Pool {pool} no longer exists.", pool=recorded.pool))
    if newer := [each for each in current.acl if each not in recorded.acl]:
        change.warnings.append(_unexpected(guest_id, describe(newer)))
    if current.pool not in ("", valid.pool):
        change.warnings.append(
            Message(
                "Guest {id} is not in pool {pool}, which listed its ID. Add it again if needed.",
                id=guest_id,
                pool=current.pool,
            )
        )
    return GuestRights(acl, valid.pool), change


def purged(trash: str) -> list[AnyOperation]:
    return [Remove(trash + suffix, missing_ok=True) for suffix in ("", TRASH_SUFFIX, *_TRASHED)]


def held_in_trash(tree: Tree, users: UserConfig, guest_id: int, trash: str, auth_id: str) -> Held:
    """The privileges on a deleted guest come from its own ACL entries and pool. Entries on the ID only restrict them.

    Once another guest has the ID, only NoAccess does, which that guest's administrator cannot assign."""
    rights = guest_rights.still_valid(users, _rights_in_trash(tree, users, guest_id, trash))

    def held(acl: tuple[Entry, ...]) -> Held:
        config = guest_rights.applied(users, guest_id, GuestRights(acl, rights.pool))
        return Permissions(config).held(auth_id, f"/vms/{guest_id}")

    own, on_id = held(rights.acl), guest_rights.acl_of(users, guest_id)
    newer = [each for each in on_id if each.role == NO_ACCESS or guest_id not in tree.guests]
    allowed = held((*newer, *rights.acl)) if own and newer else own
    return {privilege: below for privilege, below in own.items() if privilege in allowed}


def trash_records(tree: Tree) -> list[str]:
    """Includes the records of removed nodes' guests."""
    patterns = (TRASH_RIGHTS.pattern, f"{ARCHIVED_GUESTS}/*{TRASH_SUFFIX}", f"{ARCHIVED_TRASH}/*{TRASH_SUFFIX}")
    return [path for each in patterns for path in _existing(tree, each.format(node="*"))]


def pruned_trash(tree: Tree, users: UserConfig) -> Iterator[tuple[str, bytes]]:
    """The records that name a deleted user, group, token, role or pool, without it: the name may be used again."""
    for path in trash_records(tree):
        recorded = guest_rights.parse(tree.read(path))
        if (valid := guest_rights.still_valid(users, recorded)) != recorded:
            yield path, guest_rights.render(valid)


def _rights_in_trash(tree: Tree, users: UserConfig, guest_id: int, trash: str) -> GuestRights:
    if (record := tree.read(trash + TRASH_SUFFIX)) is not None:
        return guest_rights.parse(record)
    # Quire 0.3.0 wrote no record, and left the rights on the ID.
    if guest_id in tree.guests:
        return GuestRights()
    left, newer = guest_rights.of(users, guest_id), advance_grants.recorded(tree, guest_id)
    used = advance_grants.used(tree, guest_id)
    acl = tuple(each for each in left.acl if each not in newer.acl + used.acl)
    return GuestRights(acl, "" if left.pool in (newer.pool, used.pool) else left.pool)


def _depends_on_pool(users: UserConfig, guest_id: int, user: str) -> bool:
    """Whether the creator would lose the new guest if its ID left its pool."""
    outside = guest_rights.applied(users, guest_id, GuestRights(guest_rights.acl_of(users, guest_id)))
    return "VM.Allocate" not in Permissions(outside).held(user, f"/vms/{guest_id}")


def _set_rights(tree: Tree, users: UserConfig, guest_id: int, rights: GuestRights, user: str) -> list[AnyOperation]:
    if rights == guest_rights.of(users, guest_id):
        return []
    return _write_users(tree, guest_rights.applied(users, guest_id, rights), user)


def _write_users(tree: Tree, users: UserConfig, user: str) -> list[AnyOperation]:
    data = user_cfg.render(users)
    reserve.check(user_cfg.PATH, tree.read(user_cfg.PATH) or b"", data, users, user, essential=True)
    return [unchanged(tree, user_cfg.PATH), Write(user_cfg.PATH, data)]


def _unexpected(guest_id: int, acl: str) -> str:
    return Message(
        "Permissions on /vms/{id} now apply to this guest, but may be meant for another one: {acl}. "
        "Review them under Permissions.",
        id=guest_id,
        acl=acl,
    )


def _existing(tree: Tree, pattern: str) -> list[str]:
    """The files that match a path with `*` in it."""
    paths = [""]
    for part in pattern.split("/"):
        if "*" in part:
            paths = [
                f"{at}/{one.name}" for at in paths for one in tree.listing(at) or () if fnmatchcase(one.name, part)
            ]
        else:
            paths = [f"{at}/{part}" for at in paths]
    return [path[1:] for path in paths if tree.read(path) is not None]


def _copied(tree: Tree, guest_id: int, source: str, target: str) -> list[AnyOperation]:
    """Takes path patterns. Deletes the target if the source is missing."""
    source, target = source.format(guest=guest_id), target.format(guest=guest_id)
    if (data := tree.read(source)) is None:
        return [unchanged(tree, source), Remove(target, missing_ok=True)]
    return [unchanged(tree, source), _parent_of(target), Write(target, data)]


def _config_path(tree: Tree, guest_id: int) -> str:
    return tree.path_of(tree.guests[guest_id].inode)


def _parent_of(path: str) -> Mkdir:
    return Mkdir(path.rpartition("/")[0], parents=True)
