"""Snapshots of a stopped guest lie with its disks; the list ends with what is now."""

from __future__ import annotations

import pytest

from cluster.errors import Conflict
from tests.node.guests.office import Office


async def test_a_guest_is_kept_changed_and_taken_back(office: Office) -> None:
    office.snapshots.take(100, "before", "root@pam", "first")
    assert await office.tasks.outcome() == "OK"
    await office.files.change(100, lambda config: config.main.update(memory="64"), "root@pam")
    office.snapshots.roll_back(100, "before", "root@pam", start=True)
    assert await office.tasks.outcome() == "OK"
    assert office.files.here(100).config.main["memory"] == "512"
    assert 100 in await office.hypervisor.running()
    rows = office.snapshots.rows(100, running=True)
    assert [row["name"] for row in rows] == ["before", "current"]
    assert rows[0]["snaptime"] == 1000 and rows[1]["parent"] == "before"


async def test_a_snapshot_whose_disk_refuses_leaves_no_trace(office: Office) -> None:
    office.volumes.refuse = "snapshot"
    office.snapshots.take(100, "before", "root@pam")
    assert await office.tasks.outcome() == "The storage is full."
    config = office.files.here(100).config
    assert config.snapshots == {} and "lock" not in config.main


async def test_a_deleted_snapshot_is_gone_from_disks_and_file(office: Office) -> None:
    office.snapshots.take(100, "before", "root@pam")
    assert await office.tasks.outcome() == "OK"
    office.snapshots.delete(100, "before", "root@pam")
    assert await office.tasks.outcome() == "OK"
    assert office.volumes.storages["local"].snapshots == {"100/vm-100-disk-0.qcow2": []}


async def test_a_second_one_of_the_same_name_is_refused_before_a_task_begins(office: Office) -> None:
    office.snapshots.take(100, "before", "root@pam")
    assert await office.tasks.outcome() == "OK"
    with pytest.raises(Conflict, match="snapshot name 'before' already used"):
        office.snapshots.take(100, "before", "root@pam")
