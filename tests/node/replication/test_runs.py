"""Copies between nodes in one process, of real images. Running QEMU is in `tests/scenarios/test_replication.py`."""

from __future__ import annotations

import asyncio
import random
from pathlib import Path

import pytest

from cluster.errors import Conflict, InvalidInput, NoQuorum, TaskFailed
from cluster.hypervisor.base import Run
from cluster.node.replication import status
from cluster.node.replication.replicas import replica_times
from cluster.replica.operations import Remove
from cluster.replication import records
from cluster.storage.replicas.chunks import CHUNK_BYTES
from tests.cheap import EXHAUSTIVE
from tests.node.migration.hall import CONTENT, ROOT
from tests.node.replication.hall import CopyHall
from tests.node.replication.steps import copied as copied
from tests.node.replication.steps import hall as hall
from tests.node.replication.steps import qemu, write

STEPS = ["alpha asks ReceiveCopy", "alpha before propose", "alpha after propose"]
if EXHAUSTIVE:
    STEPS += ["alpha asks PrepareCopy", "alpha asks CopyDigests", "beta receives", "alpha asks SettleCopy"]


async def test_later_runs_send_only_what_has_changed_also_of_a_disk_that_grew(copied: CopyHall) -> None:
    assert replica_times(copied.store.tree, 100) == {"beta": copied.now_s}
    assert (await copied.later(60))["last_sync"] == copied.now_s - 60
    assert (await copied.later())["sent"] < 100
    write(copied.disk("alpha"), 0, bytes(5))
    content = write(copied.disk("alpha"), 3 << 20, b"more")
    assert (await copied.later())["sent"] < CHUNK_BYTES
    assert [each.read_bytes() for each in copied.kept("beta")] == [content]
    assert await copied.beta.look("local", "list") == []


async def test_a_linked_qcow2_becomes_a_disk_that_stands_alone(hall: CopyHall) -> None:
    await hall.alpha.make(900, runs=False)
    base = await hall.alpha.work("local", "become_base", name="900/vm-900-disk-0.raw")
    await hall.alpha.make(
        more=f"scsi0: local:{await hall.alpha.work('local', 'link', guest=100, base=base)}", runs=False
    )
    await hall.add()
    await hall.later()
    disk = hall.disk("alpha", "vm-100-disk-0.qcow2")
    qemu("qemu-io", "-c", "write -P 7 600k 4k", "-c", "write -z 0 4k", disk)
    assert (await hall.later())["sent"] < 2 * CHUNK_BYTES
    await hall.recover_on("beta")
    qemu("qemu-img", "compare", disk, hall.disk("beta", disk.name))
    assert hall.beta.files.settings(100)["scsi0"] == f"local:100/{disk.name}"


@pytest.mark.parametrize("step", STEPS)
async def test_whenever_the_source_dies_all_disks_are_of_one_run(hall: CopyHall, step: str) -> None:
    second = await hall.alpha.work("local", "allocate", guest=100, size=len(CONTENT), format="raw", name="b.raw")
    await hall.alpha.make(more=f"scsi1: local:{second}", runs=False)
    await hall.add()
    first_s, files = (await hall.later())["last_sync"], ("vm-100-disk-0.raw", "b.raw")
    old = [hall.disk("alpha", file).read_bytes() for file in files]
    new = [write(hall.disk("alpha", file), 9, b"newer") for file in files]
    hall.at_step = lambda name: hall.alpha.die() if name == step else None
    transfers = hall.copiers["beta"].transfers
    receive = transfers.receive
    transfers.receive = lambda *arguments: hall.beta.step("receives") or receive(*arguments)
    hall.now_s += 1800
    await hall.copiers["alpha"].look()
    is_new = replica_times(hall.store.tree, 100) != {"beta": first_s}
    assert hall.alpha.is_dead and is_new == (step in ("alpha after propose", "alpha asks SettleCopy"))
    await hall.recover_on("beta")
    assert [hall.disk("beta", file).read_bytes() for file in files] == (new if is_new else old)


@pytest.mark.parametrize("harm", [Path.unlink, lambda path: path.write_bytes(b"short")])
async def test_a_lost_copy_is_refused_for_a_start_and_made_anew_by_the_next_run(copied: CopyHall, harm: object) -> None:
    harm(*copied.kept("beta"))
    with pytest.raises(TaskFailed, match="missing or damaged"):
        await copied.recover_on("beta")
    await copied.recover_on("alpha")
    assert "error" not in await copied.later()
    assert [each.read_bytes() for each in copied.kept("beta")] == [CONTENT]


