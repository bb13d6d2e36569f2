"""Reloading an engine that lags behind the committed corosync.conf."""

from __future__ import annotations

from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import cast

from cluster.engine.base import LoadedConfig
from cluster.errors import Unavailable
from cluster.node.engine.reloading import GRACE_S, RETRY_S, ConfigReloader
from cluster.node.store.local_store import LocalStore


@dataclass
class Engine:
    version: int = 1
    on_disk: int = 0
    reads: bool = True
    encrypted: bool | None = None
    reloads: list[float] = field(default_factory=list)
    now_s: float = 0.0

    async def configuration(self) -> LoadedConfig:
        return LoadedConfig(self.version, self.encrypted)

    async def reload(self) -> None:
        self.reloads.append(self.now_s)
        if not self.reads:
            raise Unavailable("corosync is busy")
        self.version = 7


def alpha(engine: Engine, listed: bool = True, committed: int = 7) -> ConfigReloader:
    document = SimpleNamespace(config_version=committed)
    connection = SimpleNamespace(engine=engine, connected=True)
    local_store = SimpleNamespace(is_open=True, is_listed=listed, document=lambda: document, connection=connection)
    local_store.own_copy = lambda: SimpleNamespace(config_version=engine.on_disk or committed)
    return ConfigReloader(cast(LocalStore, local_store), lambda: engine.now_s)


async def poll_at(reloader: ConfigReloader, engine: Engine, *times_s: float) -> list[float]:
    for engine.now_s in times_s:
        await reloader.poll()
    return engine.reloads


async def test_a_lagging_engine_is_reloaded_after_the_grace_period() -> None:
    engine = Engine()
    assert await poll_at(alpha(engine), engine, 0, GRACE_S - 1, GRACE_S, GRACE_S + 5, 500) == [GRACE_S]


async def test_a_workflow_can_reload_first() -> None:
    engine = Engine(version=6)
    reloader = alpha(engine)
    await poll_at(reloader, engine, 0, GRACE_S - 1)
    engine.version = 7
    assert await poll_at(reloader, engine, GRACE_S, 500) == []


async def test_the_reload_waits_for_a_file_that_a_full_disk_has_refused() -> None:
    engine = Engine(on_disk=1)
    reloader = alpha(engine)
    assert await poll_at(reloader, engine, 0, GRACE_S) == []
    engine.on_disk = 7
    assert await poll_at(reloader, engine, GRACE_S + 1) == [GRACE_S + 1]


async def test_a_failed_reload_is_retried_after_a_delay() -> None:
    engine = Engine(reads=False)
    at_s = [GRACE_S, GRACE_S + 5, GRACE_S + RETRY_S]
    assert await poll_at(alpha(engine), engine, 0, *at_s) == [at_s[0], at_s[2]]


async def test_an_unlisted_node_or_an_unknown_or_newer_version_is_not_reloaded() -> None:
    for engine, listed in ((Engine(), False), (Engine(version=0), True), (Engine(version=9), True)):
        assert await poll_at(alpha(engine, listed), engine, 0, 100, 200) == []


async def test_the_encryption_state_is_read_again_after_a_disconnect() -> None:
    engine = Engine(version=7, encrypted=True)
    reloader = alpha(engine)
    await reloader.poll()
    assert reloader.encrypted
    engine.encrypted = False
    await reloader.poll()
    assert reloader.encrypted, "it runs what it ran"
    reloader._local_store.connection.connected = False
    await reloader.poll()
    assert reloader.encrypted is False
