"""Migration over a replica, with real images and simulated guests."""

from __future__ import annotations

import os
import random
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest

from cluster.errors import TaskFailed
from cluster.hypervisor.base import Run
from cluster.node.migration.replica_transfer import ReplicaTransfer
from cluster.node.migration.write_mirror import WriteMirror
from cluster.node.replication.messages import CopyCall, LendCopy
from cluster.node.replication.replicas import replica_times
from cluster.storage import images
from cluster.storage.replicas.chunks import CHUNK_BYTES
from tests.node.migration.hall import ROOT
from tests.node.replication.hall import CopyHall
from tests.node.replication.steps import copied as copied
from tests.node.replication.steps import fail_before_commit, qemu, write
from tests.node.replication.steps import hall as hall

pytestmark = pytest.mark.slow


async def test_the_replica_becomes_the_disk_and_the_disk_becomes_the_replica(copied: CopyHall) -> None:
    inodes = [each.stat().st_ino for each in (*copied.kept("beta"), copied.disk("alpha"))]
    for source, target in [("alpha", "beta"), ("beta", "alpha"), ("alpha", "beta")]:  # with no sync in between
        content = write(copied.disk(source), 0, os.urandom(CHUNK_BYTES))
        assert await copied.nodes[source].migrate(target) == "OK"
        assert copied.disk(target).read_bytes() == content and not copied.disk(source).exists()
    assert (await copied.later(1))["sent"] < 100
    assert [each.stat().st_ino for each in (copied.disk("beta"), *copied.kept("alpha"))] == inodes


def overwrite_reference_counts(image: Path) -> None:
    write(image, 2 << 16, bytes(1 << 16))


def overwrite_data(image: Path) -> None:
    write(image, image.stat().st_size - 6, b"rotten")


