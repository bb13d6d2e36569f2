"""What the fake node answers about backups."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.backup import options, record
from cluster.control import backup_requests as ask

if TYPE_CHECKING:
    from tests.api.fake_node import FakeNode

VOLUME = "local:backup/vzdump-qemu-100-2026_01_01-00_00_00.disks"


def answers(node: FakeNode, upid: str) -> dict[type[Any], Any]:
    drill = record.Drill(2, VOLUME, "alpha", record.STILL, 420, "", upid)
    known = record.Record(record.Good(1, VOLUME, "alpha", 60, 4096, 4096, upid), None, drill, drill)
    begins = (ask.BackUp, ask.Prune, ask.RestoreBackup, ask.RestoreDisk, ask.RunRestoreTest)
    return {
        **dict.fromkeys(begins, lambda request: {"upid": upid, "vmid": 100}),
        ask.BackupDefaults: lambda request: options.in_force({}, {}, {}),
        ask.BackupRecords: lambda request: [{"vmid": 100, **record.as_dict(known)}],
        ask.BackupSettings: lambda request: "name: web\n",
        ask.PlanPruning: lambda request: [{"volid": VOLUME, "ctime": 1, "type": "qemu", "vmid": 100, "mark": "keep"}],
        ask.BackupFiles: lambda request: [{"name": "scsi0", "type": "v"}],
        ask.BackupFileChunk: lambda request: {"name": "hostname", "size": 4, "data": b"web\n"},
        ask.RestoreTestScreenshot: lambda request: {"picture": b"\x89PNG", "text": ""},
    }
