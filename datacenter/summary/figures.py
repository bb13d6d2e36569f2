"""The figures on the Summary's tiles, and its busiest guests. Pure."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from cluster.model import NodeState, StorageState
from datacenter.machines.inventory import Guest

BUSIEST = 5


@dataclass(frozen=True, slots=True)
class StorageUsage:
    """`node` is empty for a shared storage."""

    name: str
    node: str
    used: int
    total: int
    fraction: float


@dataclass(frozen=True, slots=True)
class Capacity:
    used: int
    total: int

    @property
    def fraction(self) -> float | None:
        return self.used / self.total if self.total else None


@dataclass(frozen=True, slots=True)
class GuestCounts:
    """Templates are not counted, and `to_back_up` leaves out guests that are excluded from backups."""

    total: int
    running: int
    vms: int
    containers: int
    to_back_up: int
    backed_up: int
    verified: int
    backup_level: str


def node_storages(
    nodes: Iterable[NodeState], visible: Mapping[tuple[str, str], bool]
) -> list[tuple[str, StorageState]]:
    """The storages of online nodes that the user may see, each with its node's name."""
    return [
        (node.name, one) for node in nodes if node.online for one in node.storages if (node.name, one.name) in visible
    ]


def storage_usage(nodes: Iterable[NodeState], visible: Mapping[tuple[str, str], bool]) -> list[StorageUsage]:
    """A shared storage appears once. Space that is reserved for root counts as full, since guests cannot use it."""
    found = {}
    for node, one in node_storages(nodes, visible):
        if one.active and one.total:
            owner = "" if visible[node, one.name] else node
            fraction = one.used / ((one.used + one.available) or one.total)
            found[one.name, owner] = StorageUsage(one.name, owner, one.used, one.total, fraction)
    return list(found.values())


def capacity(storages: Sequence[StorageUsage]) -> Capacity:
    return Capacity(sum(one.used for one in storages), sum(one.total for one in storages))


def guest_counts(listed: Iterable[Guest]) -> GuestCounts:
    guests = [guest for guest in listed if not guest.template]
    vms = sum(guest.type == "qemu" for guest in guests)
    backups = Counter(guest.backup_status for guest in guests)
    return GuestCounts(
        total=len(guests),
        running=sum(guest.status == "running" for guest in guests),
        vms=vms,
        containers=len(guests) - vms,
        to_back_up=len(guests) - backups["excused"],
        backed_up=sum(bool(guest.backup_s) and guest.backup_status != "excused" for guest in guests),
        verified=backups["proven"],
        backup_level="bad" if backups["failed"] or backups["drill-failed"] else "",
    )


def busiest(guests: Iterable[Guest]) -> list[Guest]:
    return heapq.nlargest(BUSIEST, (guest for guest in guests if guest.status == "running"), key=lambda one: one.cpu)
