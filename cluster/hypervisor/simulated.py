"""Simulated VMs: the interface of `base.py` in memory, for demos and tests.

A VM starts and shuts down at once. Its load comes from `simulated_load.py`. `refuse` makes a call fail.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from xml.etree import ElementTree as ET

from cluster.control.line import Line
from cluster.errors import NotFound, TaskFailed
from cluster.guests.source import RbdImage, Source
from cluster.hypervisor.backups import MachineBackups
from cluster.hypervisor.base import Abilities, Adopted, Foreign, Run, RunEvent, Usage
from cluster.hypervisor.cpus import Cpus, SimulatedCpus
from cluster.hypervisor.migrator import Migrator
from cluster.hypervisor.simulated_backups import SimulatedBackups
from cluster.hypervisor.simulated_console import SimulatedScreen, SimulatedSerial
from cluster.hypervisor.simulated_load import Workload
from cluster.hypervisor.simulated_migration import SimulatedMigrator


@dataclass(slots=True)
class _Machine:
    xml: str
    run: Run
    since_s: float
    memory: int
    workload: Workload
    calls: list[tuple[str, Any]] = field(default_factory=list)
    consoles: list[SimulatedScreen | SimulatedSerial] = field(default_factory=list)


class SimulatedHypervisor:
    opens_disks = False

    def __init__(self, now_s: Callable[[], float], *, listens: bool = True, host_memory: int = 0) -> None:
        """Without `listens`, guests ignore shutdown requests."""
        self._now_s, self._listens, self._host_memory = now_s, listens, host_memory
        self._machines: dict[int, _Machine] = {}
        self._callbacks: list[Callable[[RunEvent], None]] = []
        self._saved: dict[str, str] = {}
        self.refuse: dict[str, str] = {}
        self.cpus: Cpus = SimulatedCpus()
        self.migrator: Migrator = SimulatedMigrator(self)
        self.backups: MachineBackups = SimulatedBackups(self.monitor)

    async def abilities(self, *, retest_kvm: bool = False) -> Abilities:
        return Abilities(kvm=True, version="7.2.0", simulated=True, host_memory=self._host_memory)

    async def running(self) -> dict[int, Run]:
        return {guest_id: machine.run for guest_id, machine in self._machines.items()}

    async def start(self, guest_id: int, xml: str, *, paused: bool = False, timeout_s: float = 0) -> None:
        self._check("start")
        if guest_id in self._machines:
            raise TaskFailed(f"domain 'quire-{guest_id}' already exists")
        domain = ET.fromstring(xml)
        memory = int(domain.findtext("memory", "0")) << 20
        cores = next((each.get("current") or each.text for each in domain.iterfind("vcpu")), None)
        workload = Workload(guest_id, int(cores or 1), memory)
        self._machines[guest_id] = _Machine(xml, Run.PAUSED if paused else Run.RUNNING, self._now_s(), memory, workload)
        self._notify(guest_id, self._machines[guest_id].run)

    async def command_line(self, xml: str) -> str:
        raise TaskFailed("A simulated VM has no command line.")

    async def shut_down(self, guest_id: int) -> None:
        self._check("shut_down")
        self._found(guest_id)
        if self._listens:
            self.end(guest_id, "shutdown")

    async def stop(self, guest_id: int) -> None:
        self._check("stop")
        if guest_id in self._machines:
            self.end(guest_id, "destroyed")

    async def reset(self, guest_id: int) -> None:
        self._found(guest_id).since_s = self._now_s()

    async def pause(self, guest_id: int) -> None:
        self._set_state(guest_id, Run.PAUSED)

    async def resume(self, guest_id: int) -> None:
        self._set_state(guest_id, Run.RUNNING)

    async def save(self, guest_id: int, path: str) -> None:
        await self.copy_memory(guest_id, path)
        self.end(guest_id, "saved")

    async def restore(self, guest_id: int, path: str, images: Sequence[RbdImage] = ()) -> None:
        if path not in self._saved:
            raise TaskFailed("save image is incomplete")
        await self.start(guest_id, self._saved[path], paused=True)

    async def copy_memory(self, guest_id: int, path: str) -> None:
        self._check("save")
        self._saved[path] = self._found(guest_id).xml

    async def attach(self, guest_id: int, device_xml: str) -> None:
        self._note(guest_id, "attach", device_xml)

    async def detach(self, guest_id: int, device_xml: str) -> None:
        self._note(guest_id, "detach", device_xml)

    async def change(self, guest_id: int, device_xml: str) -> None:
        self._note(guest_id, "change", device_xml)

    async def move_nics(self, guest_id: int, bridges: Mapping[str, str]) -> None:
        self._note(guest_id, "move NICs", dict(bridges))

    async def set_balloon(self, guest_id: int, size: int) -> None:
        self._note(guest_id, "set balloon", size)

    async def add_iothread(self, guest_id: int, thread_id: int) -> None:
        self._note(guest_id, "add iothread", thread_id)

    async def mirror(self, guest_id: int, device: str, target: Source, limit_kib_s: int = 0) -> None:
        self._note(guest_id, "mirror", (device, target.path, target.format, limit_kib_s))

    async def define_secret(self, image: RbdImage) -> None:
        """Simulated VMs open no disks."""

    async def end_mirror(self, guest_id: int, device: str, *, switch: bool) -> None:
        self._note(guest_id, "end mirror", (device, switch))

    async def monitor(self, guest_id: int, command: str, arguments: dict[str, Any] | None = None) -> Any:
        self._note(guest_id, command, arguments)
        return {}

    async def ask_agent(
        self, guest_id: int, command: str, arguments: dict[str, Any] | None = None, wait_s: int = 5
    ) -> Any:
        self._note(guest_id, f"agent {command}", arguments)
        if command == "guest-get-fsinfo":
            used = (6 + guest_id % 16) << 30
            return [{"name": "sda1", "mountpoint": "/", "type": "ext4", "used-bytes": used, "total-bytes": 30 << 30}]
        return _interfaces(guest_id, self._found(guest_id).xml) if command == "guest-network-get-interfaces" else {}

    async def console(self, guest_id: int, socket: Path) -> Line:
        made = SimulatedScreen() if socket.name == "screen" else SimulatedSerial()
        self._found(guest_id).consoles.append(made)
        return made

    async def usage(self) -> list[Usage]:
        return [self._usage(guest_id, machine) for guest_id, machine in self._machines.items()]

    def know(self, adopted: Adopted) -> None:
        return

    async def foreign(self) -> list[Foreign]:
        return []

    async def define(self, xml: str, *, autostart: bool) -> None:
        raise TaskFailed("This node has no libvirt to return the VM to.")

    def subscribe(self, callback: Callable[[RunEvent], None]) -> Callable[[], None]:
        self._callbacks.append(callback)
        return lambda: self._callbacks.remove(callback)

    async def close(self) -> None:
        self._callbacks.clear()

    def description(self, guest_id: int) -> str:
        return self._found(guest_id).xml

    def end(self, guest_id: int, reason: str) -> None:
        for console in self._machines.pop(guest_id).consoles:
            console.close()
        self._notify(guest_id, Run.STOPPED, reason)

    def told(self, guest_id: int) -> list[tuple[str, Any]]:
        """The calls made to a running VM, in order."""
        return self._found(guest_id).calls

    def crash(self, guest_id: int) -> None:
        self.end(guest_id, "crashed")

    def _check(self, call: str) -> None:
        if call in self.refuse:
            raise TaskFailed(self.refuse[call])

    def _found(self, guest_id: int) -> _Machine:
        if guest_id not in self._machines:
            raise NotFound("The VM is not running.")
        return self._machines[guest_id]

    def _note(self, guest_id: int, what: str, value: Any) -> None:
        self._check(what)
        self._found(guest_id).calls.append((what, value))

    def _set_state(self, guest_id: int, run: Run) -> None:
        self._found(guest_id).run = run
        self._notify(guest_id, run)

    def _notify(self, guest_id: int, run: Run, reason: str = "") -> None:
        for callback in list(self._callbacks):
            callback(RunEvent(guest_id, run, reason))

    def _usage(self, guest_id: int, machine: _Machine) -> Usage:
        now_s = self._now_s()
        used = machine.workload.between(machine.since_s if machine.run is Run.RUNNING else now_s, now_s)
        return Usage(
            guest_id=guest_id,
            run=machine.run,
            cpu_ns=int(used.cpu_s * 1e9),
            memory_host=machine.memory,
            memory_guest=machine.workload.memory_used(now_s),
            disk_read=int(used.disk_read),
            disk_written=int(used.disk_written),
            net_in=int(used.net_in),
            net_out=int(used.net_out),
        )


def address_of(guest_id: int, nic: int) -> str:
    """The IPv4 address that a simulated guest gets by DHCP."""
    return f"10.{guest_id >> 8 & 255}.{guest_id & 255}.{nic + 1}"


def _interfaces(guest_id: int, xml: str) -> list[dict[str, Any]]:
    """In the guest agent's format."""
    found = [{"name": "lo", "hardware-address": "00:00:00:00:00:00", "ip-addresses": [_address("127.0.0.1", 8)]}]
    for number, card in enumerate(ET.fromstring(xml).iterfind("devices/interface")):
        mac = card.find("mac")
        address = _address(address_of(guest_id, number), 8)
        hardware = "" if mac is None else mac.get("address", "")
        found.append({"name": f"ens{18 + number}", "hardware-address": hardware, "ip-addresses": [address]})
    return found


def _address(address: str, prefix: int) -> dict[str, Any]:
    return {"ip-address": address, "ip-address-type": "ipv4", "prefix": prefix}
