"""A frozen guest is thawed: by who froze it, and else by the timer."""

from __future__ import annotations

import asyncio
import math
import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import Mock

import psutil
import pytest

from cluster.errors import NotFound, TaskFailed, Unavailable
from cluster.hypervisor.freezing import frozen
from cluster.hypervisor.thaw_timer import FROZEN, THAWED, guard
from cluster.node.guests.volumes.quiescing import reporter
from tests.waiting import until


@pytest.mark.parametrize(
    ("said", "dies", "thaws"), [(FROZEN + THAWED, True, 0), (FROZEN, False, 3), (FROZEN, True, 3), (b"", True, 3)]
)
def test_the_timer_thaws_until_the_agent_answers_unless_it_hears_that_this_was_done(
    said: bytes, dies: bool, thaws: int
) -> None:
    tries, (near, far) = [], os.pipe()

    def thaw() -> None:
        tries.append(1)
        if len(tries) < 3:
            raise Unavailable("QEMU guest agent is not running")

    with open(near, "rb") as heard, open(far, "wb", buffering=0) as line:
        line.write(said)
        if dies:
            line.close()
        guard(heard.fileno(), thaw, frozen_s=0, again_s=0)
    assert len(tries) == thaws


async def test_a_guest_is_thawed_when_the_work_fails_and_the_timer_is_told(tmp_path: Path) -> None:
    asked, warnings = [], []

    async def ask(command: str, wait_s: int) -> int:
        asked.append(command)
        return 1

    timer = (sys.executable, "-S", "-c", f"import sys; open('{tmp_path}/heard', 'w').write(sys.stdin.read(2))")
    with pytest.raises(Unavailable):
        async with frozen(ask, timer, warnings.append):
            raise Unavailable("libvirt did not answer.")
    assert (
        asked == ["guest-ping", "guest-fsfreeze-status", "guest-fsfreeze-freeze", "guest-fsfreeze-thaw"]
        and not warnings
    )
    assert (tmp_path / "heard").read_bytes() == FROZEN + THAWED


async def test_a_cancellation_during_the_freeze_thaws_after_the_freeze_has_ended() -> None:
    completed, freezing, may_end = [], asyncio.Event(), asyncio.Event()

    async def ask(command: str, wait_s: int) -> int:
        if command == "guest-fsfreeze-freeze":
            freezing.set()
            await may_end.wait()
        completed.append(command)
        return 1

    async def capture() -> None:
        async with frozen(ask, ("head", "-c1"), pytest.fail):
            pytest.fail("The task was cancelled.")

    task = asyncio.create_task(capture())
    await freezing.wait()
    task.cancel()
    may_end.set()
    await asyncio.wait([task])
    assert task.cancelled() and completed[-2:] == ["guest-fsfreeze-freeze", "guest-fsfreeze-thaw"]


@pytest.mark.parametrize("reason", ["has been disabled", "has not been found"])
async def test_an_agent_that_cannot_freeze_causes_no_warning_and_no_retries(tmp_path: Path, reason: str) -> None:
    async def ask(command: str, wait_s: int) -> None:
        if command != "guest-ping":
            raise TaskFailed(f"unable to execute QEMU agent command '{command}': The command {command} {reason}")

    task = Mock()
    timer = (sys.executable, "-S", "-c", f"import sys; open('{tmp_path}/heard', 'w').write(sys.stdin.read(1))")
    async with frozen(ask, timer, reporter(task)):
        pass
    task.warn.assert_not_called()
    assert "crash-consistent" in task.log.call_args.args[0]
    assert (tmp_path / "heard").read_bytes() == THAWED


class SlowAgent:
    """Like QEMU's agent, it responds to nothing while it freezes, which takes `polls` further commands."""

    def __init__(self, polls: float, timeout: Exception, outcome: str | Exception = "frozen") -> None:
        self.polls, self.timeout, self.outcome, self.status = polls, timeout, outcome, "thawed"

    async def ask(self, command: str, wait_s: int) -> object:
        if command == "guest-fsfreeze-freeze":
            self.status = "freezing"
            raise self.timeout
        if self.status == "freezing":
            self.polls -= 1
            if self.polls > 0:
                raise self.timeout
            if isinstance(self.outcome, Exception):
                raise self.outcome
            self.status = self.outcome
        if command == "guest-fsfreeze-thaw":
            was_frozen, self.status = self.status == "frozen", "thawed"
            return int(was_frozen)
        return self.status


