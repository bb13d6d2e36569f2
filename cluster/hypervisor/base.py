"""What a node asks of whatever runs its machines: a dozen calls, and word of what happens by itself.

`libvirt.py` is the real one, `simulated.py` the pretended one beside it. Neither is asked for truth: what a guest is
lies in the tree, and a machine is described anew at every start (`cluster/guests/domain.py`).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path
from typing import Any, Protocol

from cluster.control.line import Line
from cluster.errors import TaskFailed
from cluster.hypervisor.backups import MachineBackups
from cluster.hypervisor.migrator import Migrator


class Run(Enum):
    """How a machine stands, in QEMU's words, which are the API's `qmpstatus`."""

    RUNNING = "running"
    PAUSED = "paused"
    SUSPENDED = "suspended"
    IO_ERROR = "io-error"
    STOPPED = "stopped"


@dataclass(frozen=True, slots=True)
class Happening:
    """A machine changed by itself or because it was told to. `reason`: crashed, shutdown, destroyed, io-error …"""

    guest_id: int
    run: Run
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Usage:
    """What a running machine uses; counters since its start, in bytes, nanoseconds of processor time."""

    guest_id: int
    run: Run
    cpu_ns: int = 0
    memory_host: int = 0
    memory_guest: int = 0  # what the guest says it uses; 0: it does not say
    disk_read: int = 0
    disk_written: int = 0
    net_in: int = 0
    net_out: int = 0
    disks: dict[str, int] = field(default_factory=dict)  # by config key: bytes taken on the storage
    root_used: int = 0  # of a container's root file system
    balloon_size: int = 0  # the memory that the balloon leaves to the guest; 0: unknown
    balloon_max: int = 0


@dataclass(frozen=True, slots=True)
class Abilities:
    """`problem`: why no machine can run here, in a sentence; empty when they can. `lacked` are QEMU's CPU models that
    ask for more than this processor has."""

    problem: str = ""
    kvm: bool = False
    version: str = ""
    lacked: frozenset[str] = frozenset()
    simulated: bool = False
    host_memory: int = 0  # of a simulated host, in bytes; 0 if the host is real


@dataclass(frozen=True, slots=True)
class Foreign:
    """A machine that somebody made in libvirt itself. `xml` is what it starts from, `live_xml` what it is now."""

    uuid: str
    name: str
    run: Run
    autostart: bool
    xml: str
    live_xml: str


Adopted = Callable[[], Mapping[int, str]]  # by guest, the UUID of a machine that has kept its own name


class Hypervisor(Protocol):
    """Every call raises Unavailable when the hypervisor does not answer in time, NotFound for a machine that does not
    run, and TaskFailed with the hypervisor's own reason."""

    opens_disks: bool  # a pretended machine leaves its disks to the storage
    migrator: Migrator
    backups: MachineBackups

    async def abilities(self) -> Abilities: ...

    async def running(self) -> dict[int, Run]:
        """Machines of ours that run here, whoever started them."""
        ...

    async def start(self, guest_id: int, xml: str, *, paused: bool = False) -> None: ...

    async def shut_down(self, guest_id: int) -> None:
        """Ask the guest to end; it may take its time or not listen."""
        ...

    async def stop(self, guest_id: int) -> None:
        """Pull the plug. Done as well when the machine did not run."""
        ...

    async def reset(self, guest_id: int) -> None: ...

    async def pause(self, guest_id: int) -> None: ...

    async def resume(self, guest_id: int) -> None: ...

    async def save(self, guest_id: int, path: str) -> None:
        """Write the machine's memory to this file, and end it."""
        ...

    async def restore(self, guest_id: int, path: str) -> None:
        """The machine of such a file is there again, paused."""
        ...

    async def copy_memory(self, guest_id: int, path: str) -> None:
        """As `save`, of a paused machine, which stays. Nothing may be done with its disks until it is resumed."""
        ...

    async def attach(self, guest_id: int, device_xml: str) -> None: ...

    async def detach(self, guest_id: int, device_xml: str) -> None: ...

    async def change(self, guest_id: int, device_xml: str) -> None: ...

    async def move_nics(self, guest_id: int, bridges: Mapping[str, str]) -> None:
        """Attach each of these taps to its bridge, unless it is there already."""
        ...

    async def set_balloon(self, guest_id: int, size: int) -> None:
        """Request that the guest's balloon driver leave it `size` bytes. Returns before the guest has done so."""
        ...

    async def add_iothread(self, guest_id: int, thread_id: int) -> None:
        """Does nothing if the VM already has this IO thread."""
        ...

    async def mirror(self, guest_id: int, device: str, path: str, format: str) -> None:
        """Write a disk to another image as well, which is there and as large; returns once both are the same."""
        ...

    async def end_mirror(self, guest_id: int, device: str, *, switch: bool) -> None:
        """From now on to one of them alone: the new one with `switch`, else the old one."""
        ...

    async def monitor(self, guest_id: int, command: str, arguments: dict[str, Any] | None = None) -> Any:
        """One command of QEMU's own protocol, for what has no call here: what it returns."""
        ...

    async def ask_agent(self, guest_id: int, command: str, arguments: dict[str, Any] | None = None) -> Any: ...

    async def console(self, guest_id: int, socket: Path) -> Line:
        """What the running machine has at this socket: `screen` speaks RFB, `serial0` is text. A serial port takes one
        client at a time."""
        ...

    async def usage(self) -> list[Usage]: ...

    def know(self, adopted: Adopted) -> None:
        """These count as ours."""
        ...

    async def foreign(self) -> list[Foreign]: ...

    async def define(self, xml: str, *, autostart: bool) -> None:
        """The hypervisor itself keeps this machine, whether or not it runs."""
        ...

    def subscribe(self, callback: Callable[[Happening], None]) -> Callable[[], None]: ...

    async def close(self) -> None:
        """Machines run on."""
        ...


