"""A guest's snapshots in its ZFS replicas, on a model of ZFS. `REPLICA_SEEDS=N` runs more random sequences."""

import os
import random

import msgspec
import pytest

from cluster.errors import Conflict, TaskFailed
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.node.migration.sending import Sending
from cluster.node.replication import messages
from cluster.node.replication.receiver import Receiver
from cluster.node.replication.replicas import of_snapshots
from cluster.replica.operations import Remove
from cluster.replication import moves, records
from cluster.replication.snapshots import drop_unreplicated
from tests.node.migration.hall import ROOT
from tests.node.replication import zfs_stories
from tests.node.replication.zfs_guest import ZfsGuest
from tests.node.replication.zfs_model import ZfsModel
from tests.node.replication.zfs_stories import FULL


@pytest.fixture
async def guest(tmp_path, monkeypatch):
    made = ZfsGuest(ZfsModel(), tmp_path, monkeypatch)
    yield made
    await made.hall.rest()


@pytest.fixture
def as_previous_release(monkeypatch):
    """Call it with True to make every target ignore the new fields, and with False to upgrade them."""
    answer = Receiver.answer

    def old(receiver, request):
        if isinstance(request, messages.PrepareDatasets):
            request = msgspec.structs.replace(request, storages=())
        assert not isinstance(request, messages.ReceiveState) and not getattr(request, "snapshot", "")
        assert not getattr(request, "base", "")
        return answer(receiver, request)

    return lambda is_old: monkeypatch.setattr(Receiver, "answer", old if is_old else answer)


@pytest.mark.parametrize("kind", Kind)
async def test_snapshots_follow_the_guest_through_a_migration_a_rollback_and_a_failover(guest, kind):
    await zfs_stories.snapshots_follow_the_guest(guest, kind)


async def test_foreign_snapshots_are_kept_or_reported(guest):
    await zfs_stories.foreign_snapshots_are_kept_or_reported(guest)


@pytest.mark.parametrize("commands", range(0, 130, 1 if os.environ.get("LAB_EVERY_KILL") else 26))
async def test_an_interrupted_rebuild_leaves_the_replica_intact(guest, commands):
    await zfs_stories.an_interrupted_rebuild_leaves_the_replica_intact(guest, commands)


@pytest.mark.parametrize(("kind", "how"), [(Kind.MACHINE, "clone"), (Kind.MACHINE, "hold"), (Kind.CONTAINER, "open")])
async def test_an_outdated_replica_that_cannot_be_destroyed_is_set_aside(guest, kind, how):
    await zfs_stories.an_outdated_replica_that_cannot_be_destroyed_is_set_aside(guest, kind, how)


@pytest.mark.parametrize(("kind", "how"), [(Kind.MACHINE, "clone"), (Kind.CONTAINER, "hold")])
async def test_a_failover_does_without_destroying_a_snapshot(guest, kind, how):
    await zfs_stories.a_failover_does_without_destroying_a_snapshot(guest, kind, how)


@pytest.mark.parametrize("commands", range(0, 75, 1 if os.environ.get("LAB_EVERY_KILL") else 25))
async def test_an_interrupted_failover_does_without_destroying_a_snapshot(guest, commands):
    await zfs_stories.a_failover_does_without_destroying_a_snapshot(guest, Kind.CONTAINER, "clone", commands)


async def test_a_failover_does_without_promoting_a_clone(guest):
    await zfs_stories.a_failover_does_without_promoting_a_clone(guest)


async def test_a_failover_rewinds_a_replica_whose_newer_snapshots_are_being_sent(guest):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("aa")
    await guest.sync()
    guest.zfs.write(replica := guest.dataset(guest.disk, "beta", "replica_"), "changed")
    guest.run("snapshot", f"{replica}@foreign")
    for name in ("aa", "foreign"):
        guest.obstruct("open", f"{replica}@{name}")
    await guest.fail_over(loses=["aa"])
    assert list(guest.listing(guest.dataset(f"{guest.disk}-stale-0"))) == ["aa", "foreign"]


async def test_a_sync_rewinds_a_replica_whose_newer_snapshot_is_held(guest):
    await guest.create(Kind.MACHINE)
    await guest.sync()
    guest.zfs.write(replica := guest.dataset(guest.disk, "beta", "replica_"), "changed")
    guest.run("snapshot", f"{replica}@foreign")
    guest.obstruct("hold", f"{replica}@foreign")
    await guest.write()
    log = await guest.sync()
    assert f"is kept as {guest.disk}-stale-0" in log and "deletes" not in log and FULL not in log
    await guest.fail_over()
    assert guest.foreign() == {"foreign"}


async def test_a_snapshot_with_an_unreplicated_disk_is_deleted_from_all_volumes(guest):
    await zfs_stories.a_snapshot_with_an_unreplicated_disk_is_deleted_from_all_volumes(guest)


async def test_a_replicated_disk_of_a_lost_snapshot_becomes_an_unused_disk(guest):
    await guest.create(Kind.MACHINE, disks=2)
    await guest.add_unreplicated_disk()
    await guest.snapshot("all")
    await guest.change(lambda config: config.main.pop("scsi1"))
    await guest.remove_unreplicated_disk()
    await guest.sync()
    await guest.fail_over()
    assert guest.config.main["unused0"] == "tank:vm-100-disk-1"
    assert not guest.listing(guest.dataset("tank:vm-100-disk-1"))


async def test_a_failover_names_the_shared_disks_that_keep_a_lost_snapshot(guest):
    await guest.create(Kind.MACHINE)
    await guest.disks.empty(100, "tank:vm-100-disk-9", 1 << 20)
    await guest.change(lambda config: config.main.update(scsi9="tank:vm-100-disk-9,shared=1"))
    await guest.sync()
    await guest.snapshot("late")
    await guest.change(lambda config: config.main.pop("scsi9"))
    assert "The lost snapshot late remains in tank:vm-100-disk-9." in await guest.fail_over()


