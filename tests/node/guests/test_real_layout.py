"""Both hardware layouts on real QEMU. The legacy one is compared with what release 0.2.0 itself starts."""

import asyncio
import base64
import contextlib
import lzma
import subprocess
import sys

import pytest

from cluster.errors import QuireError
from lab.cloud_image import cloud_image
from tests.hypervisor.pci import pci_devices
from tests.node.guests.real_host import daemon, host
from tests.places import on_the_machines_network
from tests.releases.before import release_before

__all__ = ["daemon", "host"]
pytestmark = [pytest.mark.slow, pytest.mark.corosync, pytest.mark.timeout(1500)]

CONFIG = (
    "agent: 1\nboot: order=scsi0\nostype: l26\nscsihw: virtio-scsi-single\n"
    "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n"
)
OLD, PROXMOX = "meta: ctime=1\n", "meta: creation-qemu=9.0.2,ctime=1\n"
OLD_XML = """
import pathlib, sys
from cluster.guests import config, domain, machine
node = machine.Node(machine.Source, has_kvm=False)
print(domain.domain_xml(machine.describe(config.parse(sys.argv[1].encode()), 100, node), pathlib.Path(sys.argv[2])))
"""
NAMES = "udevadm settle; udevadm test-builtin net_id /sys/class/net/eth0 | grep ID_NET_NAME; ls /dev/disk/by-id"


async def start_as_before(host, config):
    with release_before("0.2.0") as folder:
        command = [sys.executable, "-c", OLD_XML, config, str(host.folder)]
        await host.hypervisor.start(
            100, await asyncio.to_thread(subprocess.check_output, command, cwd=folder, text=True)
        )


async def start(host, config):
    await host.hypervisor.stop(100)
    await host.start(config)
    await host.hypervisor.resume(100)


async def hardware(host):
    addresses = {alias: address for alias, (_, address) in (await pci_devices(host.hypervisor, 100)).items()}
    return addresses, await host.get("ua-scsi0", "device_id")


async def names_in_guest(host):
    arguments, process = {"path": "sh", "arg": ["-c", NAMES], "capture-output": True}, None
    async with asyncio.timeout(600):
        while True:
            with contextlib.suppress(QuireError):  # until the agent runs
                process = process or await host.hypervisor.ask_agent(100, "guest-exec", arguments)
                if (status := await host.hypervisor.ask_agent(100, "guest-exec-status", process))["exited"]:
                    return base64.b64decode(status["out-data"]).decode().split()
            await asyncio.sleep(1)


@pytest.mark.parametrize("machine", ["pc", "q35"])
async def test_a_vm_of_release_0_2_0_keeps_its_hardware(host, machine):
    config = f"{OLD}{CONFIG}machine: {machine}\nrng0: /dev/urandom\nscsi0: {host.disk('a')}\nsata0: {host.disk('b')}\n"
    await start_as_before(host, config)
    before = await hardware(host)
    await start(host, config)
    assert await hardware(host) == before
    assert host.office.files.settings(100)["meta"] == "ctime=1,layout=1"


@pytest.mark.parametrize(("meta", "nic"), [(OLD, "08:12.0"), (PROXMOX, "06:12.0")])
async def test_a_usb_controller_and_a_watchdog_do_not_move_the_nic(host, meta, nic):
    await start(host, f"{meta}{CONFIG}machine: q35\nscsi0: {host.disk('a')}\nusb0: ffff:ffff\nwatchdog: i6300esb\n")
    addresses, _ = await hardware(host)
    assert addresses["ua-net0"] == nic and {"usb1", "watchdog0"} <= addresses.keys()


async def test_scsi_disks_have_the_ids_of_proxmox_ve_also_when_hotplugged(host):
    await start(host, f"{PROXMOX}{CONFIG}scsi0: {host.disk('a')}\n")
    assert await host.set(scsi1=str(host.disk("b"))) == []
    assert [await host.get(f"ua-scsi{n}", "device_id") for n in (0, 1)] == ["drive-scsi0", "drive-scsi1"]


async def test_an_expired_watchdog_takes_its_action(host):
    await start(host, "watchdog: ib700,action=pause\n")
    await host.hmp("o /b 0x443 15")  # a timeout of zero
    async with asyncio.timeout(60):
        while (await host.qmp("query-status"))["status"] != "watchdog":  # noqa: ASYNC110
            await asyncio.sleep(0.05)


@pytest.mark.exhaustive
async def test_linux_keeps_its_nic_name_and_disk_links_across_the_upgrade(host):
    packed, disk = host.folder / "linux.qcow2", host.folder / "linux.raw"
    packed.write_bytes(lzma.decompress(cloud_image(on_the_machines_network()).read_bytes()))
    host.run("qemu-img", "convert", str(packed), str(disk))
    await start_as_before(host, config := f"{OLD}{CONFIG}machine: q35\nscsi0: {disk}\n")
    before = await names_in_guest(host)
    assert {"ID_NET_NAME_PATH=enp8s18", "scsi-0QEMU_QEMU_HARDDISK_drive-ua-scsi0"} <= set(before)
    await start(host, config)
    assert await names_in_guest(host) == before
