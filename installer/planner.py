"""Turns the answers and the hardware into a plan. Every refusal happens here, before the first write. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from installer import cluster_interfaces, disk_choice, layout, network_choice, system_steps
from installer.actions import MEDIUM, TARGET, Step, command
from installer.answer import notes
from installer.disk_steps import SystemDisks
from installer.model import Answer, Machine
from installer.network_choice import HostNetwork
from installer.table import refuse


@dataclass(frozen=True)
class Plan:
    answer: Answer
    system: SystemDisks
    host: HostNetwork
    warnings: Sequence[str]
    steps: Sequence[Step]


def plan(answer: Answer, machine: Machine, seed: bytes, *, hook: bytes = b"") -> Plan:
    """`seed` is random. Raises InvalidInput."""
    disks = disk_choice.choose(answer.disks, machine)
    disk_mib = min(disk.size_mib for disk in disks)
    sizes = layout.divide(answer.disks.sizes_mib, disk_mib, machine.memory_mib)
    system = SystemDisks(disks, sizes, answer.disks.filesystem, seed)
    host = network_choice.choose(answer, machine.nics)
    answer = replace(answer, cluster=cluster_interfaces.checked(answer.cluster, host, machine.nics))
    check_hook(answer, hook)
    copy = command("unsquashfs", "-force", "-no-progress", "-dest", TARGET, f"{MEDIUM}/system.squashfs")
    configuration = [
        *system.attach(),
        *system_steps.identity(seed),
        *system_steps.network(host, answer.network.search),
        *system_steps.settings(answer),
        *system_steps.first_boot(answer, hook),
        system_steps.boot_options(machine.kernel_options, machine.uefi),
    ]
    steps = [
        Step("Partitioning", [*system.partition()]),
        Step("Creating the volumes", [*system.format()]),
        Step("Copying the system", [copy]),
        Step("Configuring the system", configuration),
        Step("Installing the boot loader", [*system.boot_loader(), *system.finish(machine.uefi)]),
    ]
    disk_warnings = [*disk_choice.warnings(machine.disks), *layout.warnings(answer.disks.sizes_mib, disk_mib)]
    network_warnings = [*host.warnings, *cluster_interfaces.warnings(answer.cluster, host)]
    return Plan(answer, system, host, [*disk_warnings, *network_warnings, *notes(answer)], steps)


def check_hook(answer: Answer, hook: bytes) -> None:
    if answer.hook_ordering and not hook:
        refuse("first-boot.source", "The image has no script. Add one with prepare-iso --on-first-boot.")


def summary(plan: Plan) -> str:
    system, host = plan.system, plan.host
    sizes = {"root": system.layout.root, "swap": system.layout.swap, "local-lvm": system.layout.data}
    rows = {
        "Host name": host.fqdn,
        "Address": f"{host.addressing.cidr} on vmbr0, port {host.port}",
        "Gateway": host.addressing.gateway or "none",
        "DNS": ", ".join(host.addressing.dns) or "none",
        "Time zone": plan.answer.timezone,
        "Keyboard": plan.answer.keyboard,
        "File system": system.filesystem + (" on a mirror" if system.mirror else ""),
        "Volumes": ", ".join(f"{name} {size / layout.GIB:.1f} GiB" for name, size in sizes.items() if size),
    }
    return "\n".join(
        [
            *(f"  {name:<13}{value}" for name, value in rows.items()),
            *(f"\nWarning: {each}" for each in plan.warnings),
            f"\nDisks to erase:\n{disk_choice.listing(system.disks)}\n",
        ]
    )
