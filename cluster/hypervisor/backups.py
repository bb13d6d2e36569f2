"""What backups ask of a running machine. `libvirt_backups.py` is the real one; calls raise as the hypervisor's do."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Protocol

OWNER = "quire-backup"  # begins the names of sockets and bitmaps, so that each user leaves the others' alone


@dataclass(frozen=True, slots=True)
class Export:
    """A disk as it was at one moment, by NBD at `socket` under its key. Where `base` is a mark, the export `changes`
    has the `bitmap` of what was written since."""

    socket: str
    base: str = ""
    changes: str = ""
    bitmap: str = ""


class MachineBackups(Protocol):
    async def begin(
        self,
        guest_id: int,
        paths: Mapping[str, str],
        buffer: str,
        mark: str,
        bases: Sequence[str],
        owner: str = OWNER,
    ) -> dict[str, Export]:
        """Holds these disks' moment until `end`: what the guest overwrites goes to the folder `buffer` first. Each
        disk remembers under `mark` what is written from now on, until QEMU ends; of `bases` the first that it has
        counts. A disk that the machine cannot write has no export. The caller empties `buffer` after `end`."""

    async def end(self, guest_id: int, owner: str = OWNER) -> None:
        """Done as well where nothing was begun."""

    async def forget(self, guest_id: int, is_unwanted: Callable[[str], bool], owner: str = OWNER) -> None:
        """Marks."""

    def frozen(self, guest_id: int, warn: Callable[[str], None]) -> AbstractAsyncContextManager[None]:
        """Its file systems, where its agent answers. They are thawed in time whatever becomes of this process."""

    async def thaw(self, guest_id: int) -> None:
        """Where they are frozen, and its agent answers."""

    async def pull(self, guest_id: int, path: str, limit_kib_s: int = 0) -> float:
        """Starts or polls the copy of a disk's backing chain into the disk. Returns the progress, 1 at the end."""

    async def screen(self, guest_id: int) -> bytes:
        """A binary PPM."""
