"""A started VM has its devices at Proxmox VE's addresses. The cases are not part of the project."""

import xml.etree.ElementTree as ET
from dataclasses import replace

import pytest

from cluster.guests.config import parse
from cluster.guests.domain import domain_xml
from cluster.guests.machine import Node, describe
from cluster.guests.passthrough import Assigned
from cluster.guests.source import Source
from tests.hypervisor.pci import pci_devices
from tests.node.guests.real_host import daemon, host
from tests.peers.configs import CASES, STARTING

__all__ = ["daemon", "host"]
pytestmark = [pytest.mark.slow, pytest.mark.corosync, pytest.mark.timeout(300)]

I440FX = {"pci.0": (), "pci.1": ("1e.0",), "pci.2": ("1f.0",), "pci.3": ("05.0",), "pci.4": ("1e.0", "1c.0")}
Q35 = {
    "pcie.0": (),
    **{f"pci.{n}": ("1e.0", f"0{n + 1}.0") for n in range(4)},
    **{f"ich9-pcie-port-{n + 1}": (f"1c.{n}" if n < 4 else f"10.{n - 4}",) for n in range(8)},
}
KINDS = ("networks", "disks", "cdroms", "pci")
# These need the original host, and place no PCI device.
LEFT_OUT = ("bios", "efidisk", "tpmstate", "cpu", "numa", "memory", "serial", "cores", "sockets", "vcpus", "freeze")


def runnable_xml(name, host, qemu):
    """With empty disks, user networking, and an RNG in place of each host device."""
    config = parse(CASES[name]["config"].encode())
    config.main = {key: value for key, value in config.main.items() if not key.startswith(LEFT_OUT)}
    assigned = Assigned(pci={key: ["0000:01:00.0"] for key in config.main})
    machine = describe(config, 100, Node(Source, has_kvm=False, qemu=qemu, assigned=assigned))
    disks = [
        replace(each, source=Source(str(host.disk(each.key))), cache="writeback", aio="threads")
        for each in machine.disks
    ]
    networks = [replace(each, bridge="", queues=0) for each in machine.networks]
    domain = ET.fromstring(domain_xml(replace(machine, disks=disks, networks=networks), host.folder))
    for device in domain.findall("devices/hostdev"):
        device.tag, device.attrib, device[:] = (
            "rng",
            {"model": "virtio"},
            [device.find("alias"), device.find("address")],
        )
        ET.SubElement(device, "backend", model="builtin")
    for overrides in domain.findall("{*}override"):
        overrides[:] = [each for each in overrides if "hostpci" not in each.get("alias")]
    return machine, ET.tostring(domain, encoding="unicode")


@pytest.mark.parametrize("name", STARTING)
@pytest.mark.exhaustive
async def test_a_started_vm_has_the_expected_addresses(host, name):
    machine, xml = runnable_xml(name, host, (await host.hypervisor.abilities()).version)
    await host.hypervisor.start(100, xml)
    found, wanted = await pci_devices(host.hypervisor, 100), CASES[name]["expect"]
    listed = [each for kind in KINDS for each in wanted.get(kind, ())]
    slots = {f"ua-{each['interface']}": each["slot"] for each in listed if "slot" in each}
    slots |= {
        f"scsi{ours.index}": each["slot"]
        for ours, each in zip(machine.controllers, wanted.get("controllers", ()), strict=False)
    }
    slots |= {"video0": wanted["vga"]["slot"]} if wanted.get("vga") else {}
    slots |= {"balloon0": "pci.0/0x3"} if machine.balloon else {}
    for alias, slot in slots.items():
        bus, number = slot.split("/")
        assert found[alias][0] == (*(Q35 if machine.q35 else I440FX)[bus], f"{int(number, 16):02x}.0"), alias
    for disk in (each for each in listed if "at" in each):
        for property_ in disk["at"].keys() & {"scsi-id", "lun", "unit"}:
            assert await host.get(f"ua-{disk['interface']}", property_) == disk["at"][property_]
        if disk["at"]["bus"].startswith("ide"):
            assert (await host.get(f"ua-{disk['interface']}", "parent_bus")).endswith(disk["at"]["bus"])
