"""What a node asks of whatever runs its containers. Calls raise as the hypervisor's do."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

from cluster.control.container_requests import Interface
from cluster.control.line import Line
from cluster.guests.config import GuestConfig, Values
from cluster.hypervisor.base import Abilities, Adopted, Run, RunEvent, Usage

Paths = Mapping[str, str]  # by key, where each of its volumes is on this node


@dataclass(frozen=True, slots=True)
class Seed:
    """What a new container is filled with: the file of a template, the hash of root's password, root's SSH keys."""

    template: str
    password_hash: str = field(default="", repr=False)
    ssh_keys: str = ""
    limit_kib_s: int = 0  # for reading the template


@dataclass(frozen=True, slots=True)
class ForeignContainer:
    """One that was made with LXC's own tools; `text` is its file."""

    name: str
    run: Run
    text: str


class ContainerHost(Protocol):
    async def abilities(self) -> Abilities: ...

    async def running(self) -> dict[int, Run]: ...

    async def usage(self) -> list[Usage]: ...

    def subscribe(self, callback: Callable[[RunEvent], None]) -> Callable[[], None]: ...

    async def start(self, guest_id: int, config: GuestConfig, paths: Paths) -> list[str]:
        """→ warnings."""

    async def start_log(self, guest_id: int) -> list[str]:
        """LXC's log of the last start, which is detailed if the config had `debug`."""

    async def shut_down(self, guest_id: int) -> None:
        """Ask its first process to end."""

    async def stop(self, guest_id: int) -> None:
        """Kill all of its processes."""

    async def ended(self, guest_id: int, timeout_s: float) -> bool:
        """Wait for that; → whether it has."""

    async def pause(self, guest_id: int) -> None: ...

    async def resume(self, guest_id: int) -> None: ...

    async def flush(self, guest_id: int, paths: Paths) -> None:
        """All that it has written is in these images; of a stopped one, they are mounted no more."""

    async def limit(self, guest_id: int, values: Values) -> None:
        """Memory and processor time, while it runs."""

    async def update_nic(self, guest_id: int, values: Values, key: str) -> None:
        """Apply the bridge, VLANs, MTU and rate limit of one NIC while it runs. `values` has all NICs."""

    async def console(self, guest_id: int, mode: str) -> Line: ...

    async def interfaces(self, guest_id: int) -> list[Interface]: ...

    async def entering(self, guest_id: int) -> list[str]:
        """Put before a command of the host, this runs it in the container's network."""

    async def format(self, config: GuestConfig, image: str) -> None:
        """An empty file system that is this container's."""

    async def protect(self, paths: Paths) -> list[str]:
        """Enable multi-mount protection, and return warnings. Raises TaskFailed if another host uses a volume."""

    async def unpack(self, config: GuestConfig, paths: Paths, seed: Seed) -> Values:
        """→ the settings that the template brings, `lxc.*` among them."""

    async def renew_identity(self, config: GuestConfig, paths: Paths) -> None:
        """Of a clone."""

    async def copy_files(self, source: str, target: str, limit_kib_s: int) -> None:
        """Copy all files of a volume to a new one, which is formatted if it is not a directory."""

    async def grow(self, guest_id: int, image: str) -> None:
        """Its file system, to the size of the image."""

    async def maintain(self, guest_id: int, act: str, config: GuestConfig, paths: Paths) -> Any:
        """Run one of the operations in `maintenance.py`."""

    def know(self, adopted: Adopted) -> None:
        """These names count as ours."""

    async def foreign(self) -> list[ForeignContainer]: ...

    async def close(self) -> None:
        """Containers run on."""
