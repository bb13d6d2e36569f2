"""What the fake node answers about all snapshots and their schedules."""

from typing import Any

from cluster.control import snapshot_requests as ask

ROW = ask.SnapshotRow(
    vmid=100, type="qemu", node="alpha", guest="web", name="before", snaptime=1, description="", vmstate=0,
    snapstate="", schedule="nightly", old=0,
)  # fmt: skip
VALUES = {"schedule": "daily", "vmid": "100", "keep-last": "7", "owner": "root@pam"}
SCHEDULE = ask.ScheduleRow(id="nightly", values=VALUES, digest="d" * 40, next_s=86400, last_s=1, guests=1, problems=[])


def answers(upid: str) -> dict[type, Any]:
    changes = (ask.CreateSnapshotSchedule, ask.UpdateSnapshotSchedule, ask.DeleteSnapshotSchedule)
    return {
        **dict.fromkeys(changes, lambda _: None),
        ask.ClusterSnapshots: lambda _: {"rows": [ROW], "total": 1, "old": 0},
        ask.NodeSnapshots: lambda _: [{**ROW, "size": 1 << 20}],
        ask.DeleteSnapshots: lambda _: {"upid": upid},
        ask.SnapshotSchedules: lambda _: [SCHEDULE],
    }
