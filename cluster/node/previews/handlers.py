"""Handlers and permission checks for previews. They read only the store and the nodes' status."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from cluster.availability import rules
from cluster.availability.files import KINDS
from cluster.availability.reservations import Purpose, Reservations
from cluster.availability.resources import guest_of
from cluster.backup import coverage, record
from cluster.control import preview_requests as requests
from cluster.control.preview_requests import Consequence
from cluster.errors import Forbidden, wrong_field
from cluster.guests import creation, snapshots
from cluster.guests.changes import next_start
from cluster.guests.config import GuestConfig, parse
from cluster.guests.keys import Kind, series_name
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.volume_ids import storage_of
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.availability.service import Availability
from cluster.node.backup.jobs.files import JobFiles
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.provisioning import not_shared
from cluster.node.guests.status.listing import cores_and_memory
from cluster.node.previews import arrivals, backups, ha_rules
from cluster.node.previews.failover import FailoverPreview
from cluster.node.previews.subjects import Subjects
from cluster.node.replication.replicas import shared
from cluster.node.status.guest_states import state_on
from cluster.replication.volumes import local_disks

UNUSED_ID = 9_000_000_000  # above all guest IDs
COUNT_MAX = 100


def _may_create(rights: Rights, request: requests.PreviewNewGuest) -> None:
    if "VM.Allocate" not in rights.capabilities(request.user)["vms"]:
        raise Forbidden(Message("Permission check failed (/vms, {name})", name="VM.Allocate"))
    if request.source is not None:
        rights.demand(request.user, f"/vms/{request.source}", "VM.Audit")
    if request.ha:
        require.audit(rights, request)


@dataclass(frozen=True)
class PreviewHandlers:
    files: GuestFiles
    jobs: JobFiles
    ha: Availability
    failover: FailoverPreview
    subjects: Subjects
    rights: Rights

    @handles(requests.PreviewChange, require.on_guest("VM.Audit"))
    async def change(self, request: requests.PreviewChange) -> list[Consequence]:
        found = self.files.find(request.vmid)
        old = next_start(found.config)
        new, sid = _changed(old, request.values), self.ha.files.sid(request.vmid) or ""
        [stored] = self.jobs.guests(only=request.vmid)
        backup = [*backups.of_change(self.jobs.read(), *(replace(stored, values=each.main) for each in (old, new)))]
        if stored.is_template:
            return backup
        may_audit = self._may_audit(request.user)
        failover = await self.failover.of_change(sid, found.node, old, new, request.lost_replica, may_audit=may_audit)
        if may_audit and (growth := _reserved(new) - _reserved(old)) > 0 and self._is_running(request.vmid):
            managed = [sid] if self.ha.files.is_managed(sid) else []
            failover += await self.failover.of_others(managed, found.node, new, growth)
        return self.subjects.named(request.user, [*failover, *backup])

    @handles(requests.PreviewRestore, require.on_guest("VM.Audit"))
    async def restore(self, request: requests.PreviewRestore) -> list[Consequence]:
        saved, disks = parse(request.config.encode(), self.files.find(request.vmid).config.kind), {}
        for key, volume in snapshots.volumes(saved, saved.main):
            value, storage = saved.main[key], storage_of(volume)
            if is_true(parse_properties(value, "file").get("backup"), series_name(key) != "mp"):
                disks[key] = value.replace(f"{storage}:", f"{request.storage or storage}:", 1)
        return await self.change(requests.PreviewChange(request.vmid, disks, request.user))

    @handles(requests.PreviewNewGuest, _may_create)
    async def new_guest(self, request: requests.PreviewNewGuest) -> list[Consequence]:
        node, may_audit = request.node, self._may_audit(request.user)
        if node not in self.ha.nodes():
            raise wrong_field("node", Message("There is no node {name}.", name=node[:64]))
        if not 0 < request.count <= COUNT_MAX:
            raise wrong_field("count", Message("must be at most {size}", size=COUNT_MAX))
        config = _changed(self._inherited(request), request.values)
        found = [*self._of_source(request, config), *self._of_memory(request, config)]
        sids = [f"{KINDS[config.kind.value]}:{UNUSED_ID + each}" for each in range(request.count)]
        if request.ha:
            found += await self.failover.under_ha(sids, node, config)
        else:
            found += self.failover.without_ha(sids[0], node, config)
        if may_audit and request.start:
            managed, memory = sids if request.ha else [], _reserved(config) * request.count
            found += self.subjects.named(request.user, await self.failover.of_others(managed, node, config, memory))
        guest_id = request.vmid if may_audit and request.vmid and request.count == 1 else UNUSED_ID
        guest = coverage.Guest(guest_id, config.kind.value, node, request.pool, config.main, record.parse(None))
        return [*found, backups.of_new_guest(self.jobs.read(), guest, may_audit=may_audit)]

    @handles(requests.PreviewHaState, require.audit)
    async def ha_state(self, request: requests.PreviewHaState) -> list[Consequence]:
        guest_id = guest_of(sid := self.ha.editor.sid(request.sid))
        self.rights.demand(request.user, f"/vms/{guest_id}", "VM.Audit")
        guest, found = self.files.find(guest_id), list[Consequence]()
        if not self.ha.report.inputs().is_online(guest.node):
            text = Message(
                "Node {node} is offline, so the guest's state is unknown. Failover may require manual confirmation.",
                node=guest.node,
            )
            return [{"level": "warning", "text": text}]
        is_running, config = self._is_running(guest_id), next_start(guest.config)
        if is_running and request.state in ("stopped", "disabled"):
            found.append({"level": "warning", "text": Message("The guest is running and will be shut down.")})
        elif not is_running and request.state == "started":
            found.append({"level": "warning", "text": Message("The guest is stopped and will be started.")})
        if request.state in ("disabled", "ignored"):
            return [*found, {"level": "info", "text": Message("In this state, the guest does not fail over.")}]
        found += await self.failover.under_ha([sid], guest.node, config)
        if request.state == "started":
            found += await self.failover.of_others([sid], guest.node, config, 0 if is_running else _reserved(config))
        return self.subjects.named(request.user, found)

    @handles(requests.PreviewHaRule, require.audit)
    async def ha_rule(self, request: requests.PreviewHaRule) -> list[Consequence]:
        data = rules.changed(self.ha.files.read(rules.PATH), request.rule, request.type, request.values)
        found = [each async for each in ha_rules.of_rule(self.ha.report, rules.parse(data)[0], request.rule)]
        return self.subjects.named(request.user, found)

    @handles(requests.PreviewColocation, require.on_guests("VM.Migrate"))
    async def colocation(self, request: requests.PreviewColocation) -> dict[str, str]:
        reservations, selected = Reservations(self.ha.files, "", Purpose.OPTIONAL), set(request.vmids)
        return {str(each): reason for each in sorted(selected) if (reason := reservations.separation(each, selected))}

    @handles(requests.PreviewArrivals, require.on_guests("VM.Migrate"))
    async def migrations(self, request: requests.PreviewArrivals) -> list[Consequence]:
        nodes, vmids, target = self.failover.nodes(), set(request.vmids), request.target
        if target not in self.ha.nodes():
            raise wrong_field("target", Message("There is no node {name}.", name=target[:64]))
        sizes = arrivals.memory_by_source(self.files, nodes, vmids)
        found = await arrivals.of_memory(self.failover.planning, self.files.node, sizes, target)
        if sizes and self._may_audit(request.user):
            found += await arrivals.of_failover(self.ha.report, nodes, vmids, target, sizes.total())
        return self.subjects.named(request.user, found)

    def _is_running(self, guest_id: int) -> bool:
        return any(state_on(node, guest_id) for node in self.failover.nodes())

    def _may_audit(self, user: str) -> bool:
        return self.rights.may(user, "/", "Sys.Audit")

    def _inherited(self, request: requests.PreviewNewGuest) -> GuestConfig:
        if request.source is None:
            return GuestConfig(Kind(request.type))
        source = self.files.find(request.source).config
        values = snapshots.settings_of(source, request.snapshot) if request.snapshot else source.main
        values = {key: value for key, value in values.items() if key != "lock" and series_name(key) != "unused"}
        copies = {key: f"{request.storage or storage_of(each)}:1" for key, each in snapshots.volumes(source, values)}
        return GuestConfig(source.kind, values | copies)

    def _of_source(self, request: requests.PreviewNewGuest, config: GuestConfig) -> Iterator[Consequence]:
        if request.source is None:
            return
        local = {storage_of(each.volume) for each in local_disks(config, shared(self.ha.files.tree))}
        if local and request.node != self.files.find(request.source).node:
            yield {"level": "bad", "text": not_shared(request.node, local)}
        for key in sorted(config.main.keys() - request.values.keys()):
            options = parse_properties(config.main[key]) if series_name(key) in ("net", "ipconfig") else {}
            for address in (options[name] for name in ("ip", "ip6") if "/" in options.get(name, "")):
                text = Message("The source has the static address {address}. Check the clone's.", address=address)
                yield {"level": "warning", "text": text}

    def _of_memory(self, request: requests.PreviewNewGuest, config: GuestConfig) -> Iterator[Consequence]:
        if not request.start or config.kind is Kind.CONTAINER or not self._may_audit(request.user):
            return
        host, needed = self.ha.report.inputs().hosts.get(request.node), cores_and_memory(config.main)[1] * request.count
        if host and host.memory_free is not None and needed > host.memory_free:
            sizes = {"needs": needed >> 20, "node": request.node, "left": host.memory_free >> 20}
            text = Message("Starting requires {needs} MiB of memory, and {node} has {left} MiB free.", **sizes)
            yield {"level": "warning", "text": text}


def _reserved(config: GuestConfig) -> int:
    """In bytes. A container's memory is a limit, and reserves nothing."""
    return cores_and_memory(config.main)[1] if config.kind is Kind.MACHINE else 0


def _changed(config: GuestConfig, values: Mapping[str, str]) -> GuestConfig:
    """Raises InvalidInput."""
    checked = creation.checked(config.kind, {key: text for key, text in values.items() if text and key != "cpu"})
    return replace(config, main={key: text for key, text in {**config.main, **values, **checked}.items() if text})
