"""A node is emptied and filled again, and relieves itself only where that is switched on."""

import pytest

from cluster.errors import Conflict
from cluster.hypervisor.base import Run
from cluster.node.migration.balance import LOOKS
from cluster.node.migration.maintenance import Selection
from cluster.replica.operations import Write
from tests.node.migration.hall import ROOT, Hall


async def empty(hall: Hall, *, stopped: bool = False, deadline_s: float = 60) -> str:
    upid = hall.alpha.migration.maintenance.begin(ROOT, Selection(stopped), workers=1, deadline_s=deadline_s)
    return await hall.alpha.outcome(upid)


async def end(hall: Hall, *, bring_back: bool = True) -> str:
    upid = hall.alpha.migration.maintenance.end(ROOT, bring_back=bring_back, workers=None, deadline_s=60)
    return await hall.alpha.outcome(upid)


async def test_machines_leave_in_their_order_to_where_there_is_room_and_come_back(hall: Hall) -> None:
    await hall.alpha.make(100, memory=400)
    await hall.alpha.make(101, "startup: order=2")
    await hall.alpha.make(102, "startup: order=1")
    await hall.alpha.make(103, runs=False)
    assert await empty(hall) == "OK"
    assert hall.owners() == {100: "beta", 101: "gamma", 102: "gamma", 103: "alpha"}
    assert [task.id for task in reversed(hall.alpha.runner.list()) if task.id] == ["102", "101", "100"]
    with pytest.raises(Conflict, match="alpha is in maintenance"):
        await hall.beta.migrate("alpha")
    assert await empty(hall, stopped=True) == "OK" and "alpha" not in hall.owners().values()
    assert await end(hall) == "OK"
    assert set(hall.owners().values()) == {"alpha"} and hall.alpha.migration.maintenance.noted() is None


async def test_one_that_can_go_nowhere_runs_on_and_is_named(hall: Hall) -> None:
    await hall.alpha.make(100, "hostpci0: 0000:01:00.0")
    await hall.alpha.make(101)
    assert (await empty(hall)).startswith("Not migrated: 100.")
    assert (hall.machines(100), hall.machines(101)) == ({"alpha": Run.RUNNING}, {"beta": Run.RUNNING})


async def test_at_the_deadline_a_move_under_way_is_called_off(hall: Hall) -> None:
    await hall.alpha.make()
    await hall.store.propose([Write("datacenter.cfg", b"bwlimit: migration=1\n")], ROOT)
    assert (await empty(hall, deadline_s=0.2)).startswith("Not migrated: 100.")
    await hall.recover()
    assert hall.machines() == {"alpha": Run.RUNNING} and list(hall.images().values()) == [True]


async def test_the_way_back_can_be_tried_again_or_given_up(hall: Hall) -> None:
    await hall.alpha.make()
    await empty(hall)
    hall.beta.die()
    assert (await end(hall)).startswith("Not migrated: 100.")
    assert await end(hall, bring_back=False) == "OK" and hall.owners() == {100: "beta"}
    with pytest.raises(Conflict, match="not in maintenance"):
        await end(hall)


async def test_all_machines_are_those_that_the_user_may_migrate(hall: Hall) -> None:
    await hall.alpha.make()
    for user, node in (("alice@pve", "alpha"), (ROOT, "gamma")):
        assert await hall.alpha.outcome(hall.alpha.migration.maintenance.migrate_all([], "gamma", user, None)) == "OK"
        assert hall.owners() == {100: node}


async def test_a_full_node_advises_the_smallest_move_that_is_enough_and_makes_it_only_when_told(hall: Hall) -> None:
    for guest_id, memory in ((100, 650), (101, 200), (102, 60)):
        await hall.alpha.make(guest_id, memory=memory)
    await hall.beta.make(103, memory=600)
    balance = hall.alpha.migration.balance
    advice = await balance.advice()
    assert (advice.migrant.guest_id, advice.plan.target) == (101, "gamma")
    for automatic, node in ((False, "alpha"), (True, "gamma")):
        await balance.switch(ROOT, automatic=automatic)
        for _ in range(LOOKS):
            assert hall.owners()[101] == "alpha"
            await balance.look()
        assert hall.owners()[101] == node
    assert await balance.advice() is None
