"""Guests that run on a node that no longer has their config."""

import pytest

from cluster.guests.keys import Kind
from cluster.hypervisor.base import Run
from cluster.node.guests.runtime.strays import Strays
from cluster.replica.operations import Remove, Rename
from tests.node.guests.office import PATH, ROOT


async def do(office, action):
    getattr(office.power, action)(100, ROOT)
    return await office.tasks.outcome()


@pytest.fixture
async def strays(office):
    assert await do(office, "start") == "OK"
    hosts = {Kind.MACHINE: office.hypervisor}
    return Strays(office.files, hosts, lambda: [100], lambda: ["alpha"], set, set, office.rule.stale_mark)


async def alerts(strays):
    await strays.check()
    return " ".join(each.sentence for each in strays.conditions())


async def test_a_paused_copy_cannot_be_resumed_after_its_config_has_returned(office, strays):
    await office.files.hand_over(100, "beta", lambda config: None, ROOT)
    assert "belongs to beta" in await alerts(strays)
    await office.store.propose([Rename(PATH.replace("alpha", "beta"), PATH)], ROOT)
    assert "An outdated copy" in await alerts(strays)
    for action in "resume", "reset":
        assert "Stop the guest" in await do(office, action)
    assert await office.hypervisor.running() == {100: Run.PAUSED}
    assert [await do(office, each) for each in ("stop", "start", "pause", "resume")] == ["OK"] * 4
    assert not await alerts(strays)


async def test_a_deleted_guest_is_reported_and_can_be_stopped(office, strays):
    await office.store.propose([Remove(PATH)], ROOT)
    assert "was deleted" in await alerts(strays) and strays.kind_of(100) is Kind.MACHINE
    assert await do(office, "stop_stray") == "OK" and not await alerts(strays)
