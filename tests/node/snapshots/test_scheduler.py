"""Snapshot schedules and bulk deletion in a real daemon, on real qcow2 images."""

import asyncio
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from cluster.alerts.dispatch import Mark
from cluster.control import guest_requests as guests
from cluster.control import snapshot_requests as ask
from cluster.control.access_requests import AclChange
from cluster.errors import Changed, Conflict, Forbidden, InvalidInput, NotFound
from cluster.health import releases
from cluster.node.guests.tasks import Account
from cluster.storage import images
from tests.node.backup.office import ROOT
from tests.node.snapshots.clocked import office as office
from tests.waiting import until

pytestmark = pytest.mark.timeout(300)

EVE = "eve@pve"


async def test_retention_spares_a_users_snapshot_and_those_of_a_removed_schedule(office):
    await office.add(tag="prod")
    (first,) = await office.advance()
    await office.done(guests.RollBack(100, first))
    await office.done(guests.DeleteSnapshot(100, first))
    await office.done(guests.TakeSnapshot(100, first))  # the same name and the same second
    (second,) = await office.advance() - {first}
    office.restart()
    assert await office.advance(60) == {first, second}
    (third,) = await office.advance() - {first}
    await office.ask(ask.DeleteSnapshotSchedule(ROOT, "auto"))
    await office.add(tag="prod")
    await office.advance()
    (last,) = await office.advance() - {first, third}
    assert images.snapshot_names(office.image(100)) == [first, third, last] and office.holds(100, 1)
    assert [row["schedule"] for row in (await office.ask(ask.ClusterSnapshots(ROOT)))["rows"]] == ["", "", "auto"]


async def test_a_lock_delays_a_run_and_a_failed_snapshot_deletes_nothing(office):
    await office.add(vmid="100")
    before = await office.advance()
    await office.edit(lambda main: main.update(lock="backup"))
    assert await office.advance() == before and not office.alerts()
    assert await office.advance() == before and "waited for a lock" in office.alerts()
    await office.edit(lambda main: main.pop("lock"))
    after = await office.advance(60)
    assert after != before and not office.alerts()
    office.image(100).unlink()
    assert await office.advance() == after and "does not exist" in office.alerts()


async def test_a_new_guest_with_a_deleted_guests_id_is_not_covered(office):
    await office.add(vmid="100")
    await office.daemon.guests.files.remove(100, ROOT)
    await office.outcome(guests.CreateGuest({"name": "other"}, 100))
    assert await office.advance() == set() and not office.alerts()


async def test_a_schedule_does_only_what_its_owner_may(office):
    await office.done(guests.CreateGuest({"name": "secret"}, 101))
    await office.done(guests.TakeSnapshot(101, "mine"))
    await office.grant(EVE, {"/vms/100": "PVEVMAdmin"})
    await office.add(name="roots", tag="none")
    for refused in (
        ask.CreateSnapshotSchedule(EVE, "other", {"schedule": "hourly", "keep-last": "1", "vmid": "101"}),
        ask.UpdateSnapshotSchedule(EVE, "roots", {"all": "1"}),
        ask.DeleteSnapshotSchedule(EVE, "roots"),
        ask.DeleteSnapshots(EVE, [(101, "mine", None)]),
    ):
        with pytest.raises(Forbidden):
            await office.ask(refused)
    for wrong in ({"owner": ROOT}, {"uid": "1"}, {"comment": "a\n\towner root@pam"}, {"tag": "prod"}):
        with pytest.raises(InvalidInput):
            await office.add(EVE, all="1", **wrong)
    await office.add(EVE, all="1")
    await office.ask(ask.UpdateSnapshotSchedule(ROOT, "auto", {"comment": "still runs as its owner"}))
    taken = await office.advance()
    assert len(taken) == 1 and office.names(101) == {"mine"}
    assert [row["id"] for row in await office.ask(ask.SnapshotSchedules(EVE))] == ["auto"]
    assert {row["name"] for row in await office.ask(ask.NodeSnapshots(EVE))} == taken
    await office.ask(AclChange(ROOT, "/vms/100", ["NoAccess"], users=[EVE]))
    assert await office.advance() == taken and "eve@pve" in office.alerts()