async def test_after_a_recovery_the_job_turns_round_and_the_stale_disk_is_its_base(copied: CopyHall) -> None:
    write(copied.disk("alpha"), 0, b"lost!")
    copied.alpha.die()
    await copied.recover_on("beta")
    assert replica_times(copied.store.tree, 100) == {} and copied.disk("beta").read_bytes() == CONTENT
    content = write(copied.disk("beta"), 9, b"on beta")
    await copied.copiers["beta"].takeover.take_over(100, print)
    told = await copied.later()
    assert (told["source"], told["target"], told["error"]) == ("beta", "alpha", "alpha is offline.")
    copied.alpha.is_dead = False
    told = await copied.later(1)
    assert told["fail_count"] == 0 and told["sent"] < CHUNK_BYTES + 100
    assert [each.read_bytes() for each in copied.kept("alpha")] == [content] == [copied.disk("beta").read_bytes()]
    assert not copied.disk("alpha").exists() and copied.kept("beta") == []


async def test_an_image_in_the_way_of_a_copy_is_kept_under_another_name(copied: CopyHall) -> None:
    copied.disk("beta").parent.mkdir()
    copied.disk("beta").write_bytes(b"half a migration")
    assert "was renamed to" in (await copied.recover_on("beta"))[0]
    assert copied.disk("beta").read_bytes() == CONTENT
    assert copied.disk("beta", "vm-100-disk-0-stale-0.raw").read_bytes() == b"half a migration"


async def test_a_copy_without_a_new_disk_does_not_count(copied: CopyHall) -> None:
    name = await copied.alpha.work("local", "allocate", guest=100, size=4096, format="raw")
    await copied.alpha.files.change(100, lambda config: config.main.update(scsi1=f"local:{name}"), ROOT)
    assert replica_times(copied.store.tree, 100) == {}
    with pytest.raises(Conflict, match="does not include"):
        await copied.recover_on("beta")
    await copied.recover_on("alpha")
    await copied.later(1)
    assert [*replica_times(copied.store.tree, 100)] == ["beta"]


async def test_a_migration_to_the_copy_drops_it_and_turns_the_job_round(copied: CopyHall) -> None:
    content = write(copied.disk("alpha"), 0, b"newer")
    assert await copied.alpha.migrate("beta") == "OK"
    await copied.copiers["beta"].takeover.take_over(100, print)
    assert copied.disk("beta").read_bytes() == content
    assert (await copied.later(1))["target"] == "alpha" and copied.kept("beta") == []
    assert await copied.beta.migrate("gamma") == "OK"
    told = await copied.later(1)
    assert (told["source"], told["target"]) == ("gamma", "alpha") and told["sent"] < 100


@pytest.mark.parametrize("keep", [False, True])
async def test_a_removed_job_takes_its_copy_along_when_the_target_is_back(copied: CopyHall, keep: bool) -> None:
    copied.beta.die()
    await copied.copiers["gamma"].edits.remove("100-0", ROOT, keep=keep)
    copied.beta.is_dead = False
    assert await copied.later() == {} and len(copied.kept("beta")) == keep
    await copied.alpha.deleted.delete(100, ROOT)
    await copied.later()
    assert copied.kept("beta") == []


async def test_the_copy_of_a_guest_that_went_with_its_node_stays_until_its_job_is_removed(copied: CopyHall) -> None:
    copied.alpha.die()
    await copied.store.propose([Remove(copied.beta.files.find(100).path)], ROOT)
    assert "node" not in await copied.later() and len(copied.kept("beta")) == 1
    await copied.copiers["gamma"].edits.remove("100-0", ROOT, keep=False)
    assert await copied.later() == {} and copied.kept("beta") == []


async def test_a_deleted_guest_leaves_no_job_for_the_next_of_its_id(hall: CopyHall) -> None:
    await hall.alpha.make(runs=False)
    await hall.add()
    await hall.alpha.deleted.delete(100, ROOT)
    assert records.all_jobs(hall.store.tree) == ()


async def test_failures_in_a_row_are_tried_ever_later_and_are_an_alert(hall: CopyHall) -> None:
    await hall.alpha.make(runs=False)
    await hall.add()
    hall.beta.die()
    seen = []
    for seconds in (0, 299, 1, 599, 1):
        failures = (await hall.later(seconds))["fail_count"]
        seen.append((failures, len([*status.conditions(hall.store.tree, "alpha")])))
    assert seen == [(1, 0), (1, 0), (2, 1), (2, 1), (3, 1)]


async def test_a_job_needs_another_node_of_the_cluster_that_has_no_copy_yet(hall: CopyHall) -> None:
    await hall.alpha.make(runs=False)
    await hall.add()
    for target, error in (("alpha", InvalidInput), ("beta", InvalidInput), ("delta", Conflict)):
        with pytest.raises(error) as refused:
            await hall.add(target, "100-1")
        assert [*refused.value.fields] == ["target"]
    with pytest.raises(Conflict, match="already exists"):
        await hall.add("gamma")