async def test_a_failover_does_not_mistake_a_snapshot_for_a_later_one_of_its_name(guest):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("daily")
    await guest.sync()
    await guest.delete("daily")
    await guest.write()
    await guest.snapshot("daily")
    assert "are lost: daily." in await guest.fail_over()


async def test_a_detached_disk_keeps_its_snapshots(guest):
    await guest.create(Kind.MACHINE, disks=2)
    await guest.snapshot("both")
    await guest.change(lambda config: config.main.update(unused0=config.main.pop("scsi1")))
    await guest.sync()
    assert "full transfer" not in await guest.migrate()
    await guest.fail_over("alpha")
    assert guest.config.main["unused0"] == "tank:vm-100-disk-1" and FULL not in await guest.sync()
    await guest.roll_back("both")


async def test_a_snapshot_survives_without_its_ram_if_that_does_not_fit(guest):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("running", states=True)
    guest.room["local"] = None
    assert "unavailable or too full" in await guest.sync()
    snapshot = guest.snapshots["running"]
    snapshot.states.pop(0)
    assert "The RAM of these snapshots was not replicated and is lost: running." in await guest.fail_over()
    assert "vmstate" not in guest.config.snapshots["running"]


async def test_a_replica_of_the_previous_release_gets_the_snapshots_when_there_is_space(guest, as_previous_release):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("old", states=True)
    as_previous_release(True)
    await guest.sync()
    assert "Update the target node" in (log := await guest.sync()) and FULL not in log
    as_previous_release(False)
    guest.room["tank"] = 1 << 20
    assert "older snapshots to the replica: old" in (log := await guest.sync()) and FULL not in log
    guest.room["tank"] = 1 << 30
    assert FULL in await guest.sync() and "full transfer" not in await guest.sync()
    await guest.fail_over()


async def test_the_failed_node_keeps_older_snapshots_that_were_never_replicated(guest, as_previous_release):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("old")
    as_previous_release(True)
    await guest.sync()
    as_previous_release(False)
    await guest.fail_over(loses=["old"])
    await guest.sync("alpha")
    assert list(guest.listing(guest.dataset(f"{guest.disk}-stale-0", "alpha"))) == ["old"]


async def test_a_live_migration_needs_a_replica(guest):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("daily")
    with pytest.raises(Conflict, match="Replicate it to that node first"):
        await guest.migrate("gamma")


async def test_a_failed_migration_leaves_a_replica_with_its_snapshots(guest, monkeypatch):
    async def fail(_sending):
        raise TaskFailed("The connection was lost.")

    await guest.create(Kind.MACHINE)
    await guest.snapshot("running", states=True)
    await guest.sync()
    monkeypatch.setattr(Sending, "finish_copies", fail)
    with pytest.raises(AssertionError, match="connection was lost"):
        await guest.migrate()
    await guest.hall.recover()
    assert all(each.startswith("replica_") for each in guest.datasets("beta"))
    assert not list(guest.hall.disk("beta").parent.glob("*"))
    await guest.fail_over()


async def test_a_guest_that_returns_before_the_first_sync_has_its_snapshots(guest):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("running", states=True)
    await guest.sync()
    await guest.fail_over()
    await guest.sweep()
    await guest.move_config("alpha")
    await guest.hall.store.propose(moves.moved(guest.hall.store.tree, 100, "beta", "alpha"), ROOT)
    await guest.sweep()
    guest.check()


async def test_the_states_of_deleted_snapshots_and_of_a_deleted_guest_are_deleted(guest):
    await guest.create(Kind.MACHINE)
    for name in ("first", "second"):
        await guest.snapshot(name, states=True)
    await guest.sync()
    await guest.delete("first")
    await guest.sync()
    await guest.sweep()
    tree = guest.hall.store.tree
    assert records.copy_on(tree, "beta", 100).states == of_snapshots(tree, 100).states
    assert (len(guest.datasets("beta")), len(guest.hall.kept("beta"))) == (2, 1)
    removal = moves.removed(tree, records.jobs_of(tree, 100), keep=False)
    await guest.hall.store.propose([*removal, Remove(guest.node.files.find(100).path)], ROOT)
    await guest.sweep()
    assert not guest.datasets("beta") and not guest.hall.kept("beta")


# A container's busy replica, a replica with a clone, and a snapshot with an unreplicated disk.
@pytest.mark.parametrize("seed", range(int(os.environ.get("REPLICA_SEEDS", 0))) or (1, 3, 8))
async def test_random_sequences_keep_every_synced_snapshot(guest, caplog, seed):
    chance = random.Random(seed)
    await guest.create(Kind.CONTAINER if seed % 3 == 1 else Kind.MACHINE, ("beta", "gamma"), disks=2)
    for _ in range(40):
        before = guest.foreign()
        print(await guest.random_step(chance))
        for name in before - guest.foreign():
            assert name in caplog.text + str(guest.log), "a foreign snapshot was deleted silently"


def test_a_snapshot_on_shared_disks_survives_a_failover():
    text = b"parent: old\nscsi0: nas:100/vm-100-disk-0.qcow2\nscsi1: tank:vm-100-disk-0\n\n[old]\n"
    config = parse(text + b"scsi0: nas:100/vm-100-disk-0.qcow2\nsnaptime: 1\n", Kind.MACHINE)
    losses = drop_unreplicated(config, {"nas"}, {"tank:vm-100-disk-0": {}}, {"tank:vm-100-disk-0"})
    assert losses == [] and [*config.snapshots] == ["old"]
