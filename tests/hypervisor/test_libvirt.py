"""libvirt is called with a bound, tells of what happens, and is opened anew when it was lost.

On the pretended host that libvirt has inside, `test:///default`.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

import pytest

from cluster.errors import NotFound, TaskFailed
from cluster.hypervisor.base import Run, RunEvent
from cluster.hypervisor.libvirt import LibvirtHypervisor
from tests.waiting import DEADLINE_S

XML = "<domain type='test'><name>quire-{}</name><memory>65536</memory><os><type>hvm</type></os></domain>"


@pytest.fixture
async def host() -> AsyncIterator[LibvirtHypervisor]:
    hypervisor = LibvirtHypervisor("test:///default")
    yield hypervisor
    await hypervisor.close()


async def test_a_machine_lives_and_each_turn_of_its_life_is_told(host: LibvirtHypervisor) -> None:
    heard: asyncio.Queue[RunEvent] = asyncio.Queue()
    host.subscribe(heard.put_nowait)
    await host.start(100, XML.format(100))
    assert await host.running() == {100: Run.RUNNING}
    await host.pause(100)
    assert await host.running() == {100: Run.PAUSED}
    await host.resume(100)
    assert [each.guest_id for each in await host.usage()] == [100]
    await host.stop(100)
    told = [await asyncio.wait_for(heard.get(), DEADLINE_S) for _ in range(4)]
    assert [each.run for each in told] == [Run.RUNNING, Run.PAUSED, Run.RUNNING, Run.STOPPED]
    assert await host.running() == {}


async def test_stopping_what_does_not_run_is_done_and_anything_else_is_refused(host: LibvirtHypervisor) -> None:
    await host.stop(7)
    with pytest.raises(NotFound):
        await host.pause(7)


async def test_a_machine_that_cannot_start_fails_with_the_hypervisor_s_reason(host: LibvirtHypervisor) -> None:
    with pytest.raises(TaskFailed, match="missing name information"):
        await host.start(100, "<domain/>")


async def test_machines_of_others_are_left_alone(host: LibvirtHypervisor) -> None:
    await host.start(100, XML.format(100).replace("quire-100", "somebody-else"))
    assert await host.running() == {}


async def test_a_node_whose_libvirt_does_not_answer_says_so() -> None:
    hypervisor = LibvirtHypervisor("qemu+unix:///system?socket=/nonexistent/libvirt-sock")
    found = await hypervisor.abilities()
    await hypervisor.close()
    assert found.problem.startswith("libvirt is not responding on this node: ")
