"""Archives the firewall, permissions and pool of a removed node's guests, and restores them on an undo.

The archive has copies. The originals stay on the ID, so that a guest is still protected if its config is recovered by
hand, or by a node that runs Quire 0.3.0."""

from __future__ import annotations

from dataclasses import replace

from cluster.access import user_cfg
from cluster.membership.host import Host
from cluster.membership.references import guests_in
from cluster.membership.tree_change import TreeChange
from cluster.message import Message
from cluster.store_files import advance_grants, guest_lifecycle, guest_rights
from cluster.store_files.catalog import ARCHIVED_GUESTS, GUEST_FIREWALL
from cluster.store_files.guest_rights import TRASH_SUFFIX, GuestRights

FIREWALL_BYTES_MAX = 512 << 10  # for all copies together: a removal must fit in one store command
_NOT_COPIED = b""


async def archived(host: Host, node: str, change: TreeChange) -> TreeChange:
    """Adds the copies for the guests that `change` archives."""
    ids = sorted(guests_in(source for source, _ in change.moved))
    users = user_cfg.parse(await _read(host, user_cfg.PATH) or b"")
    copies = {_path(node, each, TRASH_SUFFIX): guest_rights.render(guest_rights.of(users, each)) for each in ids}
    firewalls = {each: rules for each in ids if (rules := await _read(host, GUEST_FIREWALL.format(guest=each)))}
    size = 0
    for guest_id, rules in sorted(firewalls.items(), key=lambda each: len(each[1])):
        size += len(rules)
        copies[_path(node, guest_id, ".fw")] = rules if size <= FIREWALL_BYTES_MAX else _NOT_COPIED
    removed = tuple(path for path in change.removed if path not in copies)
    return replace(change, written={**change.written, **copies}, removed=removed)


async def restored(host: Host, node: str, change: TreeChange) -> tuple[TreeChange, list[str]]:
    """Adds what belongs to the guests that `change` restores. Also returns warnings."""
    expected, written, moved = dict(change.expected), dict(change.written), list(change.moved)
    ids = sorted(guests_in(target for _, target in moved))
    stored = await host.store_read(user_cfg.PATH)
    users = user_cfg.parse(written.get(user_cfg.PATH, stored.data if stored else b""))
    if ids:
        expected.setdefault(user_cfg.PATH, stored.digest if stored else "")
    changed, warnings = {}, []
    for guest_id in ids:
        current = guest_rights.of(users, guest_id)
        if grants := await _read(host, path := advance_grants.PATTERN.format(guest=guest_id)):
            moved.append((path, advance_grants.USED.format(guest=guest_id)))
        record = await _read(host, _path(node, guest_id, TRASH_SUFFIX))
        recorded = guest_rights.parse(record) if record else _left_on_id(current, guest_rights.parse(grants))
        rights, report = guest_lifecycle.restored_rights(users, guest_id, recorded)
        warnings += [*(f"/vms/{guest_id}: {note}" for note in report.notes), *report.warnings]
        if rights != current:
            changed[guest_id] = rights
        path = GUEST_FIREWALL.format(guest=guest_id)
        copy, present = await _read(host, _path(node, guest_id, ".fw")), await _read(host, path)
        if copy and copy != present:
            written[path] = copy
        if record and (warning := _firewall_warning(path, copy, present)):
            warnings.append(warning)
    if changed:
        written[user_cfg.PATH] = user_cfg.render(guest_rights.applied_to_all(users, changed))
    folder = ARCHIVED_GUESTS.format(node=node)
    copies = await host.store_paths(folder)
    return TreeChange(expected, tuple(moved), written, (*change.removed, *copies, folder)), warnings


def _left_on_id(current: GuestRights, newer: GuestRights) -> GuestRights:
    """Quire 0.3.0 archived no rights."""
    acl = tuple(each for each in current.acl if each not in newer.acl)
    return GuestRights(acl, "" if current.pool == newer.pool else current.pool)


def _firewall_warning(path: str, copy: bytes | None, present: bytes | None) -> str:
    if copy == _NOT_COPIED:
        return Message("{path} was too large to archive. Review the guest's firewall.", path=path)
    if not present or present == copy:
        return ""
    if copy:
        return Message("{path} was changed after the removal, and is replaced by the archived version.", path=path)
    return Message("{path} already existed and may be meant for another guest. Review it.", path=path)


def _path(node: str, guest_id: int, suffix: str) -> str:
    """Named as in the trash, so that revocations apply to both."""
    return f"{ARCHIVED_GUESTS.format(node=node)}/{guest_id}-removed.conf{suffix}"


async def _read(host: Host, path: str) -> bytes | None:
    stored = await host.store_read(path)
    return stored.data if stored else None
