"""Plans a restore as one ordinary change. The catalog names the rule for each path."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from cluster.control.store_requests import Returning, Skipped
from cluster.errors import InvalidInput, NotFound
from cluster.message import Message
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write, digest_of
from cluster.replica.tree import Tree
from cluster.store_files.catalog import FILES, declaration_of, guest_of
from cluster.store_files.declaration import Restore, StoreFile
from cluster.store_files.restore import accounts, entries, members, users
from cluster.store_files.restore.draft import Draft
from cluster.store_files.restore.guests import (
    Guest,
    find_guests,
    name_lost_references,
    restore_guest,
    without_former_guests,
)
from cluster.store_files.restore.nodes import Nodes, find_nodes, with_current_nodes
from cluster.store_files.restore.past import FOLDER, Past, content_in

BYTES_MAX = 3 << 20  # of one change

NEVER: Mapping[Restore, str] = {
    Restore.CREDENTIALS: Message("Keys, certificates, passwords, tokens and sessions are never restored."),
    Restore.STATE: Message("Quire's records of the cluster's state are never restored."),
}
_UNKNOWN_PRIVATE = Message(
    "Quire does not restore unknown private files, because they may hold a revoked key. "
    "To print the earlier content, run: pvecm store show PATH@REVISION"
)
# Each rule gets the earlier content and returns the content to write. A missing file is empty.
_RULES: Mapping[Restore, Callable[[Draft, bytes], bytes]] = {
    Restore.USERS: users.restored,
    Restore.STORAGES: entries.storages,
    Restore.REALMS: entries.realms,
    Restore.ALERTS: entries.alert_settings,
    Restore.METRIC_SERVERS: entries.metric_servers,
    Restore.FENCE_DEVICES: entries.fence_devices,
    Restore.OPTIONS: entries.options,
    Restore.HA_RESOURCES: entries.ha_resources,
    Restore.REPLICATION: entries.replication_jobs,
    Restore.COROSYNC: members.corosync,
    Restore.CEPH: members.ceph_settings,
}


@dataclass(frozen=True, slots=True)
class Plan:
    operations: list[AnyOperation]
    skipped: list[Skipped]
    returning: list[Returning]
    removed_accounts: list[str]
    warnings: list[str]
    refusal: str  # the user asked for particular files, and none of them can be restored

    @property
    def paths(self) -> list[str]:
        return sorted({each.path for each in self.operations if isinstance(each, Write | Remove | Mkdir)})

    @property
    def deleted(self) -> list[str]:
        added = {each.path for each in self.operations if isinstance(each, Write | Mkdir)}
        return [path for path in self.paths if path not in added]

    @property
    def digest(self) -> str:
        """Of what the user agrees to. The skipped files are not part of it, because live state changes all the time."""
        return digest_of(repr((self.paths, self.deleted, self.returning, self.removed_accounts)).encode())


def plan_restore(tree: Tree, scope: str | None, running: Collection[int], issued_until_s: int, past: Past) -> Plan:
    """`scope` is a normalized path, or None for all files of a discarded change. `running` are guest IDs.
    `issued_until_s` bounds the issue times of the existing tickets.

    Raises NotFound for expired content, Conflict for an invalid corosync.conf, and InvalidInput beyond the size limit.
    """
    draft = Draft(tree, past, scope or "", running)
    nodes, guests = find_nodes(draft), find_guests(draft)
    guests = {guest_id: restore_guest(draft, nodes, guest) for guest_id, guest in sorted(guests.items())}
    draft.later_guests = {guest_id for guest_id, guest in guests.items() if guest.now and not guest.is_same}
    paths = {each for path in past.changed for each in (path, nodes.path_now(path)) if draft.covers(each)}
    for path in sorted(paths | set(map(nodes.path_now, paths))):
        _restore_path(draft, nodes, guests, path)
    name_lost_references(draft)
    accounts.settle(draft, issued_until_s)

    operations = draft.operations()
    if sum(len(each.data) for each in operations if isinstance(each, Write)) > BYTES_MAX:
        raise InvalidInput(
            Message(
                "The restore would change more than {size} MiB. Restore one directory at a time.", size=BYTES_MAX >> 20
            )
        )
    # A rule may write a file that is not restored by itself, such as the password of a storage that returns.
    reported = (
        each
        for each in draft.skipped
        if each["path"] not in draft.contents or each["reason"] not in (*NEVER.values(), _UNKNOWN_PRIVATE)
    )
    skipped, refusal = sorted(reported, key=lambda each: each["path"]), ""
    if skipped and not operations and (scope is None or FOLDER not in (past.content(scope), content_in(tree, scope))):
        refusal = Message("{path} cannot be restored. {reason}", path=skipped[0]["path"], reason=skipped[0]["reason"])
    return Plan(operations, skipped, draft.returning, draft.removed_accounts, draft.warnings, refusal)


def _never(declared: StoreFile) -> str:
    is_unknown = declared.restore is Restore.CREDENTIALS and declared not in FILES
    return _UNKNOWN_PRIVATE if is_unknown else NEVER.get(declared.restore, "")


def _restore_path(draft: Draft, nodes: Nodes, guests: Mapping[int, Guest], path: str) -> None:
    declared, source, now = declaration_of(path), nodes.path_then(path), content_in(draft.tree, path)
    is_former_name = source is None and nodes.path_now(path) != path
    if declared.restore is Restore.GUEST or is_former_name:
        return
    reason = _never(declared) or ("" if source else nodes.skip_reason(path))
    if declared.restore is Restore.WITH_GUEST and (guest := guests.get(guest_of(path) or 0)):
        reason = guest.skip_reason()
    try:
        then = draft.past.content(source or path)
    except NotFound:
        if not reason:
            raise
        draft.skip(path, reason)  # expired content that is not needed must not stop the restore
        return
    if then == now:
        return
    is_folder = FOLDER in (then, now)
    if reason:
        if not is_folder or declared in FILES:  # a lock is a declared directory
            draft.skip(path, reason)
    elif is_folder and declared.restore is Restore.SETTINGS:
        draft.put(path, then)
    else:
        data = then if isinstance(then, bytes) else b""
        if data:
            data = without_former_guests(draft, guests.values(), path, with_current_nodes(draft, nodes, path, data))
        if rule := _RULES.get(declared.restore):
            data = rule(draft, data)
        elif declared.restore is Restore.ENTRIES:
            data = entries.with_own_secrets(draft, path, data)
        # The result is no file if it is empty, unless an empty file is what there was, or is.
        if data or then == b"":
            draft.put(path, data)
        elif now != b"" or not rule:
            draft.put(path, None)
