"""The wording of tasks, and that every type of task has one."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from cluster.events import activity, task_text
from cluster.events.recorded import Recorded
from cluster.events.task_types import GUEST_ACTIONS, TITLES
from cluster.model import TaskState

UPID = "UPID:alpha:00000001:00000001:00000001:qmstart:100:root@pam:"
START = TaskState(UPID, "alpha", 1, 1, 1, "qmstart", "100", "root@pam", 2, "OK", guest_name="web")


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, "Started web (100)"),
        ({"end_time_s": None}, "Start of web (100)"),
        ({"status": "WARNINGS: 1"}, "Started web (100), with warnings"),
        ({"status": "No {disk}."}, "Start of web (100) failed: No {disk}."),
        ({"status": "stopped", "guest_name": ""}, "Start of guest 100 failed: The task was stopped."),
        ({"type": "qmigrate", "target": "beta"}, "Migrated web (100) from alpha to beta"),
        ({"type": "qmmove", "id": "100-scsi0>101-scsi1"}, "Moved a disk of web (100)"),
        ({"type": "vzdump", "id": ""}, "Backup on alpha finished"),
        ({"type": "future", "id": "a%20b"}, "future (a b) on alpha finished"),
    ],
)
def test_a_task_is_worded(changes: dict[str, Any], expected: str) -> None:
    assert task_text.sentence(replace(START, **changes)) == expected


def test_an_event_without_details_is_worded_from_its_upid() -> None:
    event = Recorded("task", "task-failed", UPID, "Task qmstart 100 ended: No disk.")
    assert activity.text(event, lambda vmid, recorded: "web") == "Start of web (100) failed: No disk."


def test_a_decision_of_ha_names_the_guest() -> None:
    row = {"node": "alpha", "tag": "ha", "msg": "vm:100 is stopped.", "user": "", "uid": 1, "pid": 1, "time": 1}
    (entry,) = activity.from_cluster_log([row, row | {"tag": "task"}])
    assert activity.text(entry.event, lambda vmid, recorded: "web") == "web (100) is stopped."


def test_every_type_that_the_daemon_starts_is_declared() -> None:
    """tests/browser/test_task_results.py needs a case for each of GUEST_ACTIONS."""
    source = "\n".join(path.read_text() for path in (Path(__file__).parents[2] / "cluster/node").rglob("*.py"))
    on_guests = (
        r'(?:operations\.start|_of_running|_start_waiting)\(\s*"([\w-]+)"',
        r'tasks\.start\(\s*"([\w-]+)",\s*str\(',
        r'"((?:qm(?!p"|pstatus)|vz(?!tmpl"))[a-z]+)"',
    )
    found = {type_ for pattern in on_guests for type_ in re.findall(pattern, source)}
    assert len(found) > 35 and found - GUEST_ACTIONS.keys() == set()
    assert {*re.findall(r'tasks\.start\(\s*"([\w-]+)"', source), *GUEST_ACTIONS} - TITLES.keys() == set()
