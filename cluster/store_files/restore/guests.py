"""Finds out what has become of each guest, and restores its settings where it is now."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace

from cluster.guests import config, ownership
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind, series_name
from cluster.guests.properties import parse_properties
from cluster.message import Message, listed
from cluster.network.sdn import files as sdn
from cluster.store_files.catalog import declaration_of, guest_of, node_of, secrets_in
from cluster.store_files.declaration import Restore, WithoutGuest
from cluster.store_files.restore import guest_settings
from cluster.store_files.restore.draft import Draft
from cluster.store_files.restore.nodes import Nodes

IDS_SHOWN = 10


@dataclass(frozen=True, slots=True)
class Version:
    path: str
    data: bytes

    def parse(self) -> GuestConfig:
        return config.parse(self.data, Kind.CONTAINER if self.path.split("/")[2] == "lxc" else Kind.MACHINE)


@dataclass(frozen=True, slots=True)
class Guest:
    """A guest ID whose config has changed. `paths` are the places that the config has had, the latest one last."""

    guest_id: int
    paths: tuple[str, ...]
    then: Version | None
    now: Version | None
    is_same: bool  # both versions exist, and describe one guest

    def skip_reason(self) -> str:
        """Empty if the ID is in the same hands as it was."""
        if self.then is None:
            return Message("Guest {id} was created later, and stays.", id=self.guest_id) if self.now else ""
        if self.now is None:
            return Message("Guest {id} was deleted. Restore it from the trash or from a backup.", id=self.guest_id)
        return "" if self.is_same else Message("ID {id} may belong to another guest by now.", id=self.guest_id)


def find_guests(draft: Draft) -> dict[int, Guest]:
    past, paths = draft.past, dict[int, list[str]]()
    configs = {path: guest_id for path in past.changed if (guest_id := _config_id(path))}
    for path in sorted(configs):
        paths.setdefault(configs[path], []).append(path)
    interrupted = set(paths) if past.edits is None else set()
    for edit in past.edits or ():
        touched = [(configs[path], path, kind) for path, kind in edit.paths if path in configs]
        written = {guest_id for guest_id, _, kind in touched if kind == "file"}  # a move removes and writes
        interrupted.update(guest_id for guest_id, _, _ in touched if guest_id not in written)
        for guest_id, path, _ in touched:
            paths[guest_id] = [*(each for each in paths[guest_id] if each != path), path]
    return {guest_id: _guest(draft, guest_id, tuple(paths[guest_id]), guest_id in interrupted) for guest_id in paths}


def restore_guest(draft: Draft, nodes: Nodes, guest: Guest) -> Guest:
    """Returns the guest as the other files' rules must see it."""
    then, now = guest.then, guest.now
    places = [each.path for each in (now, then) if each]
    if not any(map(draft.covers, places)) or (then and now and then.data == now.data):
        return guest
    if now and (lock := now.parse().main.get("lock")) and guest.is_same:
        draft.skip(now.path, Message("Guest {id} is locked ({lock}).", id=guest.guest_id, lock=lock))
    elif then and (now is None or draft.scope in places) and _undo_manual_edits(draft, nodes, guest, then):
        return replace(guest, now=now or then, is_same=True)
    elif then and now and guest.is_same:
        before = now.parse()
        is_running = guest.guest_id in draft.running
        after, reasons = guest_settings.restored(then.parse(), before, secrets_in(now.path), is_running=is_running)
        for reason in reasons:
            draft.skip(now.path, reason)
        if after != before:
            draft.put(now.path, config.render(after))
        if after.pending and after.pending != before.pending:
            warning = Message(
                "Guest {id} is running, so some changes are pending until its restart.", id=guest.guest_id
            )
            draft.warnings.append(warning)
    else:
        draft.skip(places[0], guest.skip_reason())
    return guest


def without_former_guests(draft: Draft, guests: Collection[Guest], path: str, data: bytes) -> bytes:
    """Repeats in an earlier file what the deletions of guests have done to it: their IDs may be used again."""
    if (without := _without_guest(path)) is None:
        return data
    dropped, current = [], draft.read(path) or b""
    for guest in (each for each in guests if each.then and not each.is_same):
        if guest.now is None and without(current, guest.guest_id) != current:
            continue  # only its config was deleted, by hand
        if (cleaned := without(data, guest.guest_id)) != data:
            data = cleaned
            dropped.append(guest.guest_id)
    if dropped:
        ids = listed([str(each) for each in sorted(dropped)], IDS_SHOWN)
        draft.skip(path, Message("The references to deleted guests are left out: {ids}.", ids=ids))
    return data