async def test_what_could_not_run_is_refused_or_reported(office):
    await office.done(guests.CreateGuest({"name": "raw", "scsi0": "local:0.004,format=raw"}, 101))
    with pytest.raises(InvalidInput):
        await office.add(vmid="101")
    await office.add(all="1")
    assert "raw (101): A disk does not support" in (await office.ask(ask.SnapshotSchedules(ROOT)))[0]["problems"][0]
    state = office.daemon.publisher.current()
    with pytest.raises(Conflict, match="Upgrade alpha"):
        releases.require(
            replace(state, nodes=(replace(state.nodes[0], version="0.3.0"),)), releases.SCHEDULES_SNAPSHOTS
        )


async def test_old_snapshots_are_listed_with_their_size_and_deleted_together(office):
    for name, office.now_s in (("old", 1000), ("new", time.time())):
        await office.done(guests.TakeSnapshot(100, name))
        office.write(100, 2)
    async with asyncio.timeout(60):
        while "measuring" in (rows := await office.ask(ask.NodeSnapshots(ROOT)))[0]:  # noqa: ASYNC110 - clients poll
            await asyncio.sleep(0.02)
    assert [(row["name"], row["old"], row["size"]) for row in rows] == [("old", 1, 1 << 20), ("new", 0, 1 << 20)]
    for wrong, error in (((100, "missing", None), NotFound), ((100, "new", 1), Changed)):
        with pytest.raises(error):
            await office.ask(ask.DeleteSnapshots(ROOT, [(100, "old", 1000), wrong]))
    images.snapshot(office.image(100), "delete", "old")
    outcome = await office.outcome(ask.DeleteSnapshots(ROOT, [(100, "old", 1000), (100, "new", None)]))
    assert outcome.startswith("1 of 2 snapshots could not be deleted") and office.names() == {"old"}


async def test_a_queued_deletion_spares_a_snapshot_that_has_taken_the_name(office):
    await office.done(guests.TakeSnapshot(100, "same"))
    async with office.daemon.guests.operations.turn(Account("other"), 100):
        upid = (await office.ask(ask.DeleteSnapshots(ROOT, [(100, "same", None)])))["upid"]
        await until(lambda: office.daemon.guests.tasks.is_held(100))
        await office.daemon.guests.files.change(100, lambda config: config.snapshots["same"].update(snaptime="5"), ROOT)
    assert "was replaced" in (await office.daemon.tasks.wait(upid, 100)).status and office.names() == {"same"}


async def test_the_service_rotates_the_snapshots_of_a_container(office, monkeypatch):
    monkeypatch.setattr("cluster.node.containers.snapshots.time", SimpleNamespace(time=lambda: office.now_s))
    monkeypatch.setattr("cluster.node.snapshots.scheduler.ROUND_S", 0.02)
    volume = await office.daemon.volumes.work("local", "allocate", guest=200, size=1 << 20, format="raw")
    await office.node.write("nodes/alpha/lxc/200.conf", f"rootfs: local:{volume},size=1M\n")
    await office.add(vmid="200")
    await office.advance()
    first, watching = office.names(200), asyncio.create_task(office.scheduler.watch())
    office.now_s += 3600
    await until(lambda: office.names(200) != first and not office.scheduler.running)
    await office.scheduler.drain()
    await watching
    assert len(first) == len(office.names(200)) == 1 and len(list((office.local / "images/200").iterdir())) == 2


async def test_a_schedule_that_would_take_no_snapshot_says_so(office):
    for values in ({"vmid": "100", "exclude": "100"}, {"vmid": "999"}):
        with pytest.raises(InvalidInput):
            await office.add(**values)
    await office.add(tag="prdo")
    assert (await office.ask(ask.SnapshotSchedules(ROOT)))[0]["problems"] == ["Snapshot schedule auto covers no guest."]


@pytest.mark.parametrize("remedy", ["snapshot", "untag", "remove"])
async def test_a_failure_from_before_a_restart_is_resolved_only_by_a_remedy(office, remedy):
    await office.add(tag="prod")
    alerting, key = office.daemon.alerting, "snapshot-failed/100/auto"
    office.daemon.snapshot_scheduler._now_s = lambda: office.now_s
    alerting.dispatcher.hear([Mark(key, "raised", time.time())])  # as the other nodes remember it
    alerting.look(time.time())
    assert alerting.dispatcher.marks[key].word == "raised"
    if remedy == "snapshot":
        await office.advance()
    elif remedy == "untag":
        await office.edit(lambda main: main.pop("tags"))
    else:
        await office.ask(ask.DeleteSnapshotSchedule(ROOT, "auto"))
    await until(lambda: alerting.dispatcher.marks[key].word == "over")
