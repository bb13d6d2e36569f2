"""A guest's file systems frozen by its agent, while a timer in another process stands ready to thaw them."""

from __future__ import annotations

import asyncio
import contextlib
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

from cluster.errors import NotFound, QuireError, TaskFailed
from cluster.hypervisor.thaw_timer import FREEZE_S, FREEZING, FROZEN, THAW_S, THAWED, is_refusal
from cluster.message import Message
from cluster.process import aio
from cluster.shielding import shielded
from cluster.storage.worker_calls import ROOT

PING_S, POLL_S = 3, 1.0
SLOW_FREEZE_S = 3600.0  # as in Proxmox VE; a hook in the guest may flush a database first
UNFROZEN = Message("The captured disks are only crash-consistent.")
NO_AGENT = Message("The guest agent is not responding. {unfrozen}", unfrozen=UNFROZEN)
NO_FREEZE = Message("The guest agent cannot freeze file systems. {unfrozen}", unfrozen=UNFROZEN)
STILL_FREEZING = Message("The guest agent has not finished freezing the file systems. Waiting for up to an hour.")
FOUND_FROZEN = Message(
    "The guest's file systems were already frozen, and stay frozen. Unless that is intended, thaw them with "
    "qm guest cmd VMID fsfreeze-thaw."
)
UNSUPPORTED = ("has been disabled", "has not been found", "not currently supported")  # in the agent's error
SYSTEMD = Path("/run/systemd/system")
APART = ("systemd-run", "--quiet", "--collect", "--scope")  # systemd kills what a dead daemon leaves in its service

Ask = Callable[[str, int], Awaitable[Any]]


@contextlib.asynccontextmanager
async def frozen(ask: Ask, timer: Sequence[str], warn: Callable[[str], None]) -> AsyncIterator[None]:
    """`ask` takes a command of the agent and the seconds to wait; `timer` is the command of `thaw_timer.py`."""
    try:
        await ask("guest-ping", PING_S)
    except QuireError:
        warn(NO_AGENT)
        yield
        return
    if await _is_frozen(ask):  # by an administrator or a hook script, which also decides when to thaw
        warn(FOUND_FROZEN)
        yield
        return
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    apart = APART if SYSTEMD.is_dir() and os.geteuid() == 0 else ()
    process = await aio.start(*apart, *timer, env=environment, stdout=None)
    assert process.stdin is not None
    count, needs_thaw = 0, True
    try:
        try:
            count = await _freeze(ask, process.stdin.write, warn)
            process.stdin.write(FROZEN)
        except QuireError as error:
            needs_thaw = not any(each in error.message for each in UNSUPPORTED)
            failure = f"The guest agent failed to freeze the file systems: {error.message.rstrip('.')}. {UNFROZEN}"
            warn(failure if needs_thaw else NO_FREEZE)
        yield
    finally:
        try:
            if needs_thaw and not await ask("guest-fsfreeze-thaw", THAW_S) and count:
                warn(Message("The guest's file systems were thawed after a timeout. {unfrozen}", unfrozen=UNFROZEN))
            process.stdin.write(THAWED)
        except QuireError as error:
            warn(f"The guest agent failed to thaw: {error.message.rstrip('.')}. Retrying in the background.")
        else:
            await process.wait()
        finally:
            process.stdin.close()


async def _freeze(ask: Ask, notify_timer: Callable[[bytes], None], warn: Callable[[str], None]) -> int:
    """Returns the number of frozen file systems, or 1 if it is unknown.

    The agent runs one command at a time, so its next response shows that a slow freeze has ended. Unlike one long call
    to libvirt, polling for it can be cancelled."""
    try:
        return int(await shielded(ask("guest-fsfreeze-freeze", FREEZE_S)) or 0)
    except QuireError as error:
        if is_refusal(error) or isinstance(error, NotFound):
            raise
    warn(STILL_FREEZING)
    deadline_s = time.monotonic() + SLOW_FREEZE_S
    while time.monotonic() < deadline_s:
        notify_timer(FREEZING)
        try:
            status = await ask("guest-fsfreeze-status", PING_S)
        except QuireError as error:
            if isinstance(error, NotFound):
                raise
            if is_refusal(error):  # the guest blocks this command, but its file systems may need a thaw
                raise TaskFailed("it responds again, but does not report the result") from None
            await asyncio.sleep(POLL_S)
            continue
        if status != "frozen":
            raise TaskFailed("it responds again, but they are not frozen")
        return 1
    raise TaskFailed("it did not finish within an hour")


async def _is_frozen(ask: Ask) -> bool:
    try:
        return bool(await ask("guest-fsfreeze-status", PING_S) == "frozen")
    except QuireError:  # the guest may block this command alone
        return False
