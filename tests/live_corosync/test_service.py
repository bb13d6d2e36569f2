"""corosync started, found, reloaded and stopped on a host without systemd."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any

import pytest

from cluster.corosync import service as service_module
from cluster.corosync.service import LOCK, STANDARD_CONF, CorosyncService, lock_holder
from cluster.engine.corosync import CorosyncEngine
from cluster.errors import Unavailable
from lab import Lab, corosync
from lab.inside import run_inside
from lab.kernel import until

pytestmark = pytest.mark.corosync
ROOT = Path(__file__).resolve().parent.parent.parent


@pytest.fixture
def state(tmp_path: Path) -> Path:
    return tmp_path


def on_alpha(hosts: Lab, work: Callable[[], Coroutine[Any, Any, Any]]) -> Any:
    return run_inside(hosts, "alpha", lambda: asyncio.run(work()))


def test_it_starts_answers_is_found_by_another_and_stops(hosts: Lab, state: Path) -> None:
    corosync.configure(hosts)

    async def work() -> None:
        mine, other = CorosyncService(STANDARD_CONF, state), CorosyncService(STANDARD_CONF, state / "other")
        assert not mine.running_pid()
        await mine.start()
        pid = lock_holder(LOCK)
        assert mine.running_pid() and other.running_pid()
        await other.start()
        assert lock_holder(LOCK) == pid, "a corosync that runs is not started twice"
        await mine.reload()
        await other.stop()
        assert not mine.running_pid()
        await mine.stop()

    on_alpha(hosts, work)
    assert corosync.running(hosts, "alpha") == 0
    assert "Completed service synchronization" in (state / "corosync.log").read_text()


def test_a_configuration_that_corosync_refuses_is_told_in_its_words(hosts: Lab, state: Path) -> None:
    conf = state / "corosync.conf"
    conf.write_text("totem {\n  version: 3\n}\n")

    async def work() -> None:
        service = CorosyncService(conf, state)
        with pytest.raises(Unavailable, match=r"exited immediately with status \d+: .*No interfaces defined"):
            await service.start()
        assert not service.running_pid()

    on_alpha(hosts, work)


def test_a_missing_key_is_told(hosts: Lab, state: Path) -> None:
    corosync.configure(hosts)
    hosts.path("alpha", corosync.KEY).unlink()

    async def work() -> None:
        with pytest.raises(Unavailable, match="Could not open /etc/corosync/authkey"):
            await CorosyncService(STANDARD_CONF, state).start()

    on_alpha(hosts, work)
    corosync.configure(hosts)


def test_checking_a_file_needs_no_key_and_leaves_nothing(hosts: Lab, state: Path) -> None:
    good = corosync.conf_text(hosts).encode()

    async def work() -> None:
        service = CorosyncService(STANDARD_CONF, state)
        assert await service.check(good) == []
        assert await service.check(good.replace(b"version: 2", b"version: 3")) == [
            "parse error in config: This totem parser can only parse version 2 configurations."
        ]
        assert await service.check(b"nonsense\n") == [
            "parser error: corosync.conf:1: Line is not opening or closing section or key value"
        ]
        assert "Invalid cipher type" in (await service.check(good + b"totem {\n  crypto_cipher: rot13\n}\n"))[0]

    on_alpha(hosts, work)
    assert list(state.iterdir()) == []


def test_it_outlives_the_process_that_started_it(hosts: Lab, state: Path) -> None:
    program = (
        "import asyncio, pathlib; from cluster.corosync.service import *;"
        f"asyncio.run(CorosyncService(STANDARD_CONF, pathlib.Path({str(state)!r})).start()); print('up', flush=True);"
        "import time; time.sleep(60)"
    )
    argv = [*hosts.enter("alpha"), sys.executable, "-c", program]
    starter = subprocess.Popen(argv, stdout=subprocess.PIPE, env={**os.environ, "PYTHONPATH": str(ROOT)})
    try:
        assert starter.stdout is not None and starter.stdout.readline() == b"up\n"
        inner = Path(f"/proc/{starter.pid}/task/{starter.pid}/children").read_text().split()
        os.kill(int(inner[0]), signal.SIGKILL)
        starter.wait(10)
        assert corosync.running(hosts, "alpha")
    finally:
        starter.kill()
        starter.wait(10)
        if starter.stdout is not None:
            starter.stdout.close()

    async def adopt_and_stop() -> None:
        service = CorosyncService(STANDARD_CONF, state)
        assert service.running_pid()
        await service.start()
        await service.stop()

    on_alpha(hosts, adopt_and_stop)
    until(lambda: not corosync.running(hosts, "alpha"), 10, "corosync is still there")  # its host's init sees it end


def test_one_that_was_killed_and_still_holds_its_lock_is_not_waited_for_once_it_lets_go(
    hosts: Lab, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """On a busy host a killed process lets go of its files late; what stands for it does so when it is told to."""
    monkeypatch.setattr("cluster.corosync.service.START_TIMEOUT_S", 10.0)
    dying = (
        "import fcntl, sys; file = open(sys.argv[1], 'a'); fcntl.lockf(file, fcntl.LOCK_EX);"
        "print('here', flush=True); input()"
    )

    async def work() -> None:
        service = CorosyncService(STANDARD_CONF, state)
        holder = await asyncio.create_subprocess_exec(
            sys.executable, "-c", dying, str(LOCK), stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE
        )
        assert holder.stdin is not None and holder.stdout is not None
        assert await holder.stdout.readline() == b"here\n"
        starting = asyncio.create_task(service.start())
        await asked.wait()  # it has found the lock, and asked in vain
        holder.stdin.write(b"\n")
        await holder.wait()
        await starting
        assert lock_holder(LOCK) not in (None, holder.pid)
        await service.stop()

    asks, asked = service_module.answers, asyncio.Event()

    async def answers() -> bool:
        answered = await asks()
        asked.set()
        return answered

    monkeypatch.setattr("cluster.corosync.service.answers", answers)
    on_alpha(hosts, work)


def test_one_that_does_not_listen_is_killed(hosts: Lab, state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.corosync.service.STOP_TIMEOUT_S", 0.5)

    async def work() -> None:
        service = CorosyncService(STANDARD_CONF, state)
        await service.start()
        pid = lock_holder(LOCK)
        assert pid is not None
        os.kill(pid, signal.SIGSTOP)
        await service.stop()
        assert not service.running_pid()

    on_alpha(hosts, work)


def test_one_that_does_not_listen_to_systemd_either_is_killed(
    hosts: Lab, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """These hosts have no systemd. What stands for it does as systemd does: it asks, and waits."""
    asks = state / "systemctl"
    asks.write_text('#!/bin/sh\n[ "$1" = stop ] && kill -TERM "$(cat "$0.pid")" && exec sleep 60\n')
    asks.chmod(0o755)

    async def work() -> None:
        service = CorosyncService(STANDARD_CONF, state)
        await service.start()
        pid = lock_holder(LOCK)
        assert pid is not None
        asks.with_name("systemctl.pid").write_text(str(pid))
        monkeypatch.setattr("cluster.corosync.service.SYSTEMD", state)
        monkeypatch.setattr("cluster.corosync.service.STOP_TIMEOUT_S", 0.5)
        monkeypatch.setenv("PATH", str(state), prepend=os.pathsep)
        os.kill(pid, signal.SIGSTOP)
        await service.stop()
        assert not service.running_pid()

    on_alpha(hosts, work)


def test_one_that_is_stopped_does_not_block_the_status(hosts: Lab, state: Path) -> None:
    from cluster.engine.corosync import CorosyncEngine

    async def work() -> None:
        service = CorosyncService(STANDARD_CONF, state)
        await service.start()
        pid = lock_holder(LOCK)
        assert pid is not None
        os.kill(pid, signal.SIGSTOP)
        try:
            assert not (await CorosyncEngine().status()).running
        finally:
            os.kill(pid, signal.SIGCONT)
            await service.stop()

    on_alpha(hosts, work)


def test_whether_traffic_is_encrypted_is_what_corosync_runs_not_what_its_file_seems_to_say(
    hosts: Lab, state: Path
) -> None:
    async def encrypted() -> bool | None:
        service = CorosyncService(STANDARD_CONF, state)
        await service.start()
        try:
            return (await CorosyncEngine().configuration()).encrypted
        finally:
            await service.stop()

    told = {}
    for written in ("secauth: on", "secauth: on  # note"):
        corosync.configure(hosts)
        conf = hosts.path("alpha", corosync.CONF)
        conf.write_text(conf.read_text().replace("secauth: on", written))
        told[written] = on_alpha(hosts, encrypted)
    corosync.configure(hosts)
    assert told == {"secauth: on": True, "secauth: on  # note": False}
