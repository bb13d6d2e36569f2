"""What a node tells the others of its machines."""

from __future__ import annotations

import asyncio
import contextlib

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
