"""A mounted file system whose server hears everything and answers nothing, as a network share's does that is gone.

Whoever touches it waits in the kernel, where no signal reaches, until `answer_no_more` ends the connection.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from cluster.store.mount.protocol import IN_HEADER, INIT, INIT_OUT, MAJOR, MINOR_MIN, OUT_HEADER, REQUEST_BYTES_MAX
from lab.kernel import mount


class Mute:
    def __init__(self, place: Path) -> None:
        self.place = place
        self._line = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)
        mount("mute", str(place), "fuse", 0, f"fd={self._line},rootmode=40000,user_id=0,group_id=0")
        asyncio.get_running_loop().add_reader(self._line, self._hear)

    def _hear(self) -> None:
        """Only the greeting is answered: what was read after it waits for an answer, whatever signal comes."""
        with contextlib.suppress(BlockingIOError):
            _, opcode, unique, *_ = IN_HEADER.unpack_from(os.read(self._line, REQUEST_BYTES_MAX))
            if opcode == INIT:
                told = INIT_OUT.pack(MAJOR, MINOR_MIN, 0, 0, 8, 6, 4096, 1, 1, 0, 0)
                os.write(self._line, OUT_HEADER.pack(OUT_HEADER.size + len(told), 0, unique) + told)

    def end(self) -> None:
        """Whoever waits hears that there is nobody; the folder below is there again."""
        if self._line >= 0:
            asyncio.get_running_loop().remove_reader(self._line)
            os.close(self._line)
            self._line = -1
            subprocess.run(["umount", "--lazy", str(self.place)], check=True, timeout=10)


@contextlib.contextmanager
def mute(place: Path) -> Iterator[Mute]:
    place.mkdir(exist_ok=True)
    made = Mute(place)
    try:
        yield made
    finally:
        made.end()
