"""Python itself, set for a daemon whose threads hand work to each other and whose tree may hold many objects.

Speaks to the C library, as only `host/clock.py` does beside it; where it lacks something, that is left out.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import gc
import sys

from cluster.node.lifecycle import NodeService

# The writer's and the mount's threads need Python between their calls; the usual 5 ms would be most of a change's time.
SWITCH_S = 0.0002
# Looking through a tree of many files for garbage takes tens of milliseconds, in which nobody is answered.
GARBAGE_THRESHOLDS = 20_000, 20, 50
GIVE_BACK_EVERY_S, GIVE_BACK_FIRST_S = 30.0, 2.0  # sooner at first: reading the store and catching up take much
M_ARENA_MAX = -8  # <malloc.h>


class Interpreter(NodeService):
    async def startup(self) -> None:
        sys.setswitchinterval(SWITCH_S)
        gc.set_threshold(*GARBAGE_THRESHOLDS)
        # Threads take turns at Python anyway; with a heap for each, what one has freed is of no use to the others.
        with contextlib.suppress(AttributeError):  # not the GNU C library
            ctypes.CDLL(None).mallopt(M_ARENA_MAX, 1)

    async def watch(self) -> None:
        """Returns freed memory to the system: sending a 16 MiB store to another node leaves 33 MiB behind."""
        pause_s = GIVE_BACK_FIRST_S
        while True:
            await asyncio.sleep(pause_s)
            await asyncio.to_thread(give_back)
            pause_s = min(2 * pause_s, GIVE_BACK_EVERY_S)


def give_back() -> None:
    """To the system, memory that was used and is free (malloc_trim(3))."""
    with contextlib.suppress(AttributeError):  # not the GNU C library
        ctypes.CDLL(None).malloc_trim(0)
