"""A machine runs only where its file is, and whatever fails, one node has it whole and no other has anything."""

import asyncio
import contextlib
import itertools
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest

from cluster.errors import Conflict, Forbidden, NoQuorum, QuireError, TaskFailed
from cluster.hypervisor.base import Run
from cluster.hypervisor.migrator import Progress
from cluster.node.guests.tasks import Account
from cluster.node.migration import calls, steering, tunnel
from cluster.node.migration.planning import Wish
from tests.node.migration.hall import ROOT, Hall
from tests.node.migration.steps import is_settled


@pytest.mark.parametrize("run", [Run.RUNNING, Run.PAUSED, None])
async def test_a_machine_moves_with_its_disk_and_is_there_as_it_was_here(hall: Hall, run: Run | None) -> None:
    await hall.alpha.make(runs=run is not None)
    if run is Run.PAUSED:
        await hall.alpha.hypervisor.pause(100)
    assert await hall.alpha.migrate("beta") == "OK" and is_settled(hall, run) == "beta"
    assert await hall.beta.migrate("alpha") == "OK" and is_settled(hall, run) == "alpha"


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["source's daemon", "target's daemon", "target's host", "task stopped"])
async def test_a_fault_at_any_step_leaves_it_running_on_one_node(tmp_path: Path, fault: str) -> None:
    owners = set()
    for last in itertools.count(1):
        hall, steps = Hall(tmp_path / str(last)), []
        await hall.alpha.make()

        def at_step(name: str, hall: Hall = hall, steps: list[str] = steps, last: int = last) -> None:
            steps.append(name)
            assert all(run is Run.PAUSED or node == hall.owners()[100] for node, run in hall.machines().items())
            if len(steps) == last and fault == "task stopped":
                for task in hall.alpha.runner.list():
                    hall.alpha.runner.stop(task.upid)
            elif len(steps) == last:
                has_run = hall.machines().get("beta") is Run.RUNNING  # from then on it is any crash of a host
                (hall.alpha if "source" in fault else hall.beta).die(with_host="host" in fault and not has_run)

        hall.at_step = at_step
        with contextlib.suppress(QuireError):
            assert "internal error" not in await hall.alpha.migrate("beta"), steps[:last]
        hall.at_step = lambda name: None
        await hall.recover()
        print(steps[:last][-3:])
        owners.add(is_settled(hall))
        if len(steps) < last:
            break
    assert owners == {"alpha", "beta"} and last > 30


async def test_one_that_crashes_here_as_the_move_fails_is_started_from_its_disks(hall: Hall) -> None:
    await hall.alpha.make()

    async def send(guest_id: int, *_: object) -> None:
        await hall.alpha.hypervisor.stop(guest_id)
        raise Conflict("The target's QEMU has ended.")

    hall.alpha.hypervisor.migrator.send = send
    assert "stays on alpha" in await hall.alpha.migrate("beta")
    await hall.recover()
    assert is_settled(hall) == "alpha"


async def test_a_vm_that_crashes_while_its_node_is_cut_off_is_started_when_quorum_returns(hall: Hall) -> None:
    await hall.alpha.make()

    async def send(guest_id: int, *_: object) -> None:
        await hall.alpha.hypervisor.stop(guest_id)
        outage.enter_context(patch.object(hall.store, "propose", side_effect=NoQuorum("The store is read-only.")))
        raise Conflict("beta has not responded.")

    hall.alpha.hypervisor.migrator.send = send
    with contextlib.ExitStack() as outage:
        assert "will be decided" in await hall.alpha.migrate("beta")
    await hall.recover()
    assert is_settled(hall) == "alpha"


async def test_memory_that_arrived_is_not_used_once_the_machine_has_run_on_here(hall: Hall) -> None:
    """The target's last word is lost, the machine goes on here, and then this host loses its power."""
    await hall.alpha.make()

    async def send(guest_id: int, *_: object) -> None:
        await hall.beta.hypervisor.start(guest_id, "<domain/>", paused=True)
        hall.alpha.die(with_host=True)

    hall.alpha.hypervisor.migrator.send = send
    await hall.alpha.migrate("beta")
    await hall.recover()
    assert is_settled(hall, None) == "alpha"


@pytest.mark.parametrize("what", ["has not responded", "No data was transferred"])
async def test_a_target_that_hangs_is_given_up(hall: Hall, monkeypatch: pytest.MonkeyPatch, what: str) -> None:
    async def hang(*_: object) -> None:
        await asyncio.Event().wait()

    def at_step(name: str) -> None:
        if name == "alpha after mark":
            monkeypatch.setattr(*((calls, "SILENT_S") if what == "has not responded" else (tunnel, "STALLED_S")), 0.01)

    await hall.alpha.make()
    hall.beta.hypervisor.migrator.connect, hall.at_step = hang, at_step
    told = await hall.alpha.migrate("beta")
    assert what in told and told.endswith("VM 100 still runs on alpha.")
    await hall.recover()
    assert is_settled(hall) == "alpha"


