"""Previews for a storage or a mapping: the guests that use it, and those that could no longer start or fail over."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from cluster.availability.files import KINDS, Files
from cluster.control.preview_requests import Consequence, PreviewMapping, PreviewStorage
from cluster.devices.mappings import available_on
from cluster.guests.changes import next_start
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import volumes_of
from cluster.guests.host_resources import host_resources
from cluster.guests.keys import Kind
from cluster.guests.volume_ids import is_of_host, storage_of
from cluster.message import Message, joined
from cluster.model import NodeState
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.availability.inventory import guest_facts, places_without
from cluster.node.availability.report import Report
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.previews.exposure import lost_failover, newly_exposed
from cluster.node.previews.subjects import Subjects
from cluster.storage import definition, edits
from cluster.storage.definition import Storage

NAMED_MAX = 10
_CONTENT = {Kind.MACHINE: "images", Kind.CONTAINER: "rootdir"}


def _may_modify(rights: Rights, request: PreviewMapping) -> None:
    if not rights.may(request.user, f"/mapping/{request.kind}", "Mapping.Modify"):
        rights.demand(request.user, f"/mapping/{request.kind}/{request.name}", "Mapping.Modify")


@dataclass(frozen=True)
class _Change:
    """`before` and `after` are the nodes that the resource is configured for. `targets` could use it in a failover."""

    resource: str
    before: set[str]
    after: set[str]
    targets: set[str]
    reason: str  # for a guest that has no target left


@dataclass(frozen=True)
class ResourcePreviewHandlers:
    files: GuestFiles
    ha: Files
    report: Report
    nodes: Callable[[], Sequence[NodeState]]
    subjects: Subjects
    rights: Rights

    @handles(PreviewStorage, require.privilege("Datastore.Allocate", "/storage"))
    async def storage(self, request: PreviewStorage) -> list[Consequence]:
        name = request.storage
        old, new = _definitions(self.files.read(definition.PATH) or b"", request)
        before, after = self._nodes_of(old), self._nodes_of(new)
        active = {each.name for each in self.nodes() if (state := each.storage(name)) and state.active}
        targets = after - (before - active)
        reason = Message("Storage {storage} is not available on any other online node.", storage=name)
        if old and new and old.shared and not new.shared:
            targets, reason = set(), Message("Storage {storage} is no longer shared.", storage=name)
        users = await self._users(name, _storages)
        found = await self._of_change(_Change(name, before, after, targets, reason), users, request.user)
        dropped = set(old.content) - set(new.content) if old and new else set()
        for sid, guest in users.items():
            if _CONTENT[guest.kind] in dropped and self._requires(sid, guest, name):
                text = Message("The storage will no longer allow the content type of the guest's disks.")
                found.append({"level": "warning", "subject": sid, "text": text})
        return self.subjects.named(request.user, found)

    @handles(PreviewMapping, _may_modify)
    async def mapping(self, request: PreviewMapping) -> list[Consequence]:
        path, after = f"{request.kind}/{request.name}", set(request.nodes)
        before = {each.name for each in self.nodes() if path in available_on(self.files.read, each.name)}
        reason = Message("Mapping {name} has no entry for another online node.", name=path)
        users = await self._users(path, _mappings)
        found = await self._of_change(_Change(path, before, after, after, reason), users, request.user)
        return self.subjects.named(request.user, found)

    def _nodes_of(self, storage: Storage | None) -> set[str]:
        return {each.name for each in self.nodes() if storage and not storage.disabled and storage.is_for(each.name)}

    async def _users(self, resource: str, used_by: Callable[[GuestConfig], Iterable[str]]) -> dict[str, Found]:
        """By resource ID."""
        found = {}
        for guest_id in self.files.containing(resource.rpartition("/")[2].lower(), own_only=False):
            if self.files.kind(guest_id) and resource in used_by((guest := self.files.find(guest_id)).config):
                found[f"{KINDS[guest.kind.value]}:{guest_id}"] = guest
            await asyncio.sleep(0)  # parsing a thousand configs would stall the daemon
        return found

    def _requires(self, sid: str, guest: Found, resource: str) -> bool:
        """False if only an ISO image, a snippet, a snapshot or an unused disk refers to it."""
        facts = guest_facts(self.ha.tree, guest.node, sid)
        return resource in (*facts.storages, *facts.mappings)

    async def _of_change(self, change: _Change, users: dict[str, Found], user: str) -> list[Consequence]:
        failover, lost = await self._of_failover(change, user), change.before - change.after
        found: list[Consequence] = []
        for sid, guest in users.items():
            if guest.node in lost:
                names = {"node": guest.node, "name": change.resource}
                if self._requires(sid, guest, change.resource):
                    text = Message("Without {name}, the guest cannot start on {node}.", **names)
                else:
                    text = Message("The guest refers to a volume on {name}, which {node} can no longer use.", **names)
                found.append({"level": "warning", "subject": sid, "text": text})
                await asyncio.sleep(0)
        return [*found, *failover, {"level": "info", "text": self._usage(users, user)}]

    async def _of_failover(self, change: _Change, user: str) -> list[Consequence]:
        before, nodes, changed = self.report.inputs(), {each.name: each for each in self.nodes()}, {}
        if change.before <= change.targets:
            return []
        added = change.after - change.before  # their reports of what they lack predate the change
        for sid, guest in before.guests.items():
            if guest.places != () and (free := places_without(self.ha.tree, sid, guest.node, nodes, change.resource)):
                candidates = nodes.keys() - {guest.node} if free[0] is None else set(free[0])
                places = tuple(sorted(candidates & change.targets))
                unfit = {node: reason for node, reason in guest.unfit.items() if node not in added}
                changed[sid] = replace(guest, places=places, tie=change.reason, unfit=unfit)
        if not changed or not self.rights.may(user, "/", "Sys.Audit"):  # the simulation reveals nodes' state and rules
            return [lost_failover(sid, guest.tie) for sid, guest in changed.items() if not guest.places]
        return await newly_exposed(self.report, before, replace(before, guests=before.guests | changed), before.guests)

    def _usage(self, users: dict[str, Found], user: str) -> str:
        labels = [label for sid in users if (label := self.subjects.label(user, sid))][:NAMED_MAX]
        if not labels:
            return Message("Guests that use it: {count}.", count=len(users)) if users else Message("No guest uses it.")
        names = joined(labels, ", ")
        if more := len(users) - len(labels):
            names = Message("{names} and {count} more", names=names, count=more)
        return Message("Used by {guests}.", guests=names)


def _definitions(data: bytes, request: PreviewStorage) -> list[Storage | None]:
    """Before and after the change. Raises NotFound, InvalidInput."""
    if request.values is None:
        proposed = edits.removed(data, request.storage)
    else:
        given = {key: text for key, text in request.values.items() if text}
        proposed = edits.changed(data, request.storage, given, request.values.keys() - given.keys())
    return [{one.name: one for one in definition.storages(each)}.get(request.storage) for each in (data, proposed)]


def _storages(config: GuestConfig) -> Iterator[str]:
    volumes = (*volumes_of(config), config.main.get("hookscript", ""))
    return (storage_of(each) for each in volumes if each and not is_of_host(each))


def _mappings(config: GuestConfig) -> Iterator[str]:
    return (each.mapping_path for each in host_resources(next_start(config).main))
