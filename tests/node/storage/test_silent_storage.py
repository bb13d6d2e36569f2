"""Requests that reach a share just after its server has gone silent, before any measurement has noticed."""

import pytest

from cluster.control import backup_requests as backups
from cluster.control import guest_requests as guests
from cluster.control import storage_requests as storages
from cluster.errors import Unavailable
from cluster.storage import measuring
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office
from tests.storage.mute import mute
from tests.waiting import until

pytestmark = pytest.mark.slow

BACKUP = "backup/vzdump-qemu-100-2026_01_31-21_00_00.disks"
REQUESTS = (
    backups.BackupSettings(f"nas:{BACKUP}"),
    backups.PlanPruning("nas", "keep-last=1"),
    backups.RestoreBackup(f"nas:{BACKUP}", "qemu", 200),
    backups.BackupFiles(f"nas:{BACKUP}", "/"),
    storages.VolumeList(ROOT, "nas"),
    storages.VolumeAllocate(ROOT, "nas", 100, 1 << 20),
    storages.VolumeChange(ROOT, "nas", BACKUP, notes="kept"),
    guests.ChangeGuest(100, {"scsi1": "nas:1"}),
    guests.ChangeGuest(100, {"ide2": "nas:iso/debian.iso,media=cdrom"}),
)


@pytest.mark.root
async def test_a_request_fails_with_the_storages_name_instead_of_waiting_for_its_worker(tmp_path, monkeypatch):
    monkeypatch.setattr(measuring, "ANSWER_S", 600)
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        office, share = Office(node), tmp_path / "nas"
        settings = {"path": str(share), "content": "images,iso,backup", "shared": "1"}
        await node.ask(storages.StorageAdd(ROOT, "nas", "dir", settings))
        await until(lambda: node.daemon.storages.room("nas"))
        await office.machine()
        with mute(share):
            for request in REQUESTS:
                with pytest.raises(Unavailable, match=r"storage 'nas' is not available.* not responding"):
                    await node.ask(request)
        await until(lambda: node.daemon.storages.room("nas"))
        assert "scsi1" not in office.values(100) and "lock" not in office.values(100)