async def test_a_slow_run_gives_way_to_a_migration_and_goes_on_where_it_was(hall: CopyHall) -> None:
    await hall.alpha.make(runs=False)
    content = write(hall.disk("alpha"), 0, random.Random(1).randbytes(24 << 20))
    await hall.add(rate="1")
    running = asyncio.create_task(hall.later())
    while not any(each.stat().st_blocks > 2048 for each in hall.kept("beta")):  # noqa: ASYNC110
        assert not (await asyncio.wait([running], timeout=0.05))[0]
    hall.copiers["alpha"].holders.append("UPID:alpha:1:2:3:qmigrate:100:root@pam:")
    told = await running
    assert (told["last_sync"], told["fail_count"]) == (0, 0)
    hall.copiers["alpha"].holders.clear()
    await hall.copiers["alpha"].edits.change("100-0", {}, ["rate"], "", ROOT)
    assert (await hall.later(10))["sent"] < len(content)
    assert [each.read_bytes() for each in hall.kept("beta")] == [content]


async def begin_slow_run(hall: CopyHall, **values: str) -> asyncio.Task[dict]:
    await hall.alpha.make(runs=False)
    write(hall.disk("alpha"), 0, random.Random(1).randbytes(24 << 20))
    await hall.add(rate="1", **values)
    runs = hall.copiers["alpha"].runs
    runs.ask(*records.all_jobs(hall.store.tree))
    running = asyncio.create_task(hall.later())
    while not runs.is_busy(100):
        assert not (await asyncio.wait([running], timeout=0.05))[0]
    return running


async def test_a_job_that_is_disabled_during_a_run_is_not_retried(hall: CopyHall) -> None:
    running = await begin_slow_run(hall)
    await hall.copiers["alpha"].edits.change("100-0", {"disable": "1"}, ["rate"], "", ROOT)
    await running
    assert (await hall.later())["last_sync"] == 0
    assert "retried" not in hall.copiers["alpha"].runs.log_of(*records.all_jobs(hall.store.tree))[-1]


async def test_an_aborted_manual_sync_of_a_disabled_job_is_retried(hall: CopyHall) -> None:
    running, alpha = await begin_slow_run(hall, disable="1"), hall.copiers["alpha"]
    alpha.holders.append("UPID:alpha:1:2:3:qmsuspend:100:root@pam:")
    await running
    alpha.holders.clear()
    await alpha.edits.change("100-0", {}, ["rate"], "", ROOT)
    assert (await hall.later())["last_sync"]
    assert [each.read_bytes() for each in hall.kept("beta")] == [hall.disk("alpha").read_bytes()]


async def test_a_manual_sync_is_retried_if_the_store_refuses_its_result(hall: CopyHall) -> None:
    await hall.alpha.make(runs=False)
    await hall.add(disable="1")
    runs, (job,) = hall.copiers["alpha"].runs, records.all_jobs(hall.store.tree)

    def refuse_writes(name: str) -> None:
        if name == "alpha before propose":
            raise NoQuorum("No quorum.")

    runs.ask(job)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(hall, "at_step", refuse_writes)
        await hall.later()
    assert "will be retried: No quorum." in "".join(runs.log_of(job))
    assert (await hall.later())["last_sync"]
    assert [each.read_bytes() for each in hall.kept("beta")] == [hall.disk("alpha").read_bytes()]


async def test_a_container_is_copied_as_it_was_while_it_stood_still(hall: CopyHall) -> None:
    image, held = await hall.alpha.make_container(), []

    def at_step(name: str) -> None:
        if name == "alpha before pause":
            held.append(write(image, 9, b"after the first round"))
        elif name == "alpha after resume":
            write(image, 9, b"too late")

    hall.at_step = at_step
    await hall.add()
    await hall.later()
    assert [each.read_bytes() for each in hall.kept("beta")] == held and hall.machines() == {"alpha": Run.RUNNING}


async def test_a_container_that_a_killed_daemon_left_standing_goes_on(hall: CopyHall) -> None:
    await hall.alpha.make_container()
    await hall.add()
    hall.at_step = lambda name: hall.alpha.die() if name == "alpha after pause" else None
    await hall.later()
    assert hall.machines() == {"alpha": Run.PAUSED}
    hall.alpha.is_dead = False
    hall.copiers["alpha"].start()
    await hall.copiers["alpha"].snapshots.release_left(lambda guest_id: False)
    assert hall.machines() == {"alpha": Run.RUNNING}


async def test_a_storage_that_both_nodes_see_is_refused(hall: CopyHall) -> None:
    await hall.alpha.make(runs=False)
    (hall.beta.folder / "local/images").symlink_to(hall.alpha.folder / "local/images")
    await hall.add()
    assert "Mark that storage as shared" in (await hall.later())["error"]


async def test_a_job_continues_after_the_clock_was_set_back(copied: CopyHall) -> None:
    row = await copied.later(-30 * 86400)
    assert row["last_sync"] == copied.now_s < row["next_sync"] <= copied.now_s + 900


async def test_the_last_replica_is_the_newest_whatever_the_clock(copied: CopyHall) -> None:
    await copied.add("gamma", "100-1")
    await copied.later()
    await copied.copiers["gamma"].edits.change("100-0", {"disable": "1"}, (), "", ROOT)
    await copied.later(-30 * 86400)
    times_s = replica_times(copied.store.tree, 100)
    assert times_s["gamma"] > times_s["beta"]
