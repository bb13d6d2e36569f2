"""What the fake node answers about backup jobs: one job, and a guest that is in none."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control import job_requests as ask

if TYPE_CHECKING:
    from tests.api.fake_node import FakeNode

VALUES = {"schedule": "21:00", "vmid": "101", "prune-backups": "keep-last=3", "exclude-path": "/a\n/b", "all": "0"}
DRILL = {"id": "nightly", "values": {"schedule": "04:00", "window": "120"}, "next_s": 14_400, "guests": 0, "runs": []}
GUEST = {"vmid": 100, "name": "web", "type": "qemu", "node": "alpha", "jobs": [], "standing": "no-job", "sound": 0}
VOLUME = {"id": "101:scsi0", "name": "local:101/vm-101-disk-0.qcow2", "included": 1, "reason": "backup=yes"}


def answers(node: FakeNode, upid: str) -> dict[type, Any]:
    run = {"node": "alpha", "upid": upid, "start_s": 1, "end_s": 2, "status": "OK"}
    job = {"id": "nightly", "values": VALUES, "next_s": 75_600, "guests": 1, "runs": [run]}
    changes = (ask.ChangeBackupJob, ask.RemoveBackupJob, ask.ScheduleRestoreTests, ask.ExcludeGuest)
    return {
        **dict.fromkeys(changes, lambda _: None),
        ask.BackupJobs: lambda _: {"jobs": [job], "drill": DRILL, "notes": [], "digest": "d" * 40},
        ask.AddBackupJob: lambda _: "nightly",
        ask.RunBackupJob: lambda _: [{"node": "alpha", "upid": upid}, {"node": "beta", "error": "beta is offline."}],
        ask.JobVolumes: lambda _: [{"id": 101, "name": "db", "type": "qemu", "children": [VOLUME]}],
        ask.BackupCoverage: lambda _: [GUEST],
        ask.AnalyzeSchedule: lambda _: [75_600],
        ask.AnalyzeRetention: lambda _: [{"day": "1970-01-01", "made": 1, "kept": 1, "by": "keep-last"}],
        ask.JobCalendar: lambda _: [
            {"day": "1970-01-01", "hour": 21, "busy": {"alpha": 60}, "jobs": [{"type": "vzdump", "id": "nightly"}]}
        ],
    }
