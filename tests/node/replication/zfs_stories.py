"""Steps that run on both the model of ZFS and the real one."""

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
