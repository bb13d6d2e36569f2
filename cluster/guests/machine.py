"""What virtual machine a config asks for: its devices, where each is, and what it boots from.

A config says a thing in several ways and leaves most unsaid; here every question has one answer. `domain.py` turns it
into what the hypervisor reads. Pure: where volumes lie and what the node can do is handed in.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from cluster.guests import boot_order, machine_type
from cluster.guests.board import Board, describe_board, standard_board
from cluster.guests.config import GuestConfig
from cluster.guests.cpu import Cpu, HostCpu, describe_cpu
from cluster.guests.disks import (
    Controller,
    Disk,
    describe_controllers,
    describe_disk,
    in_standard_layout,
    without_unsafe_iothread,
)
from cluster.guests.firmware import Firmware, describe_firmware
from cluster.guests.keys import DRIVES, series_of
from cluster.guests.layout import Layout, layout_of
from cluster.guests.machine_type import MachineType
from cluster.guests.nics import Network, describe_nic
from cluster.guests.passthrough import Assigned, Passthrough, describe_passthrough
from cluster.guests.properties import Properties, is_true, parse_properties, size_bytes
from cluster.guests.source import Source
from cluster.guests.values import optional, whole

MEMORY_MIB = 512
_KEYMAP = "[a-z]{2}(-[a-z]{2})?"


@dataclass(frozen=True, slots=True)
class Node:
    """What of a node a machine depends on. `qemu` is a version, as 7.2.22; empty where it is not known."""

    source_of: Callable[[str], Source]
    has_kvm: bool = True
    qemu: str = ""
    cpu: HostCpu = field(default_factory=HostCpu)
    cpu_models: Mapping[str, Properties] = field(default_factory=dict)
    bridge_mtu: Callable[[str], int] = lambda bridge: 0
    assigned: Assigned = field(default_factory=Assigned)


@dataclass(frozen=True, slots=True)
class Machine:
    """`warnings` name the settings that this VM does not get as written.

    `notices` do too, for valid settings that the guest cannot see. They are logged without changing a task's exit
    status, which some clients require to be OK.
    """

    guest_id: int
    name: str
    uuid: str
    vmgenid: str
    arch: str
    kvm: bool
    type: MachineType
    layout: Layout
    firmware: Firmware
    board: Board
    cpu: Cpu
    memory_mib: int
    balloon: bool
    ksm: bool
    disks: tuple[Disk, ...]
    scsi_hardware: str
    controllers: tuple[Controller, ...]
    passthrough: Passthrough
    networks: tuple[Network, ...]
    boot: tuple[str, ...]
    vga: str
    vga_mib: int
    keymap: str
    serials: tuple[int, ...]
    agent: bool
    tablet: bool
    acpi: bool
    reboot: bool
    freeze: bool
    warnings: tuple[str, ...]
    notices: tuple[str, ...]

    @property
    def q35(self) -> bool:
        return self.type.q35


def describe(config: GuestConfig, guest_id: int, node: Node) -> Machine:
    """Raises InvalidInput naming the key that asks for what cannot be."""
    values = config.main
    warnings: list[str] = []
    notices: list[str] = []
    warn = warnings.append
    type_ = machine_type.resolve(values, node.qemu, warn)
    hardware = values.get("scsihw", "lsi")
    disks = tuple(
        describe_disk(key, value, hardware, node.source_of, warn, q35=type_.q35, qemu=node.qemu)
        for key, value in _drives(values)
    )
    disks = tuple(without_unsafe_iothread(disk, node.qemu, notices.append) for disk in disks)
    passthrough = describe_passthrough(values, node.assigned, type_.q35, warn)
    memory = parse_properties(values.get("memory", ""), "current")
    memory_mib = whole("memory", memory.get("current", str(MEMORY_MIB)))
    vga = parse_properties(values.get("vga", ""), "type")
    agent = parse_properties(values.get("agent", "0"), "enabled")
    cpu = describe_cpu(values, memory_mib, node.cpu_models, node.cpu, warn, has_gpu=passthrough.has_primary_gpu)
    layout, board = layout_of(values), describe_board(values, type_.q35, warn, hyperv=bool(cpu.hyperv))
    if layout is Layout.STANDARD:
        disks = tuple(in_standard_layout(disk, hardware, type_.q35) for disk in disks)
        board = standard_board(board, values, type_.q35, node.qemu)
    return Machine(
        guest_id=guest_id,
        name=values.get("name", f"vm{guest_id}"),
        uuid=parse_properties(values.get("smbios1", "")).get("uuid", ""),
        vmgenid=values.get("vmgenid", ""),
        arch=values.get("arch", "x86_64"),
        kvm=is_true(values.get("kvm"), True) and node.has_kvm,
        type=type_,
        layout=layout,
        firmware=describe_firmware(values, node.source_of),
        board=board,
        cpu=cpu,
        memory_mib=memory_mib,
        balloon=whole("balloon", values.get("balloon", "1")) > 0,
        ksm=is_true(values.get("allow-ksm"), True),
        disks=disks,
        scsi_hardware=hardware,
        passthrough=passthrough,
        controllers=describe_controllers(hardware, disks, type_.q35),
        networks=tuple(
            describe_nic(key, values[key], guest_id, type_, node.bridge_mtu, warn) for key in _numbered(values, "net")
        ),
        boot=boot_order.devices(values),
        vga=vga.get("type", "none" if passthrough.has_primary_gpu else "std"),
        vga_mib=whole("vga", vga.get("memory", "0")),
        keymap=optional(values, "keyboard", _KEYMAP, warn),
        serials=tuple(int(key[6:]) for key in _numbered(values, "serial") if values[key] == "socket"),
        agent=is_true(agent.get("enabled")),
        tablet=is_true(values.get("tablet"), True),
        acpi=is_true(values.get("acpi"), True),
        reboot=is_true(values.get("reboot"), True),
        freeze=is_true(values.get("freeze")),
        warnings=tuple(warnings),
        notices=tuple(notices),
    )


def _numbered(values: Properties, name: str) -> list[str]:
    found = [(series[1], key) for key in values if (series := series_of(key)) and series[0] == name]
    return [key for _, key in sorted(found)]


def _drives(values: Properties) -> list[tuple[str, str]]:
    return [(key, values[key]) for name in DRIVES[:4] for key in _numbered(values, name)]


def disk_size(value: str) -> int:
    """What a drive's value says of its size in bytes; 0 when it says nothing."""
    return size_bytes(parse_properties(value, "file").get("size", "")) or 0
