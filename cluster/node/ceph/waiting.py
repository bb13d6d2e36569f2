"""Waits until Ceph's maps show the result of a change."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, TypeVar

from cluster.ceph import safety
from cluster.ceph.maps import Daemon, Maps
from cluster.errors import TaskFailed, Unavailable
from cluster.message import Message
from cluster.node.ceph.client import CephClient, CephRefusal
from cluster.node.ceph.host.interface import CephHost

T = TypeVar("T")

RETRIES = 5
POLL_S, CHANGE_S, START_S = 0.5, 120.0, 600.0
POLLS_PER_CHECK, FAILED_CHECKS = 10, 4  # systemd restarts a failed daemon after ten seconds


class Waiting:
    """Errors of Ceph are retried, because it does not respond during an election."""

    def __init__(self, host: CephHost, client: CephClient, poll_s: float) -> None:
        self._host, self._client, self._poll_s = host, client, poll_s

    async def retrying(self, repeatable: Callable[[], Awaitable[T]]) -> T:
        for _ in range(RETRIES):
            with contextlib.suppress(Unavailable):
                return await repeatable()
            await asyncio.sleep(self._poll_s)
        return await repeatable()

    async def command(self, prefix: str, /, **arguments: object) -> Any:
        """Only for a command that can be repeated."""
        return await self.retrying(lambda: self._client.command(prefix, **arguments))

    async def until(self, holds: Callable[[Maps], bool], otherwise: str, timeout_s: float = CHANGE_S) -> Maps:
        """Raises TaskFailed with `otherwise`."""
        async for _ in self._polls(timeout_s):
            if (maps := await self._maps()) and holds(maps):
                return maps
        raise TaskFailed(otherwise)

    async def quorum(self) -> Maps:
        return await self.until(lambda _: True, Message("Ceph's monitors have no quorum. Start those that are down."))

    async def up(self, daemon: Daemon, check: Callable[[], object] | None = None) -> Maps:
        """For a daemon of this host. Fails early if it has exited, or if `check` raises."""
        failed = 0
        async for count in self._polls(START_S):
            if check:
                check()
            maps = await self._maps()
            is_up = maps is not None and safety.is_up(maps, daemon) and (daemon.kind != "mgr" or maps.has_manager)
            if is_up or maps is None or count % POLLS_PER_CHECK == 0:
                failed = 0 if (await self._host.daemons()).get(daemon) else failed + 1
            if maps and is_up and not failed:
                return maps
            if failed >= FAILED_CHECKS:
                break
        raise TaskFailed(
            Message(
                "{daemon} has not joined the Ceph cluster. Check the network, and run 'journalctl -u {unit}'.",
                daemon=daemon,
                unit=f"ceph-{daemon.kind}@{daemon.id}",
            )
        )

    async def down(self, daemon: Daemon) -> None:
        otherwise = Message("{daemon} has stopped, but Ceph has not marked it as down.", daemon=daemon)
        await self.until(lambda maps: not safety.is_up(maps, daemon), otherwise)

    async def _polls(self, timeout_s: float) -> AsyncIterator[int]:
        deadline_s, count = time.monotonic() + timeout_s, 0
        while time.monotonic() < deadline_s:
            count += 1
            yield count
            await asyncio.sleep(self._poll_s)

    async def _maps(self) -> Maps | None:
        with contextlib.suppress(Unavailable, CephRefusal):
            return await self._client.maps()
        return None