async def test_a_stall_is_counted_from_the_last_data() -> None:
    waited_s = []

    async def wait(*_: object, timeout: float, **__: object) -> None:
        stalling.add(not waited_s)
        waited_s.append(timeout)

    async with contextlib.aclosing(stalling := tunnel.Tunnel({}, 0)):
        with patch("asyncio.wait", wait), pytest.raises(TaskFailed, match="No data was transferred for 120 s"):
            await stalling.run(asyncio.Event().wait())
    assert sum(waited_s) == pytest.approx(120, abs=2)


async def test_an_image_of_the_same_name_on_the_target_is_left_alone(hall: Hall) -> None:
    await hall.alpha.make()
    await hall.beta.work("fast", "allocate", guest=100, size=1, format="raw")
    assert await hall.alpha.migrate("beta", storages={"": "fast"}) == "OK"
    assert hall.images() == {f"beta/fast/images/100/vm-100-disk-{n}.raw": n == 1 for n in (0, 1)}
    assert hall.beta.files.settings(100)["scsi0"] == "fast:100/vm-100-disk-1.raw"


async def test_a_disk_that_another_machine_has_too_does_not_move(hall: Hall) -> None:
    await hall.alpha.make()
    await hall.alpha.make(101, "scsi1: local:100/vm-100-disk-0.raw", runs=False)
    with pytest.raises(Conflict, match="Guest 101 needs local:100/vm-100-disk-0.raw too"):
        await hall.alpha.migrate("beta")


async def test_a_running_machine_moves_only_online_and_is_not_turned_meanwhile(hall: Hall) -> None:
    await hall.alpha.make()
    with pytest.raises(Conflict, match="without --online"):
        await hall.alpha.migrate("beta", online=False)
    locked = asyncio.Event()
    hall.at_step = lambda name: locked.set() if name == "alpha after propose" else None
    upid = await hall.alpha.migration.departure.begin(Wish(100, "beta"), ROOT)
    await locked.wait()
    with pytest.raises(Conflict, match=r"locked \(migrate\)"):
        hall.alpha.power.stop(100, ROOT)
    assert await hall.alpha.outcome(upid) == "OK"


async def test_a_machine_that_is_being_started_does_not_move(hall: Hall) -> None:
    await hall.alpha.make(runs=False)
    asked, may_go_on, start = asyncio.Event(), asyncio.Event(), hall.alpha.hypervisor.start

    async def slowly(*given, **more) -> None:
        asked.set()
        await may_go_on.wait()
        await start(*given, **more)

    hall.alpha.hypervisor.start = slowly
    upid = hall.alpha.power.start(100, ROOT)
    await asked.wait()
    with patch("cluster.node.guests.operations.MUTEX_S", 0), pytest.raises(Conflict, match="busy with another"):
        await hall.alpha.migrate("beta")
    may_go_on.set()
    assert await hall.alpha.outcome(upid) == "OK"
    await hall.recover()
    assert is_settled(hall) == "alpha"


@pytest.mark.parametrize(("progress", "what"), [(Progress(rounds=61), "memory"), (Progress(done=1 << 30), "disks")])
async def test_a_machine_that_changes_faster_than_it_is_sent_stays(
    hall: Hall, monkeypatch: pytest.MonkeyPatch, progress: Progress, what: str
) -> None:
    await hall.alpha.make()
    monkeypatch.setattr(steering, "POLL_S", 0.01)
    migrator = hall.alpha.hypervisor.migrator
    migrator.send, migrator.progress = lambda *_: asyncio.Event().wait(), AsyncMock(return_value=progress)
    assert f"its {what} faster than" in await hall.alpha.migrate("beta")
    await hall.recover()
    assert is_settled(hall) == "alpha"


async def test_only_a_storage_that_a_disk_changes_to_needs_a_permission(hall: Hall) -> None:
    await hall.alpha.make(runs=False)
    begin = hall.alpha.migration.departure.begin
    with pytest.raises(Forbidden, match="/storage/fast, Datastore.AllocateSpace"):
        await begin(Wish(100, "beta", storages={"": "fast"}), "ann@pve")
    assert await hall.alpha.outcome(await begin(Wish(100, "beta", storages={"other": "fast"}), "ann@pve")) == "OK"


@pytest.mark.parametrize("earlier", ["resize", "clone"])
async def test_a_migration_waits_for_a_resize_or_a_clone(hall: Hall, earlier: str) -> None:
    await hall.alpha.make(runs=False)
    operations, task = hall.alpha.operations, Account("")
    if earlier == "resize":
        exclusion, lock = operations.mutex(100), operations.locked(task, 100)
    else:
        exclusion, lock = operations.turn(task, 101, reads=[100]), operations.reading(task, 101, [100])
    async with exclusion, lock:
        migration = asyncio.create_task(hall.alpha.migrate("beta"))
        await asyncio.sleep(0)  # the request arrives while the guest is locked
    assert await migration == "OK"
