"""Steps that run on both the model of ZFS and the real one."""

import pytest

from cluster.errors import Conflict
from cluster.guests.keys import Kind

FULL = "full transfer (zfs send)"


async def snapshots_follow_the_guest(guest, kind):
    await guest.create(kind)
    await guest.snapshot("first", states=kind is Kind.MACHINE)
    await guest.write()
    await guest.snapshot("reused")
    await guest.sync()

    await guest.delete("reused")
    await guest.write()
    await guest.snapshot("reused")
    log = await guest.migrate()
    assert "snapshot reused" in log and "full transfer" not in log and "snapshot first" not in log, log

    await guest.delete("reused")
    await guest.roll_back("first")
    await guest.snapshot("after")
    await guest.write()
    assert "incremental transfer (zfs send) since snapshot first" in await guest.sync("alpha")

    await guest.snapshot("late", states=kind is Kind.MACHINE)
    assert "not replicated and are lost: late." in await guest.fail_over("alpha")
    assert list(guest.snapshots) == ["first", "after"]
    assert "full transfer" not in await guest.sync()
    await guest.sweep()
    assert guest.listing(guest.dataset(guest.disk, "beta", "replica_")) == guest.listing(guest.dataset(guest.disk))
    assert all(each.startswith("replica_") for each in guest.datasets("beta"))
    assert len(guest.datasets("beta")) == len(guest.datasets("alpha"))
    await guest.roll_back("after")
    guest.check()


async def foreign_snapshots_are_kept_or_reported(guest):
    await guest.create(Kind.MACHINE)
    await guest.sync()
    replica = guest.dataset(guest.disk, "beta", "replica_")
    guest.run("snapshot", f"{replica}@daily", f"{guest.dataset(guest.disk)}@foreign-source")
    await guest.snapshot("daily")
    assert "was renamed to daily-stale-0" in await guest.sync()
    guest.run("snapshot", f"{replica}@foreign-newer")
    await guest.roll_back("daily")
    await guest.write()
    assert "this run deletes snapshots of the replica: foreign-newer" in await guest.sync()
    assert list(guest.listing(replica)) == ["daily-stale-0", "daily"]
    guest.run("destroy", f"{replica}@daily-stale-0")
    assert "stay on the old node: foreign-source" in await guest.migrate(status="WARNINGS")
    await guest.sync("alpha")
    assert guest.foreign() == {"foreign-source"}


async def an_interrupted_rebuild_leaves_the_replica_intact(guest, commands):
    """After a rollback, the new data cannot be appended to the replica. Returns whether the sync was interrupted."""
    await guest.create(Kind.MACHINE, disks=2)
    await guest.snapshot("first")
    await guest.write()
    await guest.sync()
    await guest.roll_back("first")
    await guest.snapshot("second", states=True)
    await guest.write()
    await guest.sync(interrupt_after=commands)
    await guest.fail_over()
    await guest.sweep()
    assert not [each for each in guest.datasets("beta") if "_" in each]
    return guest.was_interrupted


async def an_outdated_replica_that_cannot_be_destroyed_is_set_aside(guest, kind, how):
    await guest.create(kind)
    for name in ("aa", "bb"):
        await guest.snapshot(name)
        await guest.write()
    await guest.sync()
    replica = guest.dataset(guest.disk, "beta", "replica_")
    guest.obstruct(how, replica if how == "open" else f"{replica}@bb")
    await guest.delete("bb")
    await guest.roll_back("aa")
    await guest.write()
    assert f"is kept as {guest.disk}-stale-0" in await guest.sync()
    await guest.fail_over()
    if how != "open":
        assert "bb" in str(guest.listing(guest.dataset(f"{guest.disk}-stale-0")))
    await guest.snapshot("bb")


async def a_failover_does_without_destroying_a_snapshot(guest, kind, how, commands=-1):
    """The obstacles are on a deleted snapshot, and on the snapshot of an interrupted sync. The replica is in use."""
    await guest.create(kind)
    for name in ("aa", "bb"):
        await guest.snapshot(name)
        await guest.write()
    await guest.sync()
    await guest.delete("bb")
    replica = guest.dataset(guest.disk, "beta", "replica_")
    guest.zfs.write(replica, "uncommitted")
    guest.run("snapshot", f"{replica}@__replica_next__")
    for name in ("bb", "__replica_next__"):
        guest.obstruct(how, f"{replica}@{name}")
    guest.obstruct("open", replica)
    log = await guest.fail_over(interrupt_after=commands)
    assert f"is kept as {guest.disk}-stale-0" in log or commands >= 0
    await guest.snapshot("bb")
    await guest.delete("bb")
    guest.clear_obstacles("beta")
    assert list(guest.listing(guest.dataset(guest.disk))) == ["aa"]
    await guest.roll_back("aa")
    assert FULL not in await guest.sync("alpha")


async def a_failover_does_without_promoting_a_clone(guest):
    """ZFS cannot move a snapshot while an administrator sends it."""
    await guest.create(Kind.MACHINE)
    await guest.snapshot("aa")
    await guest.write()
    await guest.sync()
    guest.obstruct("open", f"{guest.dataset(guest.disk, 'beta', 'replica_')}@aa")
    await guest.roll_back("aa")
    await guest.write()
    with pytest.raises(Conflict, match="busy"):
        await guest.sync()
    guest.note_replica("beta")
    assert f"is kept as {guest.disk}-stale-0" in await guest.fail_over(loses=["aa"])
    assert list(guest.listing(guest.dataset(f"{guest.disk}-stale-0"))) == ["aa"]


async def a_snapshot_with_an_unreplicated_disk_is_deleted_from_all_volumes(guest):
    await guest.create(Kind.MACHINE)
    await guest.snapshot("good")
    await guest.add_unreplicated_disk()
    await guest.write()
    await guest.snapshot("later", states=True)
    await guest.sync()
    await guest.remove_unreplicated_disk()
    assert "are lost: later." in await guest.fail_over()
    await guest.sweep()
    assert guest.datasets("beta") == ["vm-100-disk-0"]
    assert not guest.hall.kept("beta") and not list(guest.hall.disk("beta").parent.glob("*"))
    await guest.roll_back("good")
    await guest.snapshot("later")
    guest.check()
