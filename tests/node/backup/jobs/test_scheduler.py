"""A node's scheduler on a real store, with a clock and tasks that the test moves."""

from dataclasses import replace
from datetime import UTC
from pathlib import Path

import pytest

from cluster.backup import record
from cluster.backup.job_file import Job
from cluster.errors import Busy, Conflict
from cluster.model import TaskState
from cluster.node.backup.jobs.scheduler import GRACE_S, Scheduler
from tests.node.alone import Alone, alone

HOUR_S, DAY_S = 3600, 86_400
NIGHTLY = "vzdump: nightly\n\tschedule 21:00\n\tall 1\n"


class Node:
    """It is the scheduler's `Work` as well. Its clock begins at noon."""

    def __init__(self, running: Alone, path: Path) -> None:
        self.running, self.path, self.now_s = running, path, 12 * HOUR_S
        self.begun: list = []
        self.tasks: dict[str, TaskState] = {}
        self.is_busy = False
        self.restart()

    def restart(self) -> None:
        self.scheduler = Scheduler("alpha", self.running.daemon.jobs.files, self, self.path, lambda: self.now_s, UTC)

    async def look(self, at_s: float) -> list:
        """→ what it began."""
        self.now_s, self.begun = at_s, []
        await self.scheduler.look()
        return self.begun

    def end(self, status: str = "OK") -> None:
        self.tasks = {upid: replace(each, end_time_s=1, status=status) for upid, each in self.tasks.items()}

    def alerts(self) -> list[str]:
        return [each.sentence for each in self.scheduler.conditions]

    def back_up(self, job: Job, guest_ids: list[int], user: str) -> list[str]:
        if self.is_busy:
            raise Busy("Too many tasks.")
        return [self._begin(guest_ids)] if guest_ids else []

    def start_restore_test(self, guest_id: int) -> str:
        return self._begin(guest_id)

    def status(self, upid: str) -> TaskState:
        return self.tasks[upid]

    def _begin(self, what: object) -> str:
        self.begun.append(what)
        upid = str(len(self.tasks))
        self.tasks[upid] = TaskState(upid, "alpha", 0, 0, 0, "vzdump", "", "root@pam")
        return upid


@pytest.fixture
async def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(
        "cluster.node.backup.jobs.assembly.Jobs._is_writable", lambda self: False
    )  # the daemon's own rests
    async with alone(tmp_path / "node") as running:
        for place in ("alpha/qemu-server/100", "alpha/lxc/101", "beta/qemu-server/102"):
            await running.write(f"nodes/{place}.conf", "memory: 64\n")
        await running.write("jobs.cfg", NIGHTLY)
        made = Node(running, tmp_path / "jobs.json")
        await made.look(made.now_s)
        yield made


async def test_a_job_saves_this_nodes_guests_once_when_it_is_due_and_never_twice_at_a_time(node: Node) -> None:
    assert await node.look(21 * HOUR_S - 60) == []
    assert await node.look(21 * HOUR_S) == [[100, 101]]
    with pytest.raises(Conflict, match="already"):
        node.scheduler.run(node.running.daemon.jobs.files.job("nightly"), "root@pam")
    assert await node.look(DAY_S + 21 * HOUR_S) == []
    node.end()
    assert await node.look(DAY_S + 22 * HOUR_S) == [[100, 101]]
    node.end()
    assert await node.look(DAY_S + 23 * HOUR_S) == []


async def test_a_new_schedule_makes_up_for_nothing_and_misses_nothing(node: Node) -> None:
    await node.running.write("jobs.cfg", NIGHTLY.replace("21:00", "13,15:00"))
    assert await node.look(14 * HOUR_S) == []
    await node.running.write("jobs.cfg", NIGHTLY.replace("21:00", "14:01"))
    assert await node.look(14 * HOUR_S + 60) == [[100, 101]]


@pytest.mark.parametrize(("more", "begun"), [("", []), ("\trepeat-missed 1\n", [[100, 101]])])
async def test_what_was_missed_while_the_node_was_off_is_repeated_only_if_asked(node: Node, more, begun) -> None:
    await node.running.write("jobs.cfg", NIGHTLY + more)
    node.now_s = 23 * HOUR_S
    node.restart()
    assert await node.look(23 * HOUR_S) == begun


async def test_a_failed_run_is_an_alert_over_a_restart_and_until_a_run_ends_well(node: Node) -> None:
    await node.look(21 * HOUR_S)
    node.restart()
    node.end("The storage is full.")
    await node.look(22 * HOUR_S)
    assert node.running.daemon.jobs.overview.jobs()["jobs"][0]["runs"][0]["status"] == "The storage is full."
    await node.look(DAY_S + 21 * HOUR_S)
    assert node.alerts() == ["The backup job nightly failed on alpha: The storage is full."]
    node.end()
    await node.look(DAY_S + 22 * HOUR_S)
    assert node.alerts() == []


async def test_a_run_that_cannot_begin_is_an_alert(node: Node) -> None:
    node.is_busy = True
    await node.look(21 * HOUR_S)
    assert node.alerts() == ["The backup job nightly failed on alpha: Too many tasks."]


async def test_guests_without_a_proof_are_an_alert_after_two_days_unless_excused(node: Node) -> None:
    await node.running.write("jobs.cfg", "")
    await node.look(12 * HOUR_S + GRACE_S - 60)
    assert node.alerts() == []
    await node.look(12 * HOUR_S + GRACE_S)
    assert node.alerts() == ["Guests on alpha without a verified backup: 100, 101."]
    await node.running.write("jobs.cfg", "excuse: 100\n\tcomment scratch\n\nexcuse: 101\n\tcomment scratch\n")
    await node.look(13 * HOUR_S + GRACE_S)
    assert node.alerts() == []


@pytest.mark.parametrize(("took_s", "then"), [(600, [101]), (2 * HOUR_S, [])])
async def test_the_drill_takes_one_guest_after_another_while_its_window_is_open(node: Node, took_s, then) -> None:
    await node.running.write("jobs.cfg", "")
    saved = record.render(record.Record(record.Good(0, "local:backup/one", "alpha", 1, 1, 1, ""))).decode()
    for guest_id in (100, 101, 102):
        await node.running.write(record.path_of(guest_id), saved)
    night_s = DAY_S + 4 * HOUR_S
    assert (await node.look(night_s), await node.look(night_s + 60)) == ([100], [])
    node.end()
    assert await node.look(night_s + took_s) == then


async def test_guests_are_not_read_again_while_nothing_changes(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    await node.look(13 * HOUR_S)
    with monkeypatch.context() as patch:
        patch.setattr(node.running.daemon.jobs.files, "guests", None)
        assert await node.look(14 * HOUR_S) == []
