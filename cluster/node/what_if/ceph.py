"""Applies a simulated failure to Ceph's current state, and finds the guests that would hang."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from cluster.ceph import addresses, failures, safety
from cluster.ceph.maps import Maps
from cluster.control.what_if_requests import CephOutcome
from cluster.formats.networks import is_in_network
from cluster.health.what_if.outcome import Scenario
from cluster.message import Message
from cluster.model import ClusterState, Node
from cluster.node.access.rights import Rights
from cluster.node.ceph.guest_storage import GuestStorage
from cluster.node.guests.config.files import Store
from cluster.node.tasks.guest_names import guest_name

UNKNOWN = CephOutcome(
    level="unknown",
    sentence=Message("Ceph is not responding, so the effect on it is unknown."),
    details=[],
    quorate=None,
    fits=None,
    inactive_pools=[],
    cut_off=[],
    guests=[],
)


@dataclass(frozen=True)
class CephSimulator:
    store: Store
    latest: Callable[[], Maps | None]
    storage: GuestStorage
    state: Callable[[], ClusterState | None]
    rights: Rights

    def outcome(self, nodes: Sequence[Node], scenario: Scenario, user: str) -> CephOutcome | None:
        if not self.storage.is_deployed() or not self.rights.may(user, "/", "Sys.Audit"):
            return None
        if (maps := self.latest()) is None or (state := self.state()) is None:
            return UNKNOWN
        maps, tree = replace(maps, pools=tuple(maps.data_pools)), self.store.tree
        serving = failures.serving(maps, partitions(nodes, scenario, addresses.subnets(tree.read)))
        failed = {each.name for each in nodes} - serving
        impact, blocked = failures.impact(maps, failed), self.storage.blocked(maps, failed)
        level, sentence = failures.verdict(impact, blocked)
        details, cut_off = list(failures.details(impact)), failed - scenario.off
        if cut_off and impact.has_quorum:
            details.append(Message("These nodes could not reach Ceph: {names}.", names=safety.names(sorted(cut_off))))
        return {
            "level": level,
            "sentence": sentence,
            "details": details,
            "quorate": impact.has_quorum,
            "fits": not impact.shortage,
            "inactive_pools": list(impact.blocked),
            "cut_off": sorted(cut_off),
            "guests": [
                {"vmid": vmid, "name": guest_name(tree, vmid), "node": node.name}
                for node in state.nodes
                for vmid in self.storage.running_on(node, self.storage.storages() if node.name in cut_off else blocked)
                if self.rights.may(user, f"/vms/{vmid}", "VM.Audit")
            ],
        }


def partitions(nodes: Sequence[Node], scenario: Scenario, subnets: Sequence[str]) -> list[set[str]]:
    """Ceph has no second path. A failed corosync link isolates a node if it is on a Ceph network, and otherwise not."""
    groups: dict[object, set[str]] = {}
    for node in (each for each in nodes if each.name not in scenario.off):
        numbers = {*scenario.links_off.get("", ()), *scenario.links_off.get(node.name, ())}
        lost = (link.address for link in node.links if link.number in numbers)
        is_isolated = any(is_in_network(address, subnet) for address in lost for subnet in subnets)
        group = next((each for each in scenario.split if node.name in each), None)
        groups.setdefault(node.name if is_isolated else group, set()).add(node.name)
    return list(groups.values())