SILENT = Unavailable("QEMU guest agent is not running")
TIMED_OUT = TaskFailed("guest agent command timed out: guest agent didn't respond to command within '60' seconds")
TIMER = ("sh", "-c", f'while byte=$(head -c1) && [ -n "$byte" ] && [ $byte != {THAWED.decode()} ]; do :; done')


@pytest.fixture
async def outliving_timer() -> AsyncIterator[None]:
    """A timer that has not heard of a thaw is not awaited."""
    before = {*psutil.Process().children()}
    yield
    await until(lambda: {*psutil.Process().children()} <= before)


@pytest.fixture
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.hypervisor.freezing.POLL_S", 0)


@pytest.mark.usefixtures("no_pauses")
@pytest.mark.parametrize("timeout", [SILENT, TIMED_OUT], ids=["libvirt 9", "libvirt 11"])
async def test_the_disks_are_captured_after_a_slow_freeze_has_finished(timeout: Exception) -> None:
    agent, task = SlowAgent(5, timeout), Mock()
    async with frozen(agent.ask, TIMER, reporter(task)):
        assert agent.status == "frozen"
    assert agent.status == "thawed" and "Waiting" in task.log.call_args.args[0]
    task.warn.assert_not_called()


@pytest.mark.usefixtures("no_pauses")
@pytest.mark.parametrize("outcome", ["thawed", NotFound("The VM is not running.")])
async def test_a_slow_freeze_that_fails_ends_the_wait_with_a_warning(outcome: str | Exception) -> None:
    task = Mock()
    async with frozen(SlowAgent(2, SILENT, outcome).ask, TIMER, reporter(task)):
        assert "crash-consistent" in task.warn.call_args.args[0]


@pytest.mark.usefixtures("no_pauses", "outliving_timer")
async def test_the_wait_for_a_freeze_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.hypervisor.freezing.SLOW_FREEZE_S", 0.01)
    task = Mock()
    async with frozen(SlowAgent(math.inf, SILENT).ask, TIMER, reporter(task)):
        assert "within an hour" in task.warn.call_args.args[0]


@pytest.mark.usefixtures("outliving_timer")
async def test_a_task_that_is_stopped_during_a_slow_freeze_leaves_the_thaw_to_the_timer(tmp_path: Path) -> None:
    lines: list[str] = []
    timer = ("sh", "-c", f"cat >{tmp_path}/part && mv {tmp_path}/part {tmp_path}/heard")

    async def capture() -> None:
        async with frozen(SlowAgent(math.inf, SILENT).ask, timer, lines.append):
            pytest.fail("The guest is not frozen yet.")

    task = asyncio.create_task(capture())
    await until(lambda: lines)
    task.cancel()
    await asyncio.wait([task])
    await until((tmp_path / "heard").exists)
    assert task.cancelled() and THAWED not in (tmp_path / "heard").read_bytes()


@pytest.mark.parametrize(
    ("error", "is_thawed"),
    [(SILENT, True), (TIMED_OUT, True), (TaskFailed("unable to execute QEMU agent command: disabled"), False)],
)
def test_the_timer_outlasts_a_freeze_of_hours_but_gives_up_if_the_agent_refuses(
    error: Exception, is_thawed: bool
) -> None:
    thaw = Mock(side_effect=[error] * 2000 + [1])
    with open(os.devnull, "rb") as closed:
        guard(closed.fileno(), thaw, frozen_s=0, again_s=0)
    assert (thaw.call_count == 2001) == is_thawed


async def test_a_guest_that_is_found_frozen_is_reported_and_left_frozen() -> None:
    agent, warnings = SlowAgent(0, SILENT), []
    agent.status = "frozen"
    async with frozen(agent.ask, TIMER, warnings.append):
        pass
    assert agent.status == "frozen" and "fsfreeze-thaw" in warnings[0]
