"""Checks a migration's target against the HA rules, counting the migrations that are in progress. Pure.

A migration reserves its target by recording it in the guest's config. That store change, and each placement by the
master, is conditional on the files that the check has read, so only one of two conflicting decisions commits.
"""

from __future__ import annotations

from collections.abc import Iterable, Set
from enum import Enum, auto

from msgspec.structs import replace

from cluster.availability import resources, rules, status
from cluster.availability.affinities import affinities
from cluster.availability.files import Files
from cluster.availability.loads import nodes_of
from cluster.availability.placement import first_unmet, highest, requested_node
from cluster.availability.resources import kind_of
from cluster.availability.status import Service
from cluster.guests import unfinished
from cluster.guests.config import GuestConfig, parse
from cluster.guests.migration import Host
from cluster.guests.requirements import unmet_for
from cluster.message import Message
from cluster.replica.operations import Expect


class Purpose(Enum):
    """Why a guest migrates. Only an optional migration is also blocked by node priorities and by stopped guests."""

    OPTIONAL = auto()  # a user's request, or memory balancing
    REQUIRED = auto()  # maintenance mode, or a decision of the master
    REMOVAL = auto()  # the source leaves the cluster, so the rules apply as they will without it


def reserved_node(config: GuestConfig) -> str:
    """The target of the guest's migration; empty if none is in progress."""
    return unfinished.get(config, unfinished.TARGET) if config.main.get("lock") == "migrate" else ""


def unchanged_guests(files: Files, sids: Iterable[str]) -> list[Expect]:
    """Conditions that fail if one of these guests has begun or finished a migration."""
    return [files.unchanged(_config_path(files, sid)) for sid in sorted(sids) if files.owner(sid)]


class Reservations:
    """For the guests that leave `source`. Valid until the tree changes. No rule applies while HA is disarmed."""

    def __init__(self, files: Files, source: str, purpose: Purpose) -> None:
        self._files, self._purpose = files, purpose
        removed = {source} if purpose is Purpose.REMOVAL else set()
        nodes = {node for node, state in files.status.node_status.items() if state != "gone"} - removed
        kept = [rule for rule in files.rules if not rule.nodes or rule.nodes.keys() - removed]
        self._rules = affinities(() if files.status.disarm else kept, nodes)

    def companions(self, guest_id: int) -> frozenset[int]:
        """The guests that must be on the same node."""
        return frozenset(map(resources.guest_of, self._related(guest_id, self._rules.together)))

    def opponents(self, guest_id: int) -> frozenset[int]:
        """The guests that must be on other nodes."""
        return frozenset(map(resources.guest_of, self._related(guest_id, self._rules.apart)))

    def separation(self, guest_id: int, together: Set[int]) -> str:
        """Why the guest may not share a node with the guests in `together`; empty if it may."""
        sid = self._files.sid(guest_id) or ""
        for other in self._related(guest_id, self._rules.apart):
            if resources.guest_of(other) in together:
                rule = self._rules.anti_affinity_rule(sid, other)
                params = {"rule": rule, "sid": sid, "other": other}
                return Message("HA rule {rule} separates {sid} from {other}. Select only one of them.", **params)
        return ""

    def obstacle(self, guest_id: int, target: str) -> str:
        """Why the guest may not migrate to `target`; empty if it may."""
        if (sid := self._files.sid(guest_id)) is None or not self._files.is_managed(sid):
            return ""
        for other in self._related(guest_id, self._rules.apart):
            if target in self._occupied(other):
                rule = self._rules.anti_affinity_rule(sid, other)
                params = {"rule": rule, "sid": sid, "other": other, "node": target}
                if self._files.owner(other) == target:
                    return Message("HA rule {rule} separates {sid} from {other}, which is on {node}.", **params)
                return Message("HA rule {rule} separates {sid} from {other}, which is migrating to {node}.", **params)
        for other in self._related(guest_id, self._rules.together):
            if (node := self._reserved(other)) not in ("", target):
                params = {"rule": self._rules.affinity_rule(sid), "sid": sid, "other": other, "node": node}
                return Message("HA rule {rule} keeps {sid} with {other}, which is migrating to {node}.", **params)
        if sid in self._rules.node_rules and not self._allows(sid, target):
            rule = self._rules.node_rules[sid].name
            return Message("HA rule {rule} does not allow {sid} on {node}.", rule=rule, sid=sid, node=target)
        return ""

    def unmet_requirement(self, guest_id: int, target: Host) -> str:
        """Why HA could not start the guest, or one that must follow it, on `target`; empty if it could."""
        files = self._files
        if files.status.disarm or not files.manages(guest_id):
            return ""
        sids = {each: files.sid(each) or "" for each in (guest_id, *sorted(self.companions(guest_id)))}
        moving = {each: sid for each, sid in sids.items() if files.owner(sid) != target.name}
        reasons = {sid: unmet_for(each, target.unmet) for each, sid in moving.items()}
        return first_unmet(target.name, reasons)

    def conditions(self, guest_id: int) -> list[Expect]:
        """For the store change that reserves the target: it fails if a related guest was placed in the meantime."""
        related = [*self._related(guest_id, self._rules.apart), *self._related(guest_id, self._rules.together)]
        paths = (resources.PATH, rules.PATH, status.PATH) if related else ()
        return [*map(self._files.unchanged, paths), *unchanged_guests(self._files, related)]

    def _related(self, guest_id: int, relation: dict[str, frozenset[str]]) -> list[str]:
        files, sid = self._files, self._files.sid(guest_id) or ""
        others = relation.get(sid, ()) if files.is_managed(sid) else ()
        return sorted(each for each in others if files.is_managed(each) and files.owner(each))

    def _occupied(self, sid: str) -> set[str]:
        owner = self._files.owner(sid) or ""
        service = replace(self._files.status.service_status.get(sid, Service("started", owner)), node=owner)
        if self._purpose is Purpose.OPTIONAL:
            return {owner, service.target, requested_node(service), self._reserved(sid)}
        return {*nodes, self._reserved(sid)} if (nodes := nodes_of(service)) else set()

    def _reserved(self, sid: str) -> str:
        service = self._files.status.service_status.get(sid)
        if service is not None and service.state == "recovery":  # the migration has died with its source
            return ""
        return reserved_node(parse(self._files.read(_config_path(self._files, sid)), kind_of(sid)))

    def _allows(self, sid: str, target: str) -> bool:
        """With failback, HA would undo a migration to a node with a lower priority than an available one."""
        files = self._files
        online = (node for node, state in files.status.node_status.items() if state == "online")
        available = (node for node in online if files.tree.find(f"nodes/{node}/maintenance") is None)
        allowed = self._rules.priorities(sid, {*available, target})
        fails_back = self._purpose is Purpose.OPTIONAL and files.resources[sid].failback
        return target in (highest(allowed) if fails_back else allowed)


def _config_path(files: Files, sid: str) -> str:
    return resources.config_path(files.owner(sid) or "", sid)
