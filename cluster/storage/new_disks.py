"""Writes to a new, empty volume of any storage type, in any order. Blocking."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterator

from cluster.storage import durable, os_errors
from cluster.storage.replicas.nbd import Export

WRITEBACK_BYTES = 16 << 20

Write = Callable[[int, memoryview], None]  # takes the offset


def writing(path: str, format: str) -> contextlib.AbstractContextManager[Write]:
    """The data is on disk once the context is left without an error."""
    return _raw(path) if format == "raw" and path.startswith("/") else _through_qemu(path, format)


@contextlib.contextmanager
def _raw(path: str) -> Iterator[Write]:
    """Writeback starts early, so that the disk works while the data arrives."""
    pending = 0

    def write(offset: int, data: memoryview) -> None:
        nonlocal pending
        done = 0
        while done < len(data):
            with _naming(path):
                done += os.pwrite(file.fileno(), data[done:], offset + done)
        if (pending := pending + done) >= WRITEBACK_BYTES:
            durable.start_writeback(file.fileno())
            pending = 0

    with open(path, "r+b", buffering=0) as file:
        # For direct I/O, QEMU takes a hole at the start for 4 KiB sectors, and refuses a disk of an odd size.
        write(0, memoryview(b"\0"))
        yield write
        with _naming(path):
            os.fsync(file.fileno())


@contextlib.contextmanager
def _naming(path: str) -> Iterator[None]:
    """Otherwise the error would be attributed to the storage that is being read."""
    try:
        yield
    except OSError as error:
        raise os_errors.unavailable(error, path) from None


@contextlib.contextmanager
def _through_qemu(path: str, format: str) -> Iterator[Write]:
    with contextlib.closing(
        Export(command=("qemu-nbd", "--cache=writeback", f"--format={format}", "--", path))
    ) as disk:
        yield lambda offset, data: disk.write(offset, bytes(data))
        disk.flush()
