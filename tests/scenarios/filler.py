"""A program that fills a node's disk, and keeps taking whatever is freed."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Iterator

from demo.places import OWN_STATE
from lab.hosts import Lab


@contextlib.contextmanager
def filling_up(lab: Lab, node: str) -> Iterator[None]:
    """The disk is full inside the block, and has room again afterwards."""
    assert lab.disk_mib, "the node has no disk of its own"
    ballast, done = lab.path(node, f"{OWN_STATE}/ballast"), threading.Event()
    file = os.open(ballast, os.O_WRONLY | os.O_CREAT, 0o600)

    def take_all() -> None:
        for size in (1 << 20, 1 << 10):
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(file, os.fstat(file).st_size, size)

    def keep_taking() -> None:
        while not done.wait(0.02):
            take_all()

    take_all()
    filler = threading.Thread(target=keep_taking)
    filler.start()
    try:
        yield
    finally:
        done.set()
        filler.join()
        os.close(file)
        ballast.unlink()
