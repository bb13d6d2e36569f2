"""The interface that every network manager implements.

A change is activated without touching `/etc`, so that a reboot undoes it. It is persisted once it has been tested.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from cluster.network.host.model import Change, Interface

Files = Mapping[Path, bytes | None]  # None: the file is deleted


class Manager(Protocol):
    """Keeps no state in memory: `deactivate` may run in another process. Methods raise a QuireError."""

    name: str

    async def is_in_use(self) -> bool:
        """Whether this program configures one of the host's NICs."""

    async def read(self, kernel: Mapping[str, Interface]) -> dict[str, Interface]:
        """The configured settings of the interfaces that it manages. `kernel` has all interfaces as they are now."""

    async def files(self, change: Change) -> Files:
        """The files in `/etc` that make the change permanent. Called before `activate`, and changes nothing.

        Raises InvalidInput if the change cannot be made without losing a setting. The caller backs up and writes the
        files, and restores them if the next boot leaves the host unreachable.
        """

    async def activate(self, change: Change, scratch: Path) -> None:
        """Apply the change. An existing bridge keeps its guests. `scratch` is an empty directory below `/run`."""

    async def deactivate(self, change: Change, scratch: Path) -> None:
        """Undo `activate`, wherever that stopped. `/etc` is as before the change. May be called repeatedly."""

    async def settle(self, change: Change, scratch: Path) -> None:
        """The files are written: drop the temporary configuration without interrupting the network."""

    async def reload(self, change: Change) -> None:
        """The host has booted with the change, and the previous files are restored: go back to `change.before`."""
