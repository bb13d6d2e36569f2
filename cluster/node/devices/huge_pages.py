"""Grows the host's huge page pools for a VM. Blocking."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

from cluster.devices.sysfs import Sysfs
from cluster.errors import Conflict
from cluster.guests.machine import Machine
from cluster.guests.numa import NumaNode
from cluster.node.devices.claims import Claim

_SIZES_MIB = {"2": (2,), "1024": (1024,), "any": (1024, 2)}


def reserve_pages(sysfs: Sysfs, machine: Machine, setting: str, claim: Claim) -> None:
    """Free pages are used first. Raises Conflict, OSError."""
    cells = machine.cpu.numa or (NumaNode("", machine.memory_mib),)
    sizes = [mib for mib in _SIZES_MIB.get(setting, ()) if not any(each.memory_mib % mib for each in cells)]
    if not sizes:
        raise Conflict(f"hugepages: the memory of each NUMA node must be a multiple of the page size ({setting}).")
    if not any(sysfs.has_pages(mib << 10) for mib in sizes):
        raise Conflict(f"This node has no hugetlbfs with pagesize={sizes[-1]}M. Mount one and restart libvirtd.")
    for mib in sizes:
        claim.assigned.page_kib = mib << 10
        if sysfs.has_pages(mib << 10) and _grow(sysfs, cells, claim):
            return
        free_pages(sysfs, claim)
    raise Conflict(
        f"This node cannot provide {machine.memory_mib} MiB in huge pages of {sizes[-1]} MiB. Free some memory, or "
        "reserve the pages on the kernel's command line."
    )


def free_pages(sysfs: Sysfs, claim: Claim) -> None:
    while claim.pages:
        node, count = claim.pages.popitem()
        sysfs.add_pages(claim.assigned.page_kib, node, -count)


def _grow(sysfs: Sysfs, cells: Sequence[NumaNode], claim: Claim) -> bool:
    """A cell's pages come from its first host node. The host's total includes them, so it is checked last."""
    size_kib, needed = claim.assigned.page_kib, Counter[str]()
    for cell in cells:
        for node in {re.split("[-,]", cell.host_nodes)[0], ""}:
            needed[node] += (cell.memory_mib << 10) // size_kib
    for node in sorted(needed, reverse=True):
        if (missing := needed[node] - sysfs.free_pages(size_kib, node)) > 0:
            claim.pages[node] = sysfs.add_pages(size_kib, node, missing)
            if claim.pages[node] < missing:
                return False
    return True
