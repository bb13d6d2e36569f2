"""The interface to a node's hypervisor, implemented by `libvirt.py` and `simulated.py`.

The store, not the hypervisor, defines a guest: its domain XML is generated at every start (`cluster/guests/domain.py`).
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Any, Protocol

from cluster.control.line import Line
from cluster.errors import Busy, NotFound, TaskFailed, Unavailable
from cluster.guests.source import RbdImage, Source
from cluster.hypervisor.backups import MachineBackups
from cluster.hypervisor.cpus import Cpus
from cluster.hypervisor.migrator import Migrator


class Run(Enum):
    """A guest's run state in QEMU's terms, which is the API's `qmpstatus`."""

    RUNNING = "running"
    PAUSED = "paused"
    SUSPENDED = "suspended"
    IO_ERROR = "io-error"
    STOPPED = "stopped"


@dataclass(frozen=True, slots=True)
class RunEvent:
    """A change of run state. `reason`: crashed, shutdown, destroyed, io-error …"""

    guest_id: int
    run: Run
    reason: str = ""
    pid: int = 0  # as in `Usage`


@dataclass(frozen=True, slots=True)
class Usage:
    """A running guest's resource usage. Counters are since its start; sizes are in bytes."""

    guest_id: int
    run: Run
    cpu_ns: int = 0
    memory_host: int = 0
    memory_guest: int = 0  # as reported by the guest; 0 if it does not report
    disk_read: int = 0
    disk_written: int = 0
    net_in: int = 0
    net_out: int = 0
    root_used: int = 0  # of a container's root file system
    balloon_size: int = 0  # the memory that the balloon leaves to the guest; 0: unknown
    balloon_max: int = 0
    swap: int = 0  # of a container
    pid: int = 0  # of QEMU or of the container's init; 0: unknown
    root_free: int = 0  # for unprivileged users
    memory_total: int = 0  # as a VM reports it


@dataclass(frozen=True, slots=True)
class Abilities:
    """`problem` is why no VM can run here, if so. `lacked` are the QEMU CPU models that this CPU cannot provide."""

    problem: str = ""
    kvm: bool = False
    version: str = ""
    lacked: frozenset[str] = frozenset()
    simulated: bool = False
    host_memory: int = 0  # of a simulated host, in bytes; 0 if the host is real
    expects_emulation: bool = False  # the administrator knows that KVM may be missing


@dataclass(frozen=True, slots=True)
class Foreign:
    """An unmanaged libvirt VM. `xml` is its persistent definition, and `live_xml` its current one."""

    uuid: str
    name: str
    run: Run
    autostart: bool
    xml: str
    live_xml: str


Adopted = Callable[[], Mapping[int, str]]  # by guest ID, the UUID of each adopted VM