async def has_disks_open(hypervisor: Hypervisor, guest_id: int) -> bool:
    """What is done with an image is then asked of the machine that has it, and else of the storage."""
    return hypervisor.opens_disks and guest_id in await hypervisor.running()


async def nodes_of(hypervisor: Hypervisor, guest_id: int) -> dict[str, str]:
    """What this QEMU calls the disks of a running machine, by their config keys."""
    return await _of_disks(hypervisor, guest_id, "node-name")


async def written_to(hypervisor: Hypervisor, guest_id: int) -> dict[str, str]:
    """Where a running machine's disks are, by their config keys: the image that it writes to at this moment."""
    return await _of_disks(hypervisor, guest_id, "file")


async def snapshot_disks(hypervisor: Hypervisor, guest_id: int, keys: list[str], name: str) -> None:
    """Of a running machine, all at the same moment."""
    nodes = await nodes_of(hypervisor, guest_id)
    if missing := [key for key in keys if key not in nodes]:
        raise TaskFailed(f"The running VM does not have {', '.join(missing)}. Stop it and try again.")
    actions = [
        {"type": "blockdev-snapshot-internal-sync", "data": {"device": nodes[key], "name": name}} for key in keys
    ]
    await hypervisor.monitor(guest_id, "transaction", {"actions": actions})


async def delete_snapshot(hypervisor: Hypervisor, guest_id: int, node: str, name: str) -> None:
    await hypervisor.monitor(guest_id, "blockdev-snapshot-delete-internal-sync", {"device": node, "name": name})


async def _of_disks(hypervisor: Hypervisor, guest_id: int, what: str) -> dict[str, str]:
    blocks = await hypervisor.monitor(guest_id, "query-block") or []
    return {_key_of(each): each["inserted"][what] for each in blocks if "inserted" in each}


def _key_of(block: dict[str, Any]) -> str:
    """`ua-scsi0`, and `/machine/peripheral/ua-virtio0/virtio-backend`."""
    return str(block.get("qdev", "")).partition("ua-")[2].partition("/")[0]
