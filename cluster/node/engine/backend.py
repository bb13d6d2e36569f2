"""Selects the node's engine, and manages the service behind it. Works without an open store."""

from __future__ import annotations

import contextlib
from typing import Protocol

from cluster.corosync.bounded import bounded
from cluster.corosync.cfg import Cfg
from cluster.corosync.service import CorosyncService
from cluster.corosync.votequorum import Votequorum
from cluster.engine.base import Engine
from cluster.engine.corosync import CorosyncEngine
from cluster.engine.loopback import LoopbackEngine
from cluster.errors import CorosyncError
from cluster.node.options import Options
from cluster.node.simulation.world import World

CALL_TIMEOUT_S = 5.0


class Backend(Protocol):
    """`start` and `stop` are bounded, idempotent, and raise Unavailable with the reason."""

    def engine(self, node_id: int) -> Engine:
        """A new engine that is not started yet."""

    async def start(self) -> None: ...

    async def stop(self, timeout_s: float | None = None) -> None: ...

    def running_pid(self) -> int | None: ...

    async def end_member(self, node_id: int) -> bool:
        """Shut down another member's engine, if supported. Returns whether it was a member."""

    async def expect(self, engine: Engine, votes: int) -> None:
        """Override the expected votes until the next reload. Raises Unavailable."""

    async def expect_configured(self, engine: Engine) -> None:
        """Restore the configured expected votes. Raises Unavailable."""

    async def check(self, conf: bytes) -> str:
        """Why the engine would reject this corosync.conf, in one line. Empty if it is valid."""


class CorosyncBackend:
    """Real corosync on this host."""

    def __init__(self, options: Options) -> None:
        self._service = CorosyncService(options.configuration, options.state_dir)

    def engine(self, node_id: int) -> Engine:
        return CorosyncEngine()

    async def start(self) -> None:
        await self._service.start()

    async def stop(self, timeout_s: float | None = None) -> None:
        await self._service.stop(timeout_s)

    def running_pid(self) -> int | None:
        return self._service.running_pid()

    async def end_member(self, node_id: int) -> bool:
        def kill() -> None:
            with contextlib.closing(Cfg()) as cfg:
                cfg.kill_node(node_id, "This node was removed from the cluster.")

        try:
            await bounded(kill, CALL_TIMEOUT_S, "ending a removed node's corosync")
        except CorosyncError as error:
            if error.status == "CS_ERR_NOT_EXIST":  # it has already left
                return False
            raise
        return True

    async def expect(self, engine: Engine, votes: int) -> None:
        def set_expected() -> None:
            with contextlib.closing(Votequorum()) as votequorum:
                votequorum.set_expected(votes)

        await bounded(set_expected, CALL_TIMEOUT_S, "setting the expected votes")

    async def expect_configured(self, engine: Engine) -> None:
        await engine.reload()

    async def check(self, conf: bytes) -> str:
        return "; ".join(await self._service.check(conf))


class LoopbackBackend:
    """There is no service to manage: the wire starts on demand and exits when idle."""

    def __init__(self, options: Options) -> None:
        self._options = options

    def engine(self, node_id: int) -> Engine:
        options = self._options
        return LoopbackEngine(options.configuration, options.authkey, node_id, options.wire)

    async def start(self) -> None:
        return

    async def stop(self, timeout_s: float | None = None) -> None:
        return

    def running_pid(self) -> int | None:
        return None

    async def end_member(self, node_id: int) -> bool:
        return False

    async def expect(self, engine: Engine, votes: int) -> None:
        if isinstance(engine, LoopbackEngine):
            engine.expect(votes)

    async def expect_configured(self, engine: Engine) -> None:
        if isinstance(engine, LoopbackEngine):
            engine.expect(None)

    async def check(self, conf: bytes) -> str:
        return ""


def make_backend(options: Options) -> Backend:
    if options.engine == "simulated":
        return World(options)
    return CorosyncBackend(options) if options.engine == "corosync" else LoopbackBackend(options)
