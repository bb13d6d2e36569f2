"""Who may ask what about backup jobs. What a job's own settings take is looked at in `changes.py`."""

from __future__ import annotations

from cluster.control import job_requests as ask
from cluster.control.request import Request
from cluster.node.access.demands import Need, audit, known, privilege, root

_CHANGES = (ask.AddBackupJob, ask.ChangeBackupJob, ask.RemoveBackupJob, ask.RunBackupJob, ask.ChangeDrill)

NEEDS: dict[type[Request], Need] = {
    **dict.fromkeys((ask.BackupJobs, ask.JobVolumes, ask.JobCalendar), audit),
    **dict.fromkeys((ask.BackupCoverage, ask.AnalyzeSchedule, ask.AnalyzeRetention), known),
    **dict.fromkeys((*_CHANGES, ask.ExcuseGuest), privilege("Sys.Modify", "/")),
    ask.Rescue: root,
}
