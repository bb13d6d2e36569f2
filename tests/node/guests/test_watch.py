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


async def test_disk_counters_that_could_not_be_read_keep_their_values_until_the_guest_restarts(monkeypatch):
    async def usage():
        pid, read, written = readings.pop(0)
        return [Usage(100, Run.RUNNING, disk_read=read, disk_written=written, pid=pid)]

    readings, published = [(1, 5, 7), (1, 0, 0), (1, 6, 8), (2, 0, 4)], []
    hypervisor = SimulatedHypervisor(lambda: 1000.0)
    monkeypatch.setattr(hypervisor, "usage", usage)
    watch = MachineWatch(hypervisor, lambda each: published.extend(each.machines))
    while readings:
        await watch._measure()
    assert [(each.disk_read, each.disk_written) for each in published] == [(5, 7), (5, 7), (6, 8), (0, 4)]
