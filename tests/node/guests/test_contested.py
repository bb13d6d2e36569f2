"""In a copy of a cluster's store, nothing automatic changes the disks that the cluster may be using."""

from pathlib import Path

import pytest

from cluster.availability import status
from cluster.availability.status import Disarm, Status
from cluster.availability.store_copies import without_operations
from cluster.control.availability_requests import Command
from cluster.control.backup_requests import BackUp
from cluster.control.storage_requests import StorageChange
from cluster.control.store_requests import StoreExchange, StoreExport, StoreImport, StoreRestore
from cluster.errors import Unavailable
from cluster.guests import unfinished
from cluster.guests.config import parse
from cluster.membership.join.import_plan import plan_import
from cluster.membership.join.in_use import Taken
from cluster.membership.removal.rescue import rescued
from cluster.node.backup.jobs.config_backup import ConfigBackups
from cluster.node.guests.lifecycle.deleted import KEPT_S
from cluster.node.guests.runtime.power import release
from tests.node.aging import let_pass
from tests.node.backup.office import ROOT
from tests.node.snapshots.clocked import office  # noqa: F401
from tests.waiting import until

COPY = status.render(Status(disarm=Disarm("freeze"), is_copy=True))


@pytest.fixture
async def former(office):  # noqa: F811
    await office.ask(StorageChange(ROOT, "local", {"shared": "1"}))
    await office.daemon.host.store_write_all({status.PATH: COPY})
    return office


async def confirm(node):
    await node.ask(Command("arm-ha"))
    await until(lambda: not node.daemon.guests.files.is_unconfirmed_copy())


async def interrupt_the_creation(node):
    def edit(config):
        unfinished.begin(config, "create", [config.main.pop("scsi0").partition(",")[0]])

    await node.daemon.guests.files.change(100, edit, ROOT)


async def test_an_interrupted_creation_is_cleaned_up_only_after_the_confirmation(former):
    image = former.image(100)
    await interrupt_the_creation(former)
    await former.daemon.guests.recovery.look()
    assert image.exists()
    await confirm(former)
    await until(lambda: not image.exists())


async def test_a_snapshot_schedule_runs_only_after_the_confirmation(former):
    await former.add(tag="prod")
    assert not await former.advance()
    await confirm(former)
    assert await former.advance()


async def test_a_stopped_guest_is_backed_up_only_after_the_confirmation(former):
    assert "former cluster" in await former.outcome(BackUp({"vmid": "100"})) + former.log()
    assert not await former.backups()
    await confirm(former)
    assert await former.back_up()


async def test_the_configuration_is_not_backed_up(former):
    daemon = former.daemon
    with pytest.raises(Unavailable, match="only a copy"):
        await ConfigBackups(daemon.options, daemon.local_store, daemon.storages, daemon.ages).save(
            None, {"storage": "local"}, ""
        )


async def test_the_trash_expires_only_after_the_confirmation(former):
    guests, image = former.daemon.guests, former.image(100)
    await guests.deleted.delete(100, ROOT)
    let_pass(guests.ages, KEPT_S)
    guests.deleted.purge_expired()
    assert not guests.tasks.is_held(100) and image.exists()
    await confirm(former)
    guests.deleted.purge_expired()
    await until(lambda: not image.exists())


async def test_a_restore_from_the_history_keeps_the_suspension(office):  # noqa: F811
    before = ".".join(map(str, office.daemon.local_store.revision))
    await office.daemon.host.store_write_all({status.PATH: COPY, "note": b"later"})
    assert "note" in (await office.ask(StoreRestore("", before)))["paths"]
    assert office.daemon.guests.files.is_unconfirmed_copy()


async def test_an_import_does_not_resume_an_operation_from_the_time_of_the_export(former):
    image = former.image(100)
    await interrupt_the_creation(former)
    exported = Path((await former.ask(StoreExport()))["file"])
    exported.rename(Path((await former.ask(StoreExchange()))["folder"], "copy.db"))
    notes = (await former.ask(StoreImport(name="copy.db", force=True)))["notes"]
    assert any("guest 100 is not resumed" in each for each in notes)
    await confirm(former)
    await former.daemon.guests.recovery.look()
    assert image.exists() and "lock" not in former.values(100)


@pytest.mark.parametrize(("own", "is_locked"), [({status.PATH: COPY}, True), ({}, False)])
def test_a_join_imports_the_guests_on_shared_storage_locked(own, is_locked):
    shared, local = "nodes/beta/qemu-server/100.conf", "nodes/beta/qemu-server/101.conf"
    guests = {shared: b"scsi0: /dev/disk/by-id/san,shared=1\n", local: b"scsi0: local:101/vm-101-disk-0.raw\n"}
    plan = plan_import(own | guests, "beta", Taken())
    assert (b"lock: disk" in plan.files[shared], b"lock" in plan.files[local]) == (is_locked, False)
    assert any("former cluster" in each for each in plan.warnings) is is_locked


def test_a_join_imports_nothing_that_would_act_on_a_shared_disk_later():
    disk, folder = b"onboot: 1\nscsi0: /dev/disk/by-id/san,shared=1\n", "nodes/beta/qemu-server"
    own = {
        status.PATH: COPY,
        f"{folder}/100.conf": disk + b"lock: create\n[special:unfinished]\nunfinished-images: nas:100/a.raw\n",
        f"{folder}/101.conf": disk + b"lock: suspended\n",
        "nodes/beta/deleted-guests/102-1700000000.conf": disk,
    }
    configs = {path: parse(data) for path, data in plan_import(own, "beta", Taken()).files.items()}
    interrupted, hibernated = configs.pop(f"{folder}/100.conf"), configs.pop(f"{folder}/101.conf")
    assert interrupted.main["lock"] == "disk" and unfinished.read(interrupted) is None
    assert hibernated.main["lock"] == "suspended" and "onboot" not in hibernated.main
    assert not configs


def test_an_outdated_live_restore_leaves_a_lock_that_can_be_removed():
    path = "nodes/beta/qemu-server/100.conf"
    files = {path: b"lock: backup\nscsi0: san:100/a.qcow2,shared=1\n[special:unfinished]\nunfinished-backup: live\n"}
    changed, notes = without_operations(rescued(files, "beta").files)
    assert release(parse(changed[path])) == "backup" and "Guest 100 is locked, because its live restore" in notes[0]
    assert notes[0] in plan_import(files | {status.PATH: COPY}, "beta", Taken()).warnings
