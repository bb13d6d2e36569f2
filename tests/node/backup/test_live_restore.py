"""A live restore ends with a complete, standalone disk. Real QEMU: `tests/scenarios/test_real_backups.py`."""

from unittest.mock import AsyncMock

import pytest

from cluster.control.backup_requests import RestoreBackup
from cluster.control.guest_requests import UnlockGuest
from cluster.control.storage_requests import StorageChange
from cluster.errors import Conflict, NotFound, TaskFailed
from tests.node.backup.office import (
    ROOT,
    office,  # noqa: F401
)
from tests.waiting import until


@pytest.fixture
async def backed_up(office):  # noqa: F811
    return office, await office.back_up()


async def test_a_preallocated_image_gets_the_data(backed_up):
    node, volume = backed_up
    await node.ask(StorageChange(ROOT, "local", {"preallocation": "metadata"}))
    await node.done(RestoreBackup(volume, "qemu", 100, force=True, live=True))
    assert node.holds(100, 1) and "without preallocation" in node.log()


async def test_the_copy_gets_the_bandwidth_limit(backed_up, monkeypatch):
    node, volume = backed_up
    monkeypatch.setattr(node.daemon.guests.hypervisor.backups, "pull", pull := AsyncMock(return_value=1.0))
    await node.done(RestoreBackup(volume, "qemu", 101, live=True, limit_kib_s=100))
    pull.assert_awaited_once_with(101, str(node.image(101)), 100)


async def test_the_copy_for_a_stopped_vm_warns_that_it_has_no_bandwidth_limit(backed_up, monkeypatch):
    node, volume = backed_up
    monkeypatch.setattr(node.daemon.guests.hypervisor.backups, "pull", AsyncMock(side_effect=NotFound("not running")))
    assert await node.outcome(RestoreBackup(volume, "qemu", 101, live=True, limit_kib_s=100)) == "WARNINGS: 1"
    assert node.holds(101, 1) and "limit does not apply" in node.log()


async def test_a_disk_that_still_names_the_backup_keeps_it_and_stays_locked(backed_up, monkeypatch):
    node, volume = backed_up
    hypervisor = node.daemon.guests.hypervisor

    async def pull_without_updating_the_header(*_):
        monkeypatch.setattr(hypervisor, "opens_disks", True)
        return 1.0

    monkeypatch.setattr(hypervisor.backups, "pull", pull_without_updating_the_header)
    monkeypatch.setattr(node.daemon.backups.restores, "resume", lambda *_: None)
    assert "still depends on the backup" in await node.outcome(RestoreBackup(volume, "qemu", 101, live=True))
    assert node.holds(101, 1)
    with pytest.raises(Conflict, match="still depend on its backup"):
        await node.ask(UnlockGuest(101))


@pytest.mark.parametrize("limit_kib_s", [100, 0])
async def test_a_retry_keeps_the_bandwidth_limit(backed_up, monkeypatch, limit_kib_s):
    node, volume = backed_up
    await node.ask(StorageChange(ROOT, "local", {"bwlimit": "restore=5000"}))
    pull = AsyncMock(side_effect=[TaskFailed("The storage is full."), 1.0])
    monkeypatch.setattr(node.daemon.guests.hypervisor.backups, "pull", pull)
    assert "is full" in await node.outcome(RestoreBackup(volume, "qemu", 101, live=True, limit_kib_s=limit_kib_s))
    await node.daemon.guests.recovery.look()
    await until(lambda: "lock" not in node.daemon.guests.files.settings(101))
    assert [each.args[2] for each in pull.await_args_list] == [limit_kib_s] * 2 and node.holds(101, 1)