def name_lost_references(draft: Draft) -> None:
    """Warns about the files that will no longer refer to a guest that stays."""
    for path in sorted(draft.contents):
        edits = [each for each in (_without_guest(path), declaration_of(path).without_purged_guest) if each]
        if not edits:
            continue
        current, result = draft.read(path) or b"", draft.result(path) or b""
        lost = [
            str(guest_id)
            for guest_id in sorted(draft.later_guests)
            if any(edit(current, guest_id) != current and edit(result, guest_id) == result for edit in edits)
        ]
        if lost:
            ids = listed(lost, IDS_SHOWN)
            warning = Message("These guests stay, but lose their entries in {path}: {ids}.", path=path, ids=ids)
            draft.warnings.append(warning)


def guests_using(draft: Draft, text: str, is_meant: Callable[[str], bool]) -> list[int]:
    """The guests that now refer to a volume for which `is_meant` holds. Only configs that contain `text` are parsed."""
    found, wanted = [], text.encode()
    for guest_id in sorted(draft.tree.guests):
        version = _current(draft, guest_id)
        if version is None or wanted not in version.data:
            continue
        if any(is_meant(each.volume) for each in ownership.references(version.parse(), guest_id)):
            found.append(guest_id)
    return found


def _guest(draft: Draft, guest_id: int, paths: tuple[str, ...], is_interrupted: bool) -> Guest:
    then = next((Version(path, data) for path in paths if (data := draft.past.read(path)) is not None), None)
    now, is_same = _current(draft, guest_id), False
    if then and now and then.path.split("/")[2] == now.path.split("/")[2]:
        is_same = (
            not is_interrupted
            or then.data == now.data
            or draft.past.is_only_edited_by_hand(paths)  # an editor may remove the file while it saves
            or bool(_identity(then.parse()) & _identity(now.parse()))  # back from the trash, for example
        )
    return Guest(guest_id, paths, then, now, is_same)


def _undo_manual_edits(draft: Draft, nodes: Nodes, guest: Guest, then: Version) -> bool:
    """Writes the whole earlier config, if no operation can have deleted a volume or snapshot that it names."""
    earlier, now = then.parse(), guest.now
    if "lock" in earlier.main or not draft.past.is_only_edited_by_hand(guest.paths) or (now and not guest.is_same):
        return False
    secrets = secrets_in(then.path)
    if now and secrets.values(now.data) - secrets.values(then.data):
        return False
    path = now.path if now else nodes.path_now(guest.paths[-1])
    returning = sorted(ownership.named_images(earlier) - (ownership.named_images(now.parse()) if now else set()))
    if node_of(path) not in nodes.current or any(guests_using(draft, each, each.__eq__) for each in returning):
        return False
    draft.put(path, then.data)
    if returning:
        draft.warnings.append(
            Message(
                "Guest {id} refers to these volumes again. Check that they still exist: {volumes}.",
                id=guest.guest_id,
                volumes=listed(returning),
            )
        )
    return True


def _identity(guest: GuestConfig) -> set[str]:
    """What was generated for this guest alone: a VM's UUID, or a container's MAC addresses."""
    if guest.kind is Kind.MACHINE:
        return {parse_properties(guest.main.get("smbios1", "")).get("uuid", "")} - {""}
    nics = (parse_properties(value) for key, value in guest.main.items() if series_name(key) == "net")
    return {each.get("hwaddr", "") for each in nics} - {""}


def _current(draft: Draft, guest_id: int) -> Version | None:
    guest = draft.tree.guests.get(guest_id)
    return Version(draft.tree.path_of(guest.inode), draft.tree.entries[guest.inode].data or b"") if guest else None


def _config_id(path: str) -> int | None:
    guest_id = guest_of(path) if declaration_of(path).restore is Restore.GUEST else None
    return guest_id if path.endswith(f"/{guest_id}.conf") else None  # 0100.conf is not a guest


def _without_guest(path: str) -> WithoutGuest | None:
    return _without_forwards if path == sdn.PATHS["port-forwards"] else declaration_of(path).without_guest


def _without_forwards(data: bytes, guest_id: int) -> bytes:
    path = sdn.PATHS["port-forwards"]
    return sdn.without_forwards_to({path: data}.get, [guest_id]).get(path, data)