class Hypervisor(Protocol):
    """Every call raises Unavailable on a timeout, NotFound for a VM that is not running, and TaskFailed with the
    hypervisor's reason."""

    opens_disks: bool  # false for simulated VMs
    cpus: Cpus
    migrator: Migrator
    backups: MachineBackups

    async def abilities(self, *, retest_kvm: bool = False) -> Abilities:
        """With `retest_kvm`, a failed KVM test is repeated first."""

    async def running(self) -> dict[int, Run]:
        """The managed VMs that run on this node."""

    async def define_secret(self, image: RbdImage) -> None:
        """Let VMs open this image's storage, until the hypervisor restarts."""

    async def start(self, guest_id: int, xml: str, *, paused: bool = False, timeout_s: float = 0) -> None: ...

    async def command_line(self, xml: str) -> str:
        """The QEMU command that `start` would run."""

    async def shut_down(self, guest_id: int) -> None:
        """Request a shutdown. The guest may delay or ignore it."""

    async def stop(self, guest_id: int) -> None:
        """Power off. A stopped VM is no error."""

    async def reset(self, guest_id: int) -> None: ...

    async def pause(self, guest_id: int) -> None: ...

    async def resume(self, guest_id: int) -> None: ...

    async def save(self, guest_id: int, path: str) -> None:
        """Write the VM's RAM to this file, and stop it."""

    async def restore(self, guest_id: int, path: str, images: Sequence[RbdImage] = ()) -> None:
        """Restore a saved VM, paused. Its disks on Ceph get the monitors of `images`."""

    async def copy_memory(self, guest_id: int, path: str) -> None:
        """Like `save`, but the paused VM stays. Its disks must not be touched until it is resumed."""

    async def attach(self, guest_id: int, device_xml: str) -> None: ...

    async def detach(self, guest_id: int, device_xml: str) -> None: ...

    async def change(self, guest_id: int, device_xml: str) -> None: ...

    async def move_nics(self, guest_id: int, bridges: Mapping[str, str]) -> None:
        """Attach each of these taps to its bridge, unless it is there already."""

    async def set_balloon(self, guest_id: int, size: int) -> None:
        """Request that the guest's balloon driver leave it `size` bytes. Returns before the guest has done so."""

    async def add_iothread(self, guest_id: int, thread_id: int) -> None:
        """Does nothing if the VM already has this IO thread."""

    async def mirror(self, guest_id: int, device: str, target: Source, limit_kib_s: int = 0) -> None:
        """Mirror a disk to an existing image of the same size. Returns once both are in sync."""

    async def end_mirror(self, guest_id: int, device: str, *, switch: bool) -> None:
        """Continue with the new image if `switch` is set, otherwise with the old one."""

    async def monitor(self, guest_id: int, command: str, arguments: dict[str, Any] | None = None) -> Any:
        """Run a QMP command and return its result."""

    async def ask_agent(
        self, guest_id: int, command: str, arguments: dict[str, Any] | None = None, wait_s: int = 5
    ) -> Any: ...

    async def console(self, guest_id: int, socket: Path) -> Line:
        """Connect to a VM's socket: `screen` speaks RFB, and `serial0` is text for one client at a time."""

    async def usage(self) -> list[Usage]: ...

    def know(self, adopted: Adopted) -> None:
        """Treat these adopted VMs as managed."""

    async def foreign(self) -> list[Foreign]: ...

    async def define(self, xml: str, *, autostart: bool) -> None:
        """Define a persistent libvirt domain, whether or not it is running."""

    def subscribe(self, callback: Callable[[RunEvent], None]) -> Callable[[], None]: ...

    async def close(self) -> None:
        """VMs keep running."""


async def has_disks_open(hypervisor: Hypervisor, guest_id: int) -> bool:
    """If so, image operations must go through QEMU instead of the storage."""
    return hypervisor.opens_disks and guest_id in await hypervisor.running()


async def has_stopped(hypervisor: Hypervisor, guest_id: int) -> bool:
    """For use after a failed call: libvirt lists a VM for a moment after QEMU has closed its monitor."""
    if guest_id not in await hypervisor.running():
        return True
    try:
        await hypervisor.monitor(guest_id, "query-status")
    except (Busy, Unavailable):
        return False
    except (NotFound, TaskFailed):
        return True
    return False


async def nodes_of(hypervisor: Hypervisor, guest_id: int) -> dict[str, str]:
    """The QEMU block node of each disk, by config key."""
    return await _of_disks(hypervisor, guest_id, "node-name")


async def writes_to(hypervisor: Hypervisor, guest_id: int, key: str, source: Source) -> bool:
    """Whether this disk of a running VM currently writes to that volume."""
    file = (await _of_disks(hypervisor, guest_id, "file")).get(key, "")
    if source.rbd is None or not file.startswith("json:"):
        return file == source.path
    options, image = json.loads(file.removeprefix("json:")), source.rbd
    options = options.get("file", options)
    hosts = {each["host"] for each in options.get("server", ())}
    is_same_cluster = any(host in hosts for host, _ in image.monitors)
    return is_same_cluster and (options.get("pool"), options.get("image")) == (image.pool, image.image)


async def disk_errors(hypervisor: Hypervisor, guest_id: int) -> dict[str, str]:
    """`nospace` or `failed` for each disk that has paused the VM, by config key."""
    blocks = await hypervisor.monitor(guest_id, "query-block") or []
    return {_key_of(each): each["io-status"] for each in blocks if each.get("io-status", "ok") != "ok"}


async def snapshot_disks(hypervisor: Hypervisor, guest_id: int, keys: list[str], name: str) -> None:
    """Snapshot a running VM's disks atomically."""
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
