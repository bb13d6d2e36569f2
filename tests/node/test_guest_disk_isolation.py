"""The service that keeps the rules for guest disks up to date."""

import asyncio

from cluster.devices.sysfs import Sysfs
from cluster.node.devices.resolver import Resolver
from cluster.node.host import initramfs
from cluster.node.host_disks.isolation import GuestDiskIsolation, of_this_host
from tests.host_disks.block_devices import Host
from tests.node.stored import guest_files
from tests.waiting import until

CONFIGS = {
    "alpha/qemu-server/100": "scsi0: /dev/sda\n\n[old]\nscsi0: /dev/sdb\n",
    "alpha/lxc/101": "mp0: /dev/sdc,mp=/a\n",
    "beta/qemu-server/102": "scsi0: /dev/sdd,shared=1\nscsi1: /dev/disk/by-id/ata-e,shared=1\n",
}


def service_on(tmp_path, configs=CONFIGS):
    host = Host(tmp_path)
    for letter in "abcde":
        host.add(f"sd{letter}", f"disk/by-id/ata-{letter}")
    files = guest_files(configs, {"mapping/pci.cfg": "hba\n\tmap id=1000:0097,node=alpha,path=0000:04:00.0\n"})
    return host, GuestDiskIsolation(files, Resolver(files, Sysfs(tmp_path)), list, host.isolation)


async def test_a_start_hides_the_disks_of_vms_that_are_here_or_share_a_stable_path(tmp_path):
    host, service = service_on(tmp_path)
    await service.before_start(100)
    assert host.triggered() == ["sda", "sde"] and service.conditions() == []


async def test_the_disks_behind_a_vms_pci_and_usb_devices_are_hidden(tmp_path):
    config = "hostpci0: 03:00\nhostpci1: mapping=hba\nhostpci2: mapping=gone\nusb0: host=1-2\nusb1: host=0x152D:0578\n"
    host, service = service_on(tmp_path, {"alpha/qemu-server/100": config})
    buses = ("0000:03:00.1", "0000:04:00.0", "usb1/1-2", "usb1/1-3", "usb1/1-4", "0000:04:00.1")
    for letter, bus in zip("fghijk", buses, strict=True):
        host.add(f"sd{letter}", f"disk/by-id/ata-{letter}", bus=bus)
    for port, product in (("1-2", "0001"), ("1-3", "0578"), ("1-4", "0001")):
        host.write(f"sys/block/usb1/{port}/idVendor", "152d")
        host.write(f"sys/block/usb1/{port}/idProduct", product)
    await service.before_start(100)
    assert host.triggered() == ["sdf", "sdg", "sdh", "sdi"]


async def test_a_failure_is_an_alert_until_a_pass_succeeds(tmp_path):
    host, service = service_on(tmp_path)
    host.failing = "trigger"
    await service.before_start(100)
    assert [each.sentence for each in service.conditions()] == ["Guest disks could not be hidden on alpha: It is busy."]
    host.failing = None
    await service.before_start(100)
    assert service.conditions() == []


async def test_the_initramfs_gets_the_rules(tmp_path, monkeypatch):
    host, service = service_on(tmp_path)
    included = []

    async def include(files):
        included.append("".join(each.read_text() for each in files))

    monkeypatch.setattr(initramfs, "include", include)
    watching = asyncio.create_task(service.watch())
    await until(lambda: included)
    watching.cancel()
    await asyncio.gather(watching, return_exceptions=True)
    assert included == [host.rules()] and "ata-a" in host.rules()


def test_a_node_from_a_checkout_leaves_the_machines_rules_alone(tmp_path):
    assert of_this_host("alpha", tmp_path) is None
