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

FROZEN, THAWED = b"f", b"t"
FREEZE_S, FROZEN_S = 60, 60.0  # Windows takes up to a minute to freeze, and a busy pool as long for its snapshots
THAW, THAW_S = b'{"execute": "guest-fsfreeze-thaw"}', 10
TRIES, AGAIN_S = 120, 5.0


def guard(line: int, thaw: Callable[[], object], frozen_s: float = FROZEN_S, again_s: float = AGAIN_S) -> None:
    wait_s = FREEZE_S + frozen_s
    while select.select([line], [], [], wait_s)[0] and (heard := os.read(line, 1)):
        if heard == THAWED:
            return
        wait_s = frozen_s
    for _ in range(TRIES):
        try:
            thaw()
        except NotFound:
            return
        except QuireError:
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
