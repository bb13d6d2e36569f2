"""The vCPUs and memory that guests are configured with, against what their nodes have."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.model import NodeState
from datacenter.machines import inventory
from datacenter.machines.inventory import Guest
from datacenter.nodes import readings
from datacenter.pages import load_snapshot
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, EmptyState, TableView

ACTIVE = ("running", "paused", "suspended", "io-error")  # these hold their memory


@dataclass(frozen=True, slots=True)
class Allocation:
    """`configured` includes stopped guests. `physical` is 0 while no node reports it, and excludes `ceph`."""

    running: int
    configured: int
    physical: int
    ceph: int = 0

    @property
    def share(self) -> float | None:
        return self.running / self.physical if self.physical else None


def allocations(nodes: Sequence[NodeState], guests: Iterable[Guest]) -> dict[str, Allocation]:
    """By "cpu" and "memory". Offline nodes and witnesses offer nothing, and templates take nothing."""
    physical, counted = readings.totals(nodes), [each for each in guests if not each.template]
    active = [each for each in counted if each.status in ACTIVE]
    ceph = int(sum(readings.of(each, "cephmem") or 0 for each in nodes))
    memory = max(int(physical.memory_whole or 0) - ceph, 0)
    return {
        "cpu": Allocation(
            sum(each.cpus for each in active), sum(each.cpus for each in counted), int(physical.cores or 0)
        ),
        "memory": Allocation(sum(each.maxmem for each in active), sum(each.maxmem for each in counted), memory, ceph),
    }


async def _rows(request: Any) -> list[dict[str, Any]]:
    cluster = (await load_snapshot()).cluster
    guests = await inventory.guests(request.quire_user.username)
    nodes = [each for each in cluster.nodes if not each.is_witness]
    rows = [_row(node.name, [node], [each for each in guests if each.node == node.name]) for node in nodes]
    return [_row("", nodes, guests), *rows] if len(nodes) > 1 else rows


def _row(name: str, nodes: list[NodeState], guests: list[Guest]) -> dict[str, Any]:
    found = allocations(nodes, guests)
    return {
        "node": {"template": "nodes/_capacity_node.html", "name": name},
        "cpu": {"template": "nodes/_allocated_cpu.html", **found},
        "memory": {"template": "nodes/_allocated_memory.html", **found},
    }


CAPACITY = TableView(
    "nodes",
    _("Capacity"),
    (
        Column("node", _("Node"), "template"),
        Column("cpu", "CPU", "template"),
        Column("memory", _("Memory"), "template"),
    ),
    _rows,
    EmptyState("node", _("No nodes")),
    intro=_("Allocated to running guests, of the physical capacity. Only guests that you may view are counted."),
)
PAGE = TablePage("capacity", _("Capacity"), (CAPACITY,), reload_on="@machines")
