"""A guest's file systems frozen by its agent, while a timer in another process stands ready to thaw them."""

from __future__ import annotations

import contextlib
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

from cluster.errors import QuireError
from cluster.hypervisor.thaw_timer import FREEZE_S, FROZEN, THAW_S, THAWED
from cluster.message import Message
from cluster.process import aio
from cluster.shielding import shielded
from cluster.storage.worker_calls import ROOT

PING_S = 3
UNFROZEN = Message("The captured disks are only crash-consistent.")
NO_AGENT = Message("The guest agent is not responding. {unfrozen}", unfrozen=UNFROZEN)
NO_FREEZE = Message("The guest agent cannot freeze file systems. {unfrozen}", unfrozen=UNFROZEN)
UNSUPPORTED = ("has been disabled", "has not been found", "not currently supported")  # in the agent's error
SYSTEMD = Path("/run/systemd/system")
APART = ("systemd-run", "--quiet", "--collect", "--scope")  # systemd kills what a dead daemon leaves in its service


@contextlib.asynccontextmanager
async def frozen(
    ask: Callable[[str, int], Awaitable[Any]], timer: Sequence[str], warn: Callable[[str], None]
) -> AsyncIterator[None]:
    """`ask` takes a command of the agent and the seconds to wait; `timer` is the command of `thaw_timer.py`."""
    try:
        await ask("guest-ping", PING_S)
    except QuireError:
        warn(NO_AGENT)
        yield
        return
    if await _is_frozen(ask):  # by an administrator or a hook script, which also decides when to thaw
        yield
        return
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    apart = APART if SYSTEMD.is_dir() and os.geteuid() == 0 else ()
    process = await aio.start(*apart, *timer, env=environment, stdout=None)
    assert process.stdin is not None
    count, needs_thaw = 0, True
    try:
        try:
            count = await shielded(ask("guest-fsfreeze-freeze", FREEZE_S))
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
            warn(f"The guest agent failed to thaw: {error.message.rstrip('.')}. Retrying for ten minutes.")
        else:
            await process.wait()
        finally:
            process.stdin.close()


async def _is_frozen(ask: Callable[[str, int], Awaitable[Any]]) -> bool:
    try:
        return bool(await ask("guest-fsfreeze-status", PING_S) == "frozen")
    except QuireError:  # the guest may block this command alone
        return False
