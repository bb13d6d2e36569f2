"""What a node tells the others of its machines."""

from __future__ import annotations

import asyncio
import contextlib

from cluster.hypervisor.base import Run, Usage
from cluster.hypervisor.simulated import SimulatedHypervisor
from cluster.node.guests.status.watch import MachineWatch
from cluster.node.status.messages import Machines

XML = "<domain><name>web</name><memory unit='MiB'>512</memory></domain>"


async def test_that_the_last_machine_has_ended_is_told():
    hypervisor, said = SimulatedHypervisor(lambda: 1000.0), asyncio.Queue[Machines]()
    watch = MachineWatch(hypervisor, said.put_nowait)
    watching = asyncio.create_task(watch.watch())
    await hypervisor.start(100, XML)
    while [each.guest_id for each in (await said.get()).machines] != [100]:
        pass
    await hypervisor.stop(100)
    while (await said.get()).machines:
        pass
    watching.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await watching


async def test_disk_counters_that_could_not_be_read_keep_their_values(monkeypatch):
    async def usage():
        read, written = counters.pop(0)
        return [Usage(100, Run.RUNNING, disk_read=read, disk_written=written)]

    counters, hypervisor, published = [(5, 7), (0, 0), (6, 8), (0, 0)], SimulatedHypervisor(lambda: 1000.0), []
    monkeypatch.setattr(hypervisor, "usage", usage)
    watch = MachineWatch(hypervisor, published.append)
    for _ in range(3):
        await watch._measure()
    assert [(each.machines[0].disk_read, each.machines[0].disk_written) for each in published] == [
        (5, 7),
        (5, 7),
        (6, 8),
    ]
    await hypervisor.start(100, XML)
    await hypervisor.stop(100)
    await watch._measure()
    assert (published[-1].machines[0].disk_read, published[-1].machines[0].disk_written) == (0, 0)