def truncate(image: Path) -> None:
    os.truncate(image, image.stat().st_size // 2)


@pytest.mark.parametrize("damage", [Path.unlink, truncate, overwrite_data, overwrite_reference_counts])
async def test_a_damaged_replica_never_becomes_the_disk(hall: CopyHall, tmp_path: Path, damage: object) -> None:
    name = await hall.alpha.work("local", "allocate", guest=100, size=1 << 20, format="qcow2", name="b.qcow2")
    (model := tmp_path / "model").write_bytes(random.Random(1).randbytes(1 << 20))
    qemu("qemu-img", "convert", "-O", "qcow2", model, hall.disk("alpha", "b.qcow2"))
    await hall.alpha.make(more=f"scsi0: local:{name}", runs=False)
    await hall.add()
    await hall.later()
    damage(*hall.kept("beta"))
    assert await hall.alpha.migrate("beta") == "OK"
    qemu("qemu-img", "compare", model, hall.disk("beta", "b.qcow2"))
    qemu("qemu-img", "check", hall.disk("beta", "b.qcow2"))


@pytest.mark.parametrize("then", ["migration", "failover"])
async def test_a_truncated_vmdk_replica_is_not_patched(hall: CopyHall, tmp_path: Path, then: str) -> None:
    """New data would be appended where the lost grains were, so two offsets would share it."""
    name = await hall.alpha.work("local", "allocate", guest=100, size=16 << 20, format="vmdk", name="b.vmdk")
    qemu("qemu-io", "-c", "write -P 1 8M 4M", source := hall.disk("alpha", "b.vmdk"))
    await hall.alpha.make(more=f"scsi0: local:{name}", runs=False)
    await hall.add()
    await hall.later()
    truncate(*hall.kept("beta"))
    qemu("qemu-io", "-c", "write -P 2 0 512K", source)
    qemu("qemu-img", "convert", source, model := tmp_path / "model")
    if then == "migration":
        qemu("qemu-io", "-c", "write -P 3 0 4M", *hall.kept("beta"))  # hides the damage from qemu-img check
        assert await hall.alpha.migrate("beta") == "OK"
    else:
        await hall.later()
        await hall.recover_on("beta")
    qemu("qemu-img", "compare", model, hall.disk("beta", "b.vmdk"))


@pytest.mark.parametrize("moment", ["before the cleanup", "before the sync", "during the sync"])
async def test_a_guest_can_fail_over_as_soon_as_it_has_migrated(copied: CopyHall, moment: str) -> None:
    content = write(copied.disk("alpha"), 0, b"the last copy")
    no_cleanup = patch.object(copied.alpha.migration.leftovers, "clear")
    with no_cleanup if moment == "before the cleanup" else nullcontext():
        assert await copied.alpha.migrate("beta") == "OK"
    if moment == "during the sync":
        await fail_before_commit(copied)
    assert list(replica_times(copied.store.tree, 100)) == ["alpha"]
    await copied.recover_on("alpha")
    assert copied.disk("alpha").read_bytes() == content
    await copied.recover()
    await copied.later()
    assert [each.read_bytes() for each in (copied.disk("alpha"), *copied.kept("beta"))] == [content, content]
    assert copied.kept("alpha") == [] and not copied.disk("beta").exists()


@pytest.mark.parametrize("keep", [False, True])
async def test_removing_the_job_after_a_migration_treats_the_former_disk_as_its_replica(
    copied: CopyHall, keep: bool
) -> None:
    assert await copied.alpha.migrate("beta") == "OK"
    await copied.copiers["gamma"].edits.remove("100-0", ROOT, keep=keep)
    await copied.later()
    assert bool(copied.kept("alpha")) == keep and not copied.disk("alpha").parent.exists()


@pytest.mark.parametrize("skip", ["0", "1"])
async def test_a_job_can_skip_the_verification(copied: CopyHall, skip: str) -> None:
    await copied.copiers["alpha"].edits.change("100-0", {"skip_verify": skip}, [], "", ROOT)
    content, steps = copied.disk("alpha").read_bytes(), list[str]()
    copied.at_step = steps.append
    assert await copied.alpha.migrate("beta") == "OK" and copied.disk("beta").read_bytes() == content
    assert ("alpha asks CopyDigests" in steps) == (skip == "0")


async def test_a_container_arrives_with_what_it_wrote_after_the_first_sync(hall: CopyHall) -> None:
    other = await hall.alpha.work("local", "allocate", guest=100, size=4096, format="raw", name="b.raw")
    image, last = await hall.alpha.make_container(more=f"mp0: local:{other},mp=/b,replicate=0"), []
    unreplicated = write(hall.disk("alpha", "b.raw"), 0, b"copied")
    await hall.add()
    hall.at_step = lambda name: last.append(write(image, 9, b"last words")) if name == "alpha after resume" else None
    assert await hall.alpha.migrate("beta") == "OK"
    assert [hall.disk("beta").read_bytes()] == last and hall.machines() == {"beta": Run.RUNNING}
    assert hall.disk("beta", "b.raw").read_bytes() == unreplicated and not image.parent.exists()


@pytest.mark.parametrize("then", ["failover", "recovery", "job removal"])
async def test_the_source_dies_while_the_replica_is_lent(copied: CopyHall, then: str) -> None:
    content = write(copied.disk("alpha"), 0, b"newer")
    copied.at_step = lambda name: copied.alpha.die() if copied.disk("beta").exists() else None
    assert await copied.alpha.migrate("beta") != "OK"
    copied.at_step = lambda name: None
    if then == "failover":
        await copied.recover_on("beta")
    elif then == "job removal":
        await copied.copiers["gamma"].edits.remove("100-0", ROOT, keep=False)
    await copied.recover()
    assert "error" not in await copied.later()
    owner, other = ("beta", "alpha") if then == "failover" else ("alpha", "beta")
    assert copied.disk(owner).read_bytes() == content and not copied.disk(other).exists()
    assert [each.read_bytes() for each in copied.kept(other)] == ([] if then == "job removal" else [content])


async def test_a_disabled_job_is_not_used(copied: CopyHall) -> None:
    await copied.copiers["alpha"].edits.change("100-0", {"disable": "1"}, [], "", ROOT)
    assert await copied.alpha.migrate("beta") == "OK"
    assert not copied.disk("beta").samefile(*copied.kept("beta")) and copied.kept("alpha") == []


async def test_a_disabled_job_keeps_the_failed_nodes_disk_through_a_failback(copied: CopyHall) -> None:
    unsynced = write(copied.disk("alpha"), 0, b"rescue me")
    await copied.recover_on("beta")
    await copied.copiers["beta"].edits.change("100-0", {"disable": "1"}, [], "", ROOT)
    await copied.later()
    assert await copied.beta.migrate("alpha") == "OK"
    await copied.later()
    assert copied.disk("alpha", "vm-100-disk-0-stale-0.raw").read_bytes() == unsynced


async def test_warnings_of_the_sync_and_of_lending_are_counted(copied: CopyHall) -> None:
    receiver = copied.copiers["beta"].receiver
    answer = receiver.answer

    async def answer_with_warning(request: CopyCall) -> object:
        result = await answer(request)
        return ["WARN: refquota was rejected"] if isinstance(request, LendCopy) else result

    receiver.answer = answer_with_warning
    copied.alpha.migration.departure.syncing.connect(AsyncMock(side_effect=lambda sync: sync.log("WARN: deleted")))
    assert await copied.alpha.migrate("beta") == "WARNINGS: 2"


@pytest.mark.parametrize("first_failure", ["scheduled", "migration"])
async def test_a_failing_job_does_not_block_migrations(hall: CopyHall, first_failure: str) -> None:
    content = (await hall.alpha.make_container()).read_bytes()
    await hall.add()
    hall.copiers["alpha"].snapshots.flush = AsyncMock(side_effect=TaskFailed("out of space"))
    failure = (await hall.later())["error"] if first_failure == "scheduled" else await hall.alpha.migrate("beta")
    assert "out of space" in failure and ("Migrate again" in failure) == (first_failure == "migration")
    await hall.recover()
    assert await hall.alpha.migrate("beta") == "OK" and hall.disk("beta").read_bytes() == content


async def test_the_replica_is_used_as_soon_as_its_node_is_back_online(copied: CopyHall) -> None:
    copied.beta.die()
    assert (await copied.later())["fail_count"] == 1
    copied.beta.is_dead = False
    assert await copied.alpha.migrate("beta") == "OK" and copied.disk("beta").samefile(*copied.kept("beta"))


@pytest.mark.parametrize("daemon_dies", [False, True])
async def test_a_vm_is_not_handed_over_without_its_last_writes(
    hall: CopyHall, monkeypatch: pytest.MonkeyPatch, daemon_dies: bool
) -> None:
    """The simulated hypervisor completes a migration without a Finish call."""
    lend = ReplicaTransfer.lend

    async def lend_and_mirror(transfer: ReplicaTransfer) -> None:
        await lend(transfer)
        transfer.mirrored = list(transfer._plan.transfers)
        write(hall.disk("alpha"), 0, b"last words")

    monkeypatch.setattr(ReplicaTransfer, "lend", lend_and_mirror)
    monkeypatch.setattr(WriteMirror, "_round", AsyncMock(return_value=0))
    await hall.alpha.make()
    await hall.add()
    hall.at_step = lambda name: hall.alpha.die() if daemon_dies and "alpha" not in hall.machines() else None
    outcome = await hall.alpha.migrate("beta")
    hall.at_step = lambda name: None
    await hall.recover()
    assert hall.machines() == {"alpha": Run.RUNNING} and hall.disk("alpha").read_bytes().startswith(b"last words")
    assert daemon_dies or "last writes" in outcome


async def test_a_containers_replica_is_not_read_during_the_downtime(hall: CopyHall) -> None:
    image, downtime = await hall.alpha.make_container(), list[str]()
    await hall.add()

    def at_step(name: str) -> None:
        if name == "alpha after resume":
            write(image, 0, b"last words")
        if not hall.machines():
            downtime.append(name)

    hall.at_step = at_step
    assert await hall.alpha.migrate("beta") == "OK" and hall.disk("beta").read_bytes().startswith(b"last words")
    assert "alpha asks ReceiveCopy" in downtime and "alpha asks CopyDigests" not in downtime


async def test_a_failover_before_the_cleanup_keeps_the_unreplicated_disks(hall: CopyHall) -> None:
    for name in ("b.raw", "c.raw"):
        await hall.alpha.work("local", "allocate", guest=100, size=4096, format="raw", name=name)
    await hall.alpha.make(more="scsi1: local:100/b.raw,replicate=0\nunused0: local:100/c.raw", runs=False)
    await hall.add()
    with patch.object(hall.alpha.migration.leftovers, "clear"):
        assert await hall.alpha.migrate("beta") == "OK"
    newer = write(hall.disk("beta", "b.raw"), 0, b"never replicated")
    await hall.recover_on("alpha")
    await hall.recover()
    await hall.later()
    assert hall.disk("beta", "b-stale-0.raw").read_bytes() == newer
    assert all(hall.disk("alpha", name).exists() for name in ("vm-100-disk-0.raw", "b.raw", "c.raw"))


async def test_an_image_with_a_manual_snapshot_is_copied_with_it(hall: CopyHall) -> None:
    name = await hall.alpha.work("local", "allocate", guest=100, size=1 << 20, format="qcow2", name="b.qcow2")
    qemu("qemu-img", "snapshot", "-c", "manual", hall.disk("alpha", "b.qcow2"))
    await hall.alpha.make(more=f"scsi0: local:{name}", runs=False)
    await hall.add()
    assert await hall.alpha.migrate("beta") == "OK"
    assert images.snapshot_names(hall.disk("beta", "b.qcow2")) == ["manual"]
    assert replica_times(hall.store.tree, 100) == {}
