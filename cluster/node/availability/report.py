"""Reports the HA status and predicted failovers, for requests, pages and alerts."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Set
from dataclasses import replace

from cluster import codec
from cluster.alerts.condition import Condition
from cluster.availability import disk_locks, groups, resources, rules
from cluster.availability.affinities import affinities
from cluster.availability.failure_simulation import Prediction, predict
from cluster.availability.files import Files
from cluster.availability.inputs import Inputs
from cluster.availability.resources import kind_of
from cluster.availability.status import Service
from cluster.availability.timing import fence_delay_s
from cluster.control.availability_requests import ConfigFile, Failover, HaStatus, NodeRow, ServiceRow
from cluster.events.task_text import guest_label
from cluster.guests.config import GuestConfig
from cluster.message import Message
from cluster.model import AvailabilityState
from cluster.node.availability.driver import Driver
from cluster.node.availability.membership import Membership
from cluster.node.availability.status_lines import status_lines
from cluster.node.availability.watchdog import clock_s
from cluster.node.guests.config.files import GuestFiles
from cluster.replica.operations import digest_of

# Returns those of the guests whose shared storage would be unavailable without the nodes, each with the reason.
# A config, if given, replaces the stored configs of all these guests.
StorageCheck = Callable[[Collection[int], Collection[str], GuestConfig | None], Mapping[int, str]]


def display_state(files: Files, sid: str) -> str:
    """The state that Proxmox VE displays, which combines the actual and the requested state."""
    resource, service = files.resources[sid], files.status.service_status.get(sid)
    if resource.state == "ignored" or files.owner(sid) is None:
        return "ignored" if resource.state == "ignored" else "not found"
    if service is None:
        return "queued"
    states = {
        ("stopped", "disabled"): "disabled", ("stopped", "started"): "starting",
        ("request_start", "started"): "starting", ("error", "disabled"): "clearing error flag",
        ("started", "started"): "started" if service.running else "starting",
        ("started", "stopped"): "stopping", ("started", "disabled"): "stopping",
    }  # fmt: skip
    return states.get((service.state, resource.state), "stopping" if service.state == "request_stop" else service.state)


def is_stuck(inputs: Inputs, service: Service) -> bool:
    """The guest does not run, and probably will not without an administrator."""
    locked_since_s = inputs.agent(service.node).lock_waits.get(service.uid, inputs.now_s)
    if inputs.now_s - locked_since_s > disk_locks.RELEASE_S:
        return True
    return service.state in ("error", "recovery") or (service.state == "fence" and service.node in inputs.lapsed)


class Report:
    def __init__(self, name: str, files: Files, guests: GuestFiles, driver: Driver, membership: Membership) -> None:
        self._name, self._files, self._guests, self._driver, self._membership = name, files, guests, driver, membership
        self.storage_checks: list[StorageCheck] = []

    def inputs(self) -> Inputs:
        return self._driver.manager.master_role.inputs(self._driver.observe())

    def of_guest(self, guest_id: int) -> dict[str, str]:
        """The field that HA adds to a guest's row in lists."""
        sid = self._files.sid(guest_id)
        return {"hastate": display_state(self._files, sid)} if sid is not None and sid in self._files.resources else {}

    def guest_states(self) -> Callable[[int], str]:
        """For many guests: the displayed state, or nothing. Do not keep the result across an await."""
        files, configured = self._files, self._files.resources
        return lambda each: display_state(files, sid) if configured and (sid := files.sid(each)) in configured else ""

    def resources(self) -> ConfigFile:
        data = self._files.read(resources.PATH)
        group_of = groups.memberships(self._files.read(rules.PATH))
        rows: list[dict[str, str | int | list[str]]] = [
            {
                "sid": sid,
                "type": sid[:2],
                "state": each.state,
                "max_restart": each.max_restart,
                "max_relocate": each.max_relocate,
                "failback": int(each.failback),
                "auto-rebalance": int(each.rebalance),
                "after": resources.after_text(each),
                **({"group": group_of[sid]} if sid in group_of else {}),
                "comment": each.comment,
            }
            for sid, each in self._files.resources.items()
        ]
        return {"rows": rows, "digest": digest_of(data), "notes": resources.parse(data)[1]}

    def groups(self) -> ConfigFile:
        data = self._files.read(rules.PATH)
        rows: list[dict[str, str | int | list[str]]] = [
            {
                "group": name,
                "type": "group",
                "nodes": each.nodes,
                "restricted": int(each.restricted),
                "nofailback": int(each.nofailback),
                "comment": each.comment,
            }
            for name, each in sorted(groups.parse(data).items())
        ]
        return {"rows": rows, "digest": digest_of(data), "notes": []}

    def rules(self, nodes: list[str]) -> ConfigFile:
        data, dropped = self._files.read(rules.PATH), affinities(self._files.rules, nodes).dropped
        rows: list[dict[str, str | int | list[str]]] = [
            {
                "rule": each.name,
                "type": each.type,
                "resources": ",".join(each.resources),
                "order": order,
                **({"nodes": rules.nodes_text(each), "strict": int(each.strict)} if each.nodes else {}),
                "affinity": "negative" if each.affinity == "negative" else "positive",
                "disable": int(each.disable),
                "comment": each.comment,
                "errors": dropped.get(each.name, []),
            }
            for order, each in enumerate(self._files.rules, 1)
        ]
        return {"rows": rows, "digest": digest_of(data), "notes": rules.parse(data)[1]}

    async def status(self, *, foreseen: bool) -> HaStatus:
        inputs, timing = self.inputs(), self._membership.timing
        predictions = {each.sid: each for each in await self._predict_each_node(inputs)} if foreseen else {}
        return {
            "status": codec.to_builtins(inputs.status),
            "agents": codec.to_builtins(inputs.agents),
            "nodes": [self._node_row(inputs, name) for name in sorted({*inputs.hosts, *inputs.status.fences})],
            "services": [self._service_row(sid, predictions.get(sid)) for sid in inputs.resources],
            "quorum": {"node": self._name, "quorate": int(self._driver.observe().writable)},
            "known_s": round(timing.change_s, 1),
            "lease_s": timing.lease_s,
            "problem": self._driver.watchdog.problem,
        }

    def status_lines(self) -> list[dict[str, str | int]]:
        states = {sid: display_state(self._files, sid) for sid in self._files.resources}
        return list(status_lines(self.inputs(), states, quorate=self._driver.observe().writable))

    def simulate_failure(self, failed: Set[str], cut_off: Collection[str] = ()) -> list[Failover]:
        failovers: list[Failover] = codec.to_builtins(self._predict_with_storage(self.inputs(), failed, cut_off))
        return [each | {"name": self._name_of(each["sid"])} for each in failovers]

    def summary(self, wall_s: float) -> AvailabilityState | None:
        """The HA state for the banner. Includes the lease's expiry once a renewal is overdue."""
        if self._driver.is_idle:
            return None
        lease, disarm = self._driver.manager.agent.lease, self._files.status.disarm
        left_s, confirmed = lease.left_s(clock_s()), lease.confirmed
        overdue_below_s = lease.published.lease_s - 2.5 * self._membership.timing.renew_s
        if left_s is None or confirmed is None or left_s > overdue_below_s:
            return AvailabilityState(disarm.state if disarm else "armed", is_copy=self._files.status.is_copy)
        resets_s = lease.watchdog_s if confirmed.reset else 0.0
        return AvailabilityState("armed", round(wall_s + left_s + resets_s), bool(resets_s), left_s <= 0)

    async def conditions(self) -> AsyncIterator[Condition]:
        """The alert conditions. Only the master reports them."""
        if self._files.status.master_node != self._name:
            return
        inputs = self.inputs()
        for sid, service in inputs.status.service_status.items():
            if is_stuck(inputs, service):
                guest = guest_label(resources.guest_of(sid), "")
                text = Message("HA cannot run {guest}. {reason}", guest=guest, reason=service.reason)
                yield Condition(f"ha-failed/{sid}", "ha-failed", self._name, text)
        exposed = [each for each in await self._predict_each_node(inputs) if each.starts and not each.target]
        if exposed and not inputs.status.disarm and not inputs.status.fences:
            guest_id = resources.guest_of(exposed[0].sid)
            text = Message(
                "HA cannot fail over {guest} from {source}. {reason}",
                guest=guest_label(guest_id, ""),
                source=exposed[0].source,
                reason=exposed[0].reason,
            )
            yield Condition("ha-unprotected/guests", "ha-unprotected", self._name, text, example=guest_id)

    async def _predict_each_node(self, inputs: Inputs) -> list[Prediction]:
        found = []
        for node in sorted({guest.node for guest in inputs.guests.values()}):
            found += self._predict_with_storage(inputs, {node})
            await asyncio.sleep(0)  # with thousands of guests all nodes together take a second
        return found

    def _predict_with_storage(
        self, inputs: Inputs, failed: Set[str], cut_off: Collection[str] = ()
    ) -> list[Prediction]:
        return self.with_storage(self.predict(inputs, failed), {*failed, *cut_off})

    def with_storage(
        self, predictions: Iterable[Prediction], lost: Set[str], proposed: GuestConfig | None = None
    ) -> list[Prediction]:
        """Withdraws the target of each guest whose shared storage depends on the `lost` nodes."""
        found = list(predictions)
        for check in self.storage_checks:
            moved = {resources.guest_of(each.sid): at for at, each in enumerate(found) if each.target and each.starts}
            for guest_id, reason in check(moved, lost, proposed).items():
                found[moved[guest_id]] = replace(found[moved[guest_id]], target="", copy_s=0, reason=reason)
        return found

    def predict(self, inputs: Inputs, failed: Set[str]) -> list[Prediction]:
        """Assumes that shared storage survives; see `with_storage`."""
        has_majority = self._membership.has_majority_without(failed)
        return predict(inputs, failed, self._driver.fenceable(), has_majority=has_majority)

    def _node_row(self, inputs: Inputs, name: str) -> NodeRow:
        agent, fence = inputs.agent(name), inputs.status.fences.get(name)
        left_s = self._driver.manager.master_role.fence_remaining_s(name, clock_s())
        is_online = inputs.is_online(name)
        return {
            "node": name,
            "state": inputs.status.node_status.get(name, "online") if is_online or fence else "unknown",
            "online": is_online,
            "holds_lease": agent.is_active,
            "mode": agent.mode,
            "watchdog_s": agent.watchdog_s,
            "certain_s": round(fence_delay_s(agent.lease_s, agent.watchdog_s), 1) if agent.watchdog_s else 0,
            "has_fence_device": name in self._driver.fenceable(),
            "maintenance": inputs.status.wants_maintenance(name),
            "fence": codec.to_builtins(fence),
            "left_s": None if left_s is None else max(round(left_s), 0),
        }

    def _service_row(self, sid: str, prediction: Prediction | None) -> ServiceRow:
        service = self._files.status.service_status.get(sid) or Service("", self._files.owner(sid) or "")
        return {
            "sid": sid,
            "name": self._name_of(sid),
            "node": service.node,
            "state": display_state(self._files, sid),
            "crm_state": service.state,
            "target": service.target,
            "reason": service.reason,
            "fate": codec.to_builtins(prediction),
        }

    def _name_of(self, sid: str) -> str:
        exists = self._files.owner(sid) is not None
        return self._guests.settings(resources.guest_of(sid)).get(kind_of(sid).name_key, "") if exists else ""
