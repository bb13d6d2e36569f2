"""Thaws a guest unless it hears in time that this was done: `thaw_timer.py URI ID UUID`. It outlives the daemon."""

from __future__ import annotations

import asyncio
import os
import select
import sys
import time
from collections.abc import Callable
from typing import Any

from cluster.errors import NotFound, QuireError
from cluster.hypervisor.library import Libvirt
from cluster.hypervisor.libvirt_connection import Connection, checked, taken

FREEZING, FROZEN, THAWED = b"w", b"f", b"t"  # each of the first two restarts the timer
FREEZE_S, FROZEN_S = 60, 60.0  # Windows takes up to a minute to freeze, and a busy pool as long for its snapshots
THAW, THAW_S = b'{"execute": "guest-fsfreeze-thaw"}', 10
AGAIN_S, REFUSALS_MAX, SILENT_S = 5.0, 120, 24 * 3600.0


def is_refusal(error: QuireError) -> bool:
    """Whether the agent responded. libvirt's error for its silence varies by version."""
    return "unable to execute QEMU agent command" in error.message


def guard(line: int, thaw: Callable[[], object], frozen_s: float = FROZEN_S, again_s: float = AGAIN_S) -> None:
    wait_s = FREEZE_S + frozen_s
    while select.select([line], [], [], wait_s)[0] and (heard := os.read(line, 1)):
        if heard == THAWED:
            return
        wait_s = frozen_s
    # The agent is silent while it freezes, and may still finish hours after the daemon has stopped waiting.
    refusals, deadline_s = 0, time.monotonic() + SILENT_S
    while refusals < REFUSALS_MAX and time.monotonic() < deadline_s:
        try:
            thaw()
        except NotFound:
            return
        except QuireError as error:
            refusals += is_refusal(error)
            time.sleep(again_s)
        else:
            return


def main(uri: str, guest_id: str, uuid: str) -> None:
    libvirt = Connection(uri, lambda *event: None, lambda: None)
    libvirt.adopted = lambda: {int(guest_id): uuid} if uuid else {}

    def ask(lib: Libvirt, domain: Any) -> str:
        return taken(lib, checked(lib, lib.qemu.virDomainQemuAgentCommand(domain, THAW, THAW_S, 0)))

    guard(sys.stdin.fileno(), lambda: asyncio.run(libvirt.on(int(guest_id), ask)))


if __name__ == "__main__":
    main(*sys.argv[1:])
