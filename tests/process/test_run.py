"""The blocking, asynchronous and pooled forms of the runner behave alike."""

import asyncio
import os
import socket
import sys
from functools import partial

import pytest

from cluster.deadline import within
from cluster.errors import TaskFailed, Unavailable
from cluster.process import aio, base, blocking
from cluster.process.base import Result, TimedOut
from cluster.process.pool import ProcessPool


@pytest.fixture(params=["blocking", "aio", "pool"])
async def run(request):
    pool = ProcessPool()
    forms = {
        "blocking": partial(asyncio.to_thread, blocking.run),
        "aio": partial(aio.run, isolated=False),
        "pool": pool.run,
    }
    yield partial(forms[request.param], timeout_s=30)
    await pool.run("true", timeout_s=30)  # the slot is free again
    await pool.close()


@pytest.mark.parametrize("size", [0, 1 << 20])
async def test_input_output_and_status(run, size):
    result = await run("sh", "-c", "cat; echo $WORD >&2; exit 3", given=bytes(size), environment={"WORD": "full"})
    assert result == Result(3, bytes(size), "full")
    with pytest.raises(Unavailable, match="^copy failed: full$"):
        result.check("copy")


async def test_a_program_may_ignore_its_input(run):
    assert await run("true", given=bytes(1 << 20)) == Result(0, b"", "")


@pytest.mark.parametrize("script", ["exec sleep 600", "exec sleep 600 >&- 2>&-", "while :; do echo; done"])
async def test_a_timeout_does_not_reveal_the_arguments(run, script):
    with pytest.raises(TimedOut) as raised:
        await run("sh", "-c", script, "secret", timeout_s=0.1)
    assert "secret" not in raised.value.message


async def test_too_much_output_is_an_error_and_too_many_warnings_are_cut(run, monkeypatch):
    monkeypatch.setattr(base, "OUTPUT_BYTES_MAX", 1 << 20)
    assert len((await run("head", "-c1M", "/dev/zero")).output) == 1 << 20
    assert len((await run("sh", "-c", "head -c4M /dev/zero >&2")).stderr) < 2 << 20
    with pytest.raises(Unavailable, match="exceeds 1 MiB"):
        await run("head", "-c4M", "/dev/zero")


@pytest.mark.parametrize(
    ("program", "text"), [("lvs", "Install the package lvm2"), ("other", "Cannot run other: No such")]
)
async def test_a_missing_program_is_named(run, tmp_path, program, text):
    with pytest.raises(Unavailable, match=text):
        await run(program, environment={"PATH": str(tmp_path)})


async def test_cancellation_kills_an_isolated_program_with_its_children():
    ours, theirs = socket.socketpair()
    reader, writer = await asyncio.open_connection(sock=ours)
    with theirs:
        task = asyncio.create_task(
            aio.run("sh", "-c", "sleep 600 & cat; wait", given=b"\n", timeout_s=None, stdout=theirs)
        )
        await within(reader.readline(), 30)
    task.cancel()
    await asyncio.wait([task])
    assert await within(reader.read(), 30) == b""
    writer.close()


def test_a_workers_program_shares_its_process_group():
    assert int(blocking.output(sys.executable, "-c", "import os; print(os.getpgrp())")) == os.getpgrp()


def test_a_workers_failure_quotes_the_last_lines():
    with pytest.raises(TaskFailed, match="^3 4 5$"):
        blocking.output("sh", "-c", "seq 5 >&2; exit 1")


def test_the_blocking_forms_do_not_import_asyncio():
    program = "import sys, cluster.process.blocking, cluster.process.streaming; print(*sys.modules)"
    assert b"asyncio" not in blocking.output(sys.executable, "-c", program)
