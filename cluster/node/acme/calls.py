"""Runs `cluster/acme/worker.py`."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import sys
from collections.abc import Mapping
from typing import Any

from cluster.control.failures import from_wire
from cluster.deadline import time_limit, within
from cluster.errors import Busy, TaskFailed
from cluster.message import Message
from cluster.node.guests.tasks import Task
from cluster.node.outgoing.proxy import ProxyOption
from cluster.process import aio
from cluster.storage import worker_calls

CALL_S, CLEANUP_S = 90.0, 8.0
AT_ONCE, LINE_BYTES_MAX = 4, 1 << 20


class AuthorityCalls:
    def __init__(self, proxy: ProxyOption) -> None:
        self._proxy, self._slots = proxy, asyncio.Semaphore(AT_ONCE)

    async def call(
        self, task: Task, account: Mapping[str, Any], action: str, timeout_s: float = CALL_S, **given: Any
    ) -> Any:
        """`action` is a method of `Authority`. Raises TaskFailed, Busy."""
        if self._slots.locked():
            raise Busy(Message("Too many ACME requests are running. Try again later."))
        async with self._slots:
            process = await aio.start(
                *(sys.executable, "-B", "-P", "-m", "cluster.acme.worker"),
                start_new_session=False,
                env={**os.environ, **worker_calls.environment(), **self._proxy.environment()},
                limit=LINE_BYTES_MAX,
            )
            try:
                async with time_limit(timeout_s):
                    return await _exchange(process, task, {"account": account, "action": action, "given": given})
            except TimeoutError:
                raise TaskFailed(Message("The certificate authority did not finish in time.")) from None
            finally:
                await _stop(process)


async def _exchange(process: asyncio.subprocess.Process, task: Task, request: Mapping[str, Any]) -> Any:
    assert process.stdin is not None and process.stdout is not None
    process.stdin.write(json.dumps(request).encode())
    process.stdin.close()
    result: dict[str, Any] = {}
    async for line in process.stdout:
        match result := json.loads(line):
            case {"log": text}:
                task.log(text)
            case {"warn": text}:
                task.warn(text)
    await process.wait()
    if "answer" in result:
        return result["answer"]
    raise from_wire(result["error"]) if "error" in result else TaskFailed("The ACME worker failed. See the system log.")


async def _stop(process: asyncio.subprocess.Process) -> None:
    with contextlib.suppress(ProcessLookupError):
        process.terminate()
        try:
            await within(process.wait(), CLEANUP_S)
        except TimeoutError:
            process.kill()
