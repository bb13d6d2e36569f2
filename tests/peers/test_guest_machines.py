"""A guest's config asks for the same machine as in Proxmox VE. The cases are not part of the project."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import pytest

from cluster.errors import InvalidInput
from cluster.guests import schema
from cluster.guests.config import parse
from cluster.guests.domain import domain_xml
from tests.peers.configs import (
    CASES,
    DETAILED,
    HOST,
    STARTING,
    machine_of,
)

# Proxmox VE refuses these; Quire starts them with a warning about this key.
WARNED = {
    "i440fx-viommu-intel": "machine",
    "q35-no-viommu-with-aw-bits": "machine",
    "minimal-defaults-to-new-machine": "machine",
    "ostype-usb13-error": "usb13",
    "q35-usb13-error": "usb13",
    "usb13-error": "usb13",
}
# Proxmox VE refuses these for reasons that are not part of describing a VM.
REFUSED_ELSEWHERE = {
    "minimal-defaults-unsupported-pve-version": "+pveN revisions exist only in Proxmox VE's QEMU and are dropped",
    "ide-no-media-error": "checked when a volume is attached",
    "unsupported-storage-content-type": "checked when a volume is attached",
}
# CPU options that are not passed on, because they would change the CPU of existing VMs or are the default anyway.
# `level` and `guest-phys-bits` are reported as unsupported.
OTHER_CPU_OPTIONS = (
    *("enforce", "+sep", "+kvm_pv_eoi", "vendor=", "-cet-", "-vmx-mbec", "hv_evmcs"),
    *("level=", "guest-phys-bits="),
)
DISPLAYS = {"VGA": "std", "qxl-vga": "qxl", "virtio-gpu": "virtio", "virtio-vga": "virtio"}


@pytest.mark.parametrize("name", STARTING)
def test_a_config_asks_for_the_same_machine(name):
    machine, wanted = machine_of(name), CASES[name]["expect"]
    assert machine.name == wanted["name"]
    assert (machine.uuid, machine.vmgenid) == (wanted.get("uuid", ""), wanted.get("vmgenid", ""))
    assert machine.type.name == wanted["machine"]["type"]
    assert machine.memory_mib == wanted["memory"]["mib"]
    assert machine.boot == tuple(wanted["boot"])
    assert [disk_fields(disk) for disk in machine.disks if not disk.is_cdrom] == [
        (each["interface"], each.get("path") or "", *(each[field] for field in DISK_FIELDS)) for each in wanted["disks"]
    ]
    assert [disk.key for disk in machine.disks if disk.is_cdrom] == [each["interface"] for each in wanted["cdroms"]]
    assert [(net.key, net.model, net.mac, net.tap, slot(net.slot, machine)) for net in machine.networks] == [
        (net["interface"], net["model"], net["mac"], net["tap"], net["slot"]) for net in wanted["networks"]
    ]


@pytest.mark.parametrize("name", STARTING)
def test_a_config_asks_for_the_same_cpu(name):
    machine, wanted = machine_of(name), CASES[name]["expect"]["cpu"]
    cpu = machine.cpu
    assert (cpu.model, cpu.sockets, cpu.cores, cpu.online, cpu.most) == tuple(
        wanted[field] for field in ("model", "sockets", "cores", "vcpus", "max")
    )
    host_bits = f"phys-bits={HOST['defaults']['physical_address_bits']}"
    flags = {flag.replace("host-phys-bits=true", host_bits) for flag in wanted["flags"]}
    assert cpu_flags(machine) == {flag for flag in flags if not flag.startswith(OTHER_CPU_OPTIONS)}


@pytest.mark.parametrize("name", [case["name"] for case in DETAILED["cases"] if case["name"] in STARTING])
def test_a_config_asks_for_the_same_devices(name):
    """Only the first set of cases records these."""
    machine, wanted = machine_of(name), CASES[name]["expect"]
    board, clock = machine.board, wanted.get("clock", {})
    assert machine.firmware.uefi == (wanted["firmware"]["type"] == "uefi")
    assert (machine.agent, machine.balloon) == ("agent" in wanted, "balloon" in wanted)
    assert machine.vga.rstrip("234") == DISPLAYS[wanted["vga"]["device"]]
    assert [bool(disk.iothread) for disk in machine.disks if not disk.is_cdrom] == [
        each.get("iothread", False) for each in wanted["disks"]
    ]
    assert [(each.model, slot(each.slot, machine)) for each in machine.controllers] == [
        (each["model"], each["slot"]) for each in wanted.get("controllers", [])
    ]
    assert [(net.rom, net.queues or 1) for net in machine.networks] == [
        (net.get("romfile", ""), net["queues"]) for net in wanted["networks"]
    ]
    assert [(node.cpus, node.memory_mib) for node in machine.cpu.numa] == numa_nodes(wanted["memory"])
    rng = board.rng and {"source": board.rng.source, "max_bytes": board.rng.max_bytes, "period": board.rng.period_ms}
    assert rng == wanted.get("rng")
    assert board.clock.catch_up == ("driftfix" in clock)
    assert clock_base(board.clock) == clock.get("base")
    if machine.q35:
        assert board.iommu == wanted.get("iommu", {}).get("device", "").partition("-")[0]


@pytest.mark.parametrize("name", [name for name in CASES if name not in STARTING and name not in REFUSED_ELSEWHERE])
def test_a_config_that_proxmox_ve_refuses_is_refused_or_reported(name):
    config = parse(CASES[name]["config"].encode())
    if name in WARNED:
        warnings = (*machine_of(name).warnings, *schema.warnings(config.kind, config.main))
        assert any(WARNED[name] in warning for warning in warnings)
    else:
        with pytest.raises(InvalidInput):
            domain_xml(machine_of(name), Path("/run"))


DISK_FIELDS = ("format", "cache", "readonly", "discard", "detect_zeroes")


def disk_fields(disk):
    return (disk.key, disk.source.path, disk.source.format, *(getattr(disk, field) for field in DISK_FIELDS[1:]))


def slot(place, machine):
    return f"pci.{place.bus - (6 if machine.q35 else 0)}/{place.slot:#x}"


def cpu_flags(machine):
    """As on Proxmox VE's QEMU command line."""
    cpu = machine.cpu
    flags = {f"{'+' if is_on else '-'}{name}" for name, is_on in cpu.features.items()}
    flags -= {"-mpx"}  # only libvirt's definition of the model has it
    flags |= {f"{'+' if is_on else '-'}{name.replace('-', '_')}" for name, is_on in cpu.paravirtual.items()}
    flags |= {f"hv_{name}" if is_on else f"-hv-{name}" for name, is_on in cpu.hyperv.items()}
    flags |= {"hv_time"} if machine.board.clock.hyperv else set()
    flags |= {f"hv_vendor_id={cpu.hyperv_vendor}"} if cpu.hyperv_vendor else set()
    flags |= {f"phys-bits={cpu.address_bits}"} if cpu.address_bits else set()
    return {"hv_spinlocks=0x1fff" if flag == "hv_spinlocks" else flag for flag in flags}


def numa_nodes(memory):
    """Without memory hotplug, the nodes hold the memory of the DIMMs too."""
    return [
        (
            node["cpus"] if "-" in node["cpus"] else f"{node['cpus']}-{node['cpus']}",
            node["mib"] + sum(dimm["mib"] for dimm in memory.get("dimms", []) if dimm["node"] == node["node"]),
        )
        for node in memory.get("numa", [])
    ]


def clock_base(clock):
    if clock.start_s is not None:
        return datetime.fromtimestamp(clock.start_s, UTC).strftime("%Y-%m-%dT%H:%M:%S")
    return "localtime" if clock.local else None
