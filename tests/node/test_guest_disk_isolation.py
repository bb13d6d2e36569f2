"""The service that keeps the rules for guest disks up to date."""

import asyncio

from cluster.node.host import initramfs
from cluster.node.host_disks.isolation import GuestDiskIsolation, of_this_host
from tests.host_disks.block_devices import Host
from tests.node.stored import guest_files
from tests.waiting import until

CONFIGS = {
    "alpha/qemu-server/100": "scsi0: /dev/sda\nunused0: /dev/sdf\n\n[PENDING]\nscsi1: /dev/sdg\n[old]\nide0: /dev/sdb",
    "alpha/lxc/101": "mp0: /dev/sdc,mp=/a\n",
    "beta/qemu-server/102": "scsi0: /dev/sdd,shared=1\nscsi1: /dev/disk/by-id/ata-e,shared=1\n",
}


def service_on(tmp_path, running=frozenset()):
    host = Host(tmp_path)
    for letter in "abcdefg":
        host.add(f"sd{letter}", f"disk/by-id/ata-{letter}")
    return host, GuestDiskIsolation(guest_files(CONFIGS), list, lambda: running, lambda: True, host.isolation)


async def test_a_start_hides_only_the_disks_that_the_vm_opens(tmp_path):
    host, service = service_on(tmp_path)
    await service.before_start(100)
    assert host.triggered() == ["sda"] and service.conditions() == []


async def test_a_shared_disk_of_a_vm_that_runs_elsewhere_is_hidden_if_its_path_is_its_identity(tmp_path):
    host, service = service_on(tmp_path, running={102})
    await service.before_start(100)
    assert host.triggered() == ["sda", "sde"]


async def test_a_disk_is_not_released_before_the_store_is_synchronized(tmp_path):
    host, service = service_on(tmp_path)
    await service.before_start(100)
    other_vm = guest_files({"alpha/qemu-server/103": "scsi0: /dev/sdb"})
    await GuestDiskIsolation(other_vm, list, set, lambda: False, host.isolation).before_start(103)
    assert "ata-a" in host.rules() and "ata-b" in host.rules()
    await GuestDiskIsolation(other_vm, list, set, lambda: True, host.isolation).before_start(103)
    assert "ata-a" not in host.rules()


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
    host.run_vm(100, "sda")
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
    assert of_this_host("alpha", tmp_path, tmp_path) is None
