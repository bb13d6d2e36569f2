"""A frozen guest is thawed: by who froze it, and else by the timer."""

from __future__ import annotations

import asyncio
import os
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from cluster.errors import TaskFailed, Unavailable
from cluster.hypervisor.freezing import frozen
from cluster.hypervisor.thaw_timer import FROZEN, THAWED, guard
from cluster.node.guests.volumes.quiescing import reporter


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
