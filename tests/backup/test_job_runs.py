"""When a backup job's last run still counts, and which results count as failures."""

from cluster.backup import job_runs
from cluster.backup.job_file import Job
from cluster.backup.job_runs import Outcome, Turn

JOB, DISABLED = (Job("vzdump", "one", {"schedule": "01:00", "enabled": each}) for each in "10")


def test_the_last_run_is_forgotten_after_a_change_or_if_it_is_over_an_hour_ahead():
    for job, before, after in (
        (JOB, Turn(4600, "01:00"), Turn(4600, "01:00")), (JOB, Turn(4601, "01:00"), Turn(1000, "01:00")),
        (JOB, Turn(5, "02:00"), Turn(1000, "01:00")), (DISABLED, Turn(5, "01:00"), Turn(1000, "")),
    ):  # fmt: skip
        assert job_runs.followed({job.key: before, "vzdump/removed": before}, [job], 1000) == {job.key: after}


def test_warnings_are_no_failure():
    assert [Outcome("", 0, 1, each).failed for each in ("OK", "WARNINGS: 2", "job errors")] == [False, False, True]
