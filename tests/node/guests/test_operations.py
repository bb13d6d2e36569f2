"""A running operation holds every guest and volume that it reads or changes."""

import asyncio
import contextlib
from unittest.mock import patch

import pytest

from cluster.control import guest_requests as guests
from cluster.control.storage_requests import StorageChange, VolumeRemove
from cluster.errors import Conflict, Unavailable
from cluster.node.guests import operations
from cluster.replica.operations import Mkdir, Rename
from tests.node.backup.office import ROOT
from tests.node.guests.tenants import FOREIGN_DISK, tenants
from tests.waiting import until


@pytest.fixture
async def office(tmp_path, monkeypatch):
    monkeypatch.setattr(operations, "BRIEF_S", 0.05)  # the paused operations outlast any wait
    async with tenants(tmp_path) as office:
        await office.machine(scsi1="local:0.004")
        yield office


@contextlib.asynccontextmanager
async def paused(office, request, after="copy"):
    """Holds the request's task after its first such storage call. Afterwards the task must succeed."""
    reached, resumed, work = asyncio.Event(), asyncio.Event(), office.daemon.volumes.work

    async def pausing(storage, name, /, **given):
        result = await work(storage, name, **given)
        if name == after and not reached.is_set():
            reached.set()
            await resumed.wait()
        return result

    with patch.object(office.daemon.volumes, "work", pausing):
        upid = (await office.ask(request))["upid"]
        await until(reached.is_set)
        try:
            yield
        finally:
            resumed.set()
        assert await status(office, upid) == "OK"


async def status(office, upid):
    return (await office.daemon.tasks.wait(upid, 100)).status


async def test_an_import_holds_its_guest_its_new_volume_and_its_source(office):
    await office.machine(201)
    office.write(201, 7)
    values = {"scsi2": f"local:0,import-from={FOREIGN_DISK},format=qcow2"}
    async with paused(office, guests.ChangeGuest(100, values, background=True)):
        with pytest.raises(Conflict, match="a running task of VM 100"):
            await office.ask(VolumeRemove(ROOT, "local", "100/vm-100-disk-2.qcow2"))
        for guest_id in (100, 201):
            with pytest.raises(Conflict, match="locked"):
                await office.ask(guests.DestroyGuest(guest_id, for_good=True))
    assert office.holds(100, 7, "scsi2") and "lock" not in office.values(100) | office.values(201)


async def test_the_source_of_a_clone_cannot_be_deleted_or_changed(office):
    async with paused(office, guests.CloneGuest(100, 101)):
        for request in (guests.DestroyGuest(100, for_good=True), guests.ChangeGuest(100, delete=["scsi1"], force=True)):
            with pytest.raises(Conflict, match="locked"):
                await office.ask(request)
    assert office.holds(100, 1) and office.holds(101, 1)


async def test_the_source_of_a_clone_cannot_be_started(office):
    async with paused(office, guests.CloneGuest(100, 101)):
        assert await office.outcome(guests.StartGuest(100)) == "VM is locked (disk)"
    await office.done(guests.StartGuest(100))


async def test_a_locked_vm_is_not_shut_down_by_a_reboot_that_cannot_start_it(office):
    await office.done(guests.StartGuest(100))
    async with paused(office, guests.CloneGuest(100, 101)):
        assert await office.outcome(guests.EndGuest(100, "reboot")) == "VM is locked (disk)"
    assert await office.daemon.guests.power.is_up(100)


async def test_a_queued_clone_copies_the_disks_that_the_source_has_by_then(office):
    async with paused(office, guests.CloneGuest(100, 101)):
        move = await office.ask(guests.MoveDisk(100, "scsi0", "local", "raw"))
        clone = await office.ask(guests.CloneGuest(100, 102))
    assert [await status(office, each["upid"]) for each in (move, clone)] == ["OK", "OK"]
    assert office.holds(102, 1) and office.image(102).suffix == ".raw"


async def test_a_template_is_cloned_several_times_at_once_and_stays_until_the_end(office):
    await office.done(guests.MakeTemplate(100))
    async with paused(office, guests.CloneGuest(100, 101, full=True)):
        await office.done(guests.CloneGuest(100, 102, full=True))
        with pytest.raises(Conflict, match="a running task of VM 101"):
            await office.ask(guests.DestroyGuest(100, for_good=True))
    assert office.holds(101, 1) and office.holds(102, 1)


async def test_short_changes_wait_for_each_other(office):
    async with paused(office, guests.ResizeDisk(100, "scsi0", "+4M"), after="resize"):
        edit = await office.ask(guests.ChangeGuest(100, {"scsi2": "local:0.004"}, background=True))
        start = await office.ask(guests.StartGuest(100))
    assert [await status(office, each["upid"]) for each in (edit, start)] == ["OK", "OK"]
    assert office.image(100, "scsi2").exists()


async def test_a_guest_that_is_being_purged_cannot_be_restored(office):
    await office.done(guests.DestroyGuest(100))
    async with paused(office, guests.PurgeGuest(100), after="free"):
        with pytest.raises(Conflict, match="being deleted permanently"):
            await office.ask(guests.RestoreGuest(100))
    assert office.volumes() == []


async def test_a_permanent_deletion_that_failed_is_finished_later(office):
    with patch.object(office.daemon.volumes, "work", side_effect=Unavailable("The storage is offline.")):
        assert await office.outcome(guests.DestroyGuest(100, for_good=True)) == "The storage is offline."
    await office.daemon.guests.recovery.look()
    assert office.volumes() == [] and await office.ask(guests.DeletedGuests()) == []


async def test_operations_queue_behind_a_resize(office):
    async with paused(office, guests.ResizeDisk(100, "scsi0", "+4M"), after="resize"):
        requests = (
            guests.CloneGuest(100, 101),
            guests.MoveDisk(100, "scsi1", "mine", "qcow2"),
            guests.TakeSnapshot(100, "one"),
            guests.DestroyGuest(100),
        )
        queued = [await office.ask(each) for each in requests]
    assert [await status(office, each["upid"]) for each in queued] == ["OK"] * 4


async def test_an_import_locks_the_guest_that_uses_the_disk_or_is_refused(office):
    await office.ask(StorageChange(ROOT, "mine", {"shared": "1"}))
    await office.done(guests.CreateGuest({"scsi0": "mine:0.004,format=raw"}, 700))
    here, there = "nodes/alpha/qemu-server", "nodes/beta/qemu-server"
    await office.node.change(Rename(f"{here}/700.conf", f"{here}/201.conf"))
    values = {"scsi0": "local:0,import-from=mine:700/vm-700-disk-0.raw"}
    async with paused(office, guests.CreateGuest(values, 101)):
        assert await office.outcome(guests.StartGuest(201)) == "VM is locked (disk)"
    await office.node.change(Mkdir(there, parents=True), Rename(f"{here}/201.conf", f"{there}/201.conf"))
    with pytest.raises(Conflict, match="guest 201 on node beta"):
        await office.ask(guests.CreateGuest(values, 102))
