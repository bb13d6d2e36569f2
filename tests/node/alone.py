"""A real daemon of a stand-alone node inside the test, asked as its control socket would ask it."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import argon2

from cluster.control.request import Request
from cluster.control.store_requests import StoreWrite
from cluster.node.api_handlers import LocalApi
from cluster.node.daemon import Daemon, Options
from cluster.replica.operations import Mkdir, Remove, Rename, Touch, Write
from tests.waiting import until

CHEAP = argon2.PasswordHasher(time_cost=1, memory_cost=8, parallelism=1)
AnyWrite = Write | Mkdir | Remove | Rename | Touch


class Alone:
    def __init__(self, daemon: Daemon) -> None:
        self.daemon = daemon

    async def has_keys(self) -> None:
        """The node makes its own in whatever store it gets."""
        await until(lambda: self.daemon.local_store.tree.find("nodes/alpha/pve-ssl.pem") is not None)

    async def ask(self, request: Request) -> Any:
        return await self.daemon.handlers[type(request)](request)

    async def write(self, path: str, text: str, **more: Any) -> str:
        """→ the revision, as people write it."""
        return named((await self.ask(StoreWrite(path, text.encode(), **more)))["revision"])

    async def change(self, *operations: AnyWrite, user: str = "uid 0") -> str:
        """One change through the mount."""
        revision = await self.daemon.local_store.driver.propose(operations, user=user, door="mount")
        return f"{revision.epoch}.{revision.index}"


def named(revision: list[int]) -> str:
    return f"{revision[0]}.{revision[1]}"


@contextlib.asynccontextmanager
async def alone(
    folder: Path, password: str = "", hypervisor: str = "", api: LocalApi | None = None, **options: Any
) -> AsyncIterator[Alone]:
    """`password` is root@pam's. Yields once the node has made its own keys: a test's changes are the last ones."""
    folder.mkdir(mode=0o750, exist_ok=True)
    hashed = folder / "password.hash" if password else None
    if hashed is not None:
        hashed.write_text(CHEAP.hash(password))
    wire = folder / "wire.sock"
    usual = Options("alpha", folder, "127.0.0.1", engine="loopback", wire_path=wire, password_hash_file=hashed)
    daemon = Daemon(replace(usual, hypervisor=hypervisor, **options), api)
    await daemon.start()
    try:
        running = Alone(daemon)
        await running.has_keys()
        yield running
    finally:
        await daemon.stop()
