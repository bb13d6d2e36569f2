"""The record of network changes that the daemon, the rollback service and the boot check share.

It is one file, so every step is atomic. A process holds the lock while it changes the record, the network or its files.
"""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import IO, Literal

import msgspec

from cluster import codec
from cluster.deadline import time_limit
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.netconfig.trial import files
from cluster.netconfig.trial.files import Content, Contents
from cluster.netconfig.trial.probes import Responder
from cluster.network.host.model import Change

RUN = Path("/run/quire/network")
LOCK_WAIT_S, LOCK_RETRY_S = 300.0, 0.05


class Edit(msgspec.Struct, frozen=True):
    """A change with its files, and with the gateways and nodes that respond before and after it."""

    manager: str
    change: Change
    old: Contents
    new: Contents
    responded: tuple[Responder, ...] = ()
    responds: tuple[Responder, ...] = ()


class Trial(msgspec.Struct, frozen=True):
    id: str
    upid: str
    edit: Edit
    phase: Literal["active", "writing", "committed"] = "active"

    @property
    def folder(self) -> Path:
        """A reboot deletes it."""
        return RUN / self.id

    @property
    def scratch(self) -> Path:
        return self.folder / "manager"

    @property
    def owner(self) -> Path:
        """The daemon locks this file for the whole trial, and the kernel unlocks it if the daemon dies."""
        return self.folder / "owner"


class Record(msgspec.Struct, omit_defaults=True):
    trial: Trial | None = None
    unbooted: Edit | None = None  # everything that has been persisted since the host last booted
    is_switching: bool = False  # the boot check is trying the previous files
    created: set[str] = set()
    outcomes: dict[str, str] = {}  # by UPID, of the trials that the daemon has not seen end
    restored: str = ""  # why the boot check restored the previous files, until the daemon has reported it
    rejected: set[str] = set()  # the new interfaces of the files that failed a boot check


class Journal:
    def __init__(self, state_dir: Path) -> None:
        self.state_dir, self.folder = state_dir, state_dir / "host-network"
        self._path = self.folder / "journal.json"

    def load(self) -> Record:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=Record)
        except FileNotFoundError:
            return Record()
        except (OSError, msgspec.DecodeError) as error:
            raise Unavailable(Message("{path} cannot be read: {reason}", path=self._path, reason=error)) from None

    def save(self, record: Record) -> None:
        files.write({str(self._path): Content(codec.to_json(record), 0o600)})

    @contextlib.asynccontextmanager
    async def locked(self) -> AsyncIterator[Record]:
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        with (self.folder / "lock").open("ab") as lock:
            if not await acquire(lock, LOCK_WAIT_S):
                raise Unavailable(Message("Another network change is still being applied or rolled back."))
            yield self.load()


async def acquire(file: IO[bytes], timeout_s: float) -> bool:
    """Lock a file until it is closed. Return false after the timeout."""
    with contextlib.suppress(TimeoutError):
        async with time_limit(timeout_s):
            while True:
                with contextlib.suppress(BlockingIOError):
                    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    return True
                await asyncio.sleep(LOCK_RETRY_S)
    return False
