"""Whether a guest could fail over with a proposed config, according to HA's own failure simulation."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from cluster.availability.failure_simulation import Prediction
from cluster.availability.files import Files
from cluster.availability.inputs import Guest, Inputs
from cluster.availability.outlook import with_memory_taken, with_running
from cluster.availability.resources import guest_of
from cluster.control.preview_requests import Consequence
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import volumes_of
from cluster.guests.host_resources import host_resources
from cluster.guests.keys import Kind, series_name
from cluster.guests.requirements import requirements
from cluster.guests.volume_ids import is_iso, storage_of
from cluster.message import Message
from cluster.model import NodeState
from cluster.node.availability.inventory import proposed_guest
from cluster.node.availability.report import Report
from cluster.node.migration.planning import Planning
from cluster.node.previews.exposure import failover_warning, newly_exposed
from cluster.node.replication.replicas import shared
from cluster.replication.records import jobs_of
from cluster.replication.volumes import local_disks

# The nodes' reports of what they lack describe the stored values of these settings.
_REPORTED = {"net", "cpu", "hostpci", "usb", "virtiofs", "hookscript", "cicustom"}


@dataclass(frozen=True)
class FailoverPreview:
    """Every config is that of the guest's next start."""

    files: Files
    report: Report
    planning: Planning
    nodes: Callable[[], Sequence[NodeState]]

    async def under_ha(self, sids: Sequence[str], node: str, config: GuestConfig) -> list[Consequence]:
        """The worst outcome among equal guests, which compete for the other nodes' memory."""
        inputs = self.report.inputs()
        guest = await self._with_bridges(inputs, self._guest(sids[0], node, config), config)
        prediction = self._predict(inputs, sids, guest, config)
        found = [_outcome(prediction), *self._ejected(GuestConfig(config.kind), config)]
        if prediction.target and not inputs.agent(node).is_active:  # see `with_running`
            text = Message("Failover also needs the watchdog of {node}, which is checked when HA starts.", node=node)
            found.append({"level": "info", "text": text})
        return found

    def without_ha(self, sid: str, node: str, config: GuestConfig) -> list[Consequence]:
        if len(self.nodes()) < 2:
            return []
        if (guest := self._guest(sid, node, config)).places == ():
            text = Message("HA is not enabled, and the guest could not fail over. {reason}", reason=guest.tie)
            return [{"level": "info", "text": text}]
        return [{"level": "info", "text": Message("HA is not enabled: the guest stays down if its node fails.")}]

    async def of_change(
        self, sid: str, node: str, old: GuestConfig, new: GuestConfig, lost_replica: str, *, may_audit: bool
    ) -> list[Consequence]:
        """Only what the change makes worse or better. The state of other nodes and the rules require `may_audit`."""
        if len(self.nodes()) < 2:
            return []
        before, after = self._guest(sid, node, old), self._guest(sid, node, new)
        after = _without_replica(after, lost_replica)
        is_managed = self.files.is_managed(sid)
        found = [*_passed_through(old, new), *(self._ejected(old, new) if is_managed else ())]
        if before.copies and not after.copies and self._awaits_replication(sid, old, new):
            text = Message("The guest cannot fail over until replication has copied this disk.")
            return [{"level": "warning", "text": text}, *found]
        if not (is_managed and may_audit):
            if after.places == () and before.places != ():
                found.append(failover_warning(after.tie))
            return found
        inputs = self.report.inputs()
        if _REPORTED & {series_name(key) or key for key, _ in old.main.items() ^ new.main.items()}:
            # Only bridges can be checked in advance, so an improvement would be a guess.
            after = await self._with_bridges(inputs, replace(after, unfit={}), new)
            before = replace(before, unfit={})
        was, will = self._predict(inputs, [sid], before, old), self._predict(inputs, [sid], after, new)
        if was.target and not will.target:
            found.append(failover_warning(will.reason))
        elif not was.target and was.reason != will.reason:
            found.append(_outcome(will))
        return found

    async def of_others(self, managed: Sequence[str], node: str, config: GuestConfig, memory: int) -> list[Consequence]:
        """The other HA guests that lose their failover if `managed` run with this config, and `node` has `memory` bytes
        less. Each subject is a resource ID."""
        if not managed and memory <= 0:
            return []
        before = self.report.inputs()
        after = with_running(before, {sid: self._guest(sid, node, config) for sid in managed})
        after = with_memory_taken(after, {node: memory})
        return await newly_exposed(self.report, before, after, before.guests.keys() - set(managed))

    def _guest(self, sid: str, node: str, config: GuestConfig) -> Guest:
        return proposed_guest(self.files.tree, sid, node, config, {each.name: each for each in self.nodes()})

    def _predict(self, inputs: Inputs, sids: Sequence[str], guest: Guest, config: GuestConfig) -> Prediction:
        inputs = with_running(inputs, dict.fromkeys(sids, guest))
        own = (each for each in self.report.predict(inputs, {guest.node}) if each.sid in sids)
        return min(self.report.with_storage(own, {guest.node}, config), key=lambda each: bool(each.target))

    async def _with_bridges(self, inputs: Inputs, guest: Guest, config: GuestConfig) -> Guest:
        """The other nodes report missing networks only for stored HA guests, so they are surveyed."""
        needed = requirements(config).bridges
        others = [name for name, host in inputs.hosts.items() if host.online and name != guest.node]
        if not needed or guest.places == ():
            return guest
        unfit: dict[str, str] = {
            host.name: Message("Bridge {bridge} does not exist.", bridge=bridge)
            for host in await self.planning.hosts(others)
            for bridge in needed
            if host.bridges is not None and bridge not in host.bridges
        }
        return replace(guest, unfit=unfit | guest.unfit)

    def _awaits_replication(self, sid: str, old: GuestConfig, new: GuestConfig) -> bool:
        tree = self.files.tree
        known = {each.volume for each in local_disks(old, shared(tree))}
        added = [each for each in local_disks(new, shared(tree)) if each.volume not in known]
        has_job = any(job.is_active for job in jobs_of(tree, guest_of(sid)))
        return has_job and bool(added) and all(each.is_wanted for each in added)

    def _ejected(self, old: GuestConfig, new: GuestConfig) -> Iterator[Consequence]:
        for volume in sorted({*volumes_of(new)} - {*volumes_of(old)}):
            if is_iso(volume) and storage_of(volume) not in shared(self.files.tree):
                text = Message("A failover ejects {volume} unless the other node has a copy.", volume=volume)
                yield {"level": "info", "text": text}


def _without_replica(guest: Guest, node: str) -> Guest:
    if node not in guest.copies:
        return guest
    copies = {name: time_s for name, time_s in guest.copies.items() if name != node}
    return replace(guest, copies=copies, places=tuple(name for name in guest.places or () if name != node))


def _outcome(prediction: Prediction) -> Consequence:
    if not prediction.target:
        return {"level": "warning", "text": Message("The guest cannot fail over. {reason}", reason=prediction.reason)}
    nodes = {"node": prediction.source, "target": prediction.target}
    if prediction.copy_s:
        text = Message("If {node} fails, the guest fails over to its replica on {target}.", **nodes)
        return {"level": "good", "text": text}
    return {"level": "good", "text": Message("If {node} fails, the guest fails over to {target}.", **nodes)}


def _passed_through(old: GuestConfig, new: GuestConfig) -> Iterator[Consequence]:
    if new.kind is Kind.MACHINE and not any(host_resources(old.main)) and any(host_resources(new.main)):
        yield {"level": "warning", "text": Message("With this device, the VM cannot be migrated while it runs.")}
