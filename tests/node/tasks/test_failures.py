"""Which failure a guest's page shows."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cluster.model import TaskState
from cluster.node.tasks.failures import GuestFailures

FAILED = TaskState("", "alpha", 1, 1, 1, "qmstart", "100", "root@pam", 2, "No disk.")


@pytest.mark.parametrize(
    ("type_", "stays"), [("qmstart", False), ("hastart", False), ("qmdestroy", False), ("vzdump", True)]
)
def test_a_failure_stays_until_its_action_succeeds_or_the_guest_is_deleted(type_: str, stays: bool) -> None:
    success = replace(FAILED, type=type_, end_time_s=3, status="OK")
    for arrivals in ((FAILED, success), (success, FAILED)):
        failures = GuestFailures()
        for task in arrivals:
            failures.add(task)
        assert failures.last(100) == (FAILED if stays else None)
