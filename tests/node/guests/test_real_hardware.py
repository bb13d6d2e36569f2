"""Settings reach a real QEMU, which is queried for the result."""

from __future__ import annotations

import asyncio
import base64
import lzma
import os
import re
from pathlib import Path

import pytest

from cluster.errors import TaskFailed
from cluster.guests.config import parse
from cluster.guests.source import Source
from cluster.node.guests.runtime.ballooning import Ballooning
from cluster.node.guests.runtime.tagged_nics import restore_paused
from cluster.node.guests.status.details import VmDetails
from cluster.replica.operations import Mkdir, Write
from cluster.storage import fstab
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes
from lab.cloud_image import BOOT_MIB, cloud_image
from tests.node.guests.real_host import Host
from tests.node.guests.real_host import daemon as daemon
from tests.node.guests.real_host import host as host
from tests.places import on_the_machines_network

pytestmark = [pytest.mark.slow, pytest.mark.corosync, pytest.mark.timeout(300)]

NIC = "virtio=BC:24:11:00:00:01"


async def test_a_vm_with_a_balloon_starts_with_all_of_its_memory(host):
    await host.start("memory: 256\nballoon: 64\n")
    await host.hmp("o /w 0xcf8 0x80001810")  # 00:03.0, BAR 0
    await host.hmp("o /w 0xcfc 0xe000")
    await host.hmp("o /w 0xcf8 0x80001804")  # enable I/O
    await host.hmp("o /w 0xcfc 1")
    pages_to_give_up = int((await host.hmp(f"i /w {0xE000 + 20}")).split("=")[1], 16)
    assert pages_to_give_up == 0


async def test_disk_options_reach_the_devices(host):
    warnings = await host.start(
        f"scsihw: virtio-scsi-single\n"
        f"scsi0: {host.disk('a')},queues=3,wwn=0x5000c500a1b2c3d4,vendor=ACME,product=Disk 1,"
        f"serial=one%2Btwo,werror=stop,bps_rd=4096000,iops_wr=50,iops_wr_max=100,iops_wr_max_length=5\n"
        f"virtio0: {host.disk('c')},rerror=stop\n"
        f"sata0: {host.disk('d')},wwn=0x5000c500a1b2c3d5\n"
        f"ide0: {host.disk('e')},wwn=0x5000c500a1b2c3d6,model=Old%20Disk\n"
    )
    assert warnings == ""
    scsi = [await host.get("ua-scsi0", name) for name in ("wwn", "vendor", "product", "serial", "werror", "rerror")]
    assert scsi == [0x5000C500A1B2C3D4, "ACME", "Disk 1", "one+two", "stop", "report"]
    assert await host.get("ua-virtio0", "rerror") == "stop"
    assert await host.get("ua-sata0", "wwn") == 0x5000C500A1B2C3D5
    assert (await host.get("ua-ide0", "wwn"), await host.get("ua-ide0", "model")) == (0x5000C500A1B2C3D6, "Old Disk")
    limits = next(each["inserted"] for each in await host.qmp("query-block") if each["qdev"] == "ua-scsi0")
    assert (limits["bps_rd"], limits["iops_wr_max"], limits["iops_wr_max_length"]) == (4096000, 100, 5)
    assert await host.get("scsi0", "num_queues") == 3


async def test_libvirt_relabels_no_disk_on_nfs(host, monkeypatch):
    """This libvirtd runs QEMU as root, so only a file's group shows whether it was relabelled."""
    first, plugged, moved, local = disks = [host.disk(name) for name in ("first", "plugged", "moved", "local")]
    for disk in disks:
        os.chown(disk, 0, 100)
    nfs = {first.stat().st_dev}
    monkeypatch.setattr(fstab, "nfs_devices", lambda: nfs)
    await host.start(f"scsihw: virtio-scsi-pci\nscsi0: {first}\nscsi1: {host.disk('nfs-old')}\n")
    await host.set(scsi2=str(plugged))
    await host.hypervisor.mirror(100, "sdb", Source(str(moved)))
    await host.hypervisor.end_mirror(100, "sdb", switch=True)
    nfs.clear()
    await host.hypervisor.mirror(100, "sda", Source(str(local)))  # which libvirt must label
    await host.hypervisor.end_mirror(100, "sda", switch=False)
    await host.hypervisor.save(100, str(host.folder / "nfs-memory"))
    await host.hypervisor.restore(100, str(host.folder / "nfs-memory"))
    await host.hypervisor.stop(100)
    assert [disk.stat().st_gid for disk in disks] == [100, 100, 100, 0]


async def test_platform_options_reach_qemu_and_survive_saving_the_memory(host):
    serial = base64.b64encode(b"ds=nocloud;s=a,b <&>").decode()
    core = max(os.sched_getaffinity(0))
    warnings = await host.start(
        f"memory: 96\nsmp: 2\ncores: 2\naffinity: {core}\nstartdate: 2006-06-17T16:01:21\nallow-ksm: 0\n"
        f"numa: 1\nnuma0: cpus=0;2-3,memory=64,hostnodes=0,policy=preferred\nnuma1: cpus=1,memory=32\n"
        f"smbios1: uuid=7b10d7af-b932-4c66-b2c3-3996152ec465,base64=1,serial={serial},family=UXVpcmU=\n"
        f"rng0: /dev/random,max_bytes=512,period=2000\nkeyboard: de\ntdf: 1\n"
        f"machine: q35,viommu=intel,aw-bits=48,enable-s3=0,enable-s4=1\n"
        f"ide0: {host.disk('a')},wwn=0x5000c500a1b2c3d5\n"
    )
    assert warnings == ""
    await host.hypervisor.save(100, str(host.folder / "memory"))
    await host.hypervisor.restore(100, str(host.folder / "memory"))
    assert await host.get("ua-ide0", "wwn") == 0x5000C500A1B2C3D5
    date = await host.get("/machine", "rtc-time")
    assert (date["tm_year"], date["tm_mon"], date["tm_mday"]) == (106, 5, 17)
    cpus = await host.qmp("query-cpus-fast")
    assert [each["props"]["node-id"] for each in cpus] == [0, 1, 0, 0]
    process = await host.process_id()
    assert all(os.sched_getaffinity(thread) == {core} for thread in (process, *(each["thread-id"] for each in cpus)))
    memory = sorted((each["size"] >> 20, each["policy"], each["merge"]) for each in await host.qmp("query-memdev"))
    assert memory == [(32, "default", False), (64, "preferred", False)]
    assert await host.get("objrng0", "filename") == "/dev/random"
    assert (await host.get("rng0", "max-bytes"), await host.get("rng0", "period")) == (512, 2000)
    tree = await host.hmp("info qtree")
    assert "intel-iommu" in tree and "aw-bits = 48" in tree
    assert re.search(r"lost_tick_policy = .slew", tree)
    chipset = await host.get("/machine", "acpi-device")
    assert [await host.get(chipset, f"disable_{state}") for state in ("s3", "s4")] == [1, 0]
    assert b"\0-k\0de\0" in Path(f"/proc/{process}/cmdline").read_bytes()
    tables = await firmware_file(host, "etc/smbios/smbios-tables")
    assert b"\0ds=nocloud;s=a,b <&>\0" in tables and b"\0Quire\0" in tables


async def firmware_file(host: Host, name: str) -> bytes:
    """Read a file from QEMU's fw_cfg device through its I/O ports, as the firmware does."""

    async def read(size: int) -> bytes:
        return bytes([int((await host.hmp("i /b 0x511")).split("=")[1], 16) for _ in range(size)])

    await host.hmp("o /h 0x510 0x19")
    for _ in range(int.from_bytes(await read(4))):
        entry = await read(64)
        if entry[8:].rstrip(b"\0") == name.encode():
            await host.hmp(f"o /h 0x510 {int.from_bytes(entry[4:6])}")
            return await read(min(int.from_bytes(entry[:4]), 200))
    raise AssertionError(f"QEMU has no {name}")


async def test_a_machine_version_newer_than_qemu_falls_back_with_a_warning(host):
    warnings = await host.start(f"machine: pc-q35-42.0+pve1.pxe,viommu=virtio\nnet0: {NIC}\n")
    assert "virtio-iommu" in await host.hmp("info qtree")
    used = (await host.get("/machine", "type")).removesuffix("-machine")
    assert used == next(each["name"] for each in await host.qmp("query-machines") if each.get("alias") == "q35")
    assert "pc-q35-42.0" in warnings and used in warnings
    assert await host.get("ua-net0", "romfile") == "pxe-virtio.rom"


async def test_windows_keeps_the_machine_version_of_its_first_start(host):
    await host.start("ostype: win11\nmachine: q35,enable-s4=0\nmeta: ctime=1700000000\n")
    used = (await host.get("/machine", "type")).removesuffix("-machine")
    assert used == next(each["name"] for each in await host.qmp("query-machines") if each.get("alias") == "q35")
    assert host.office.files.here(100).config.main["machine"] == f"{used},enable-s4=0"


async def test_a_custom_cpu_model_is_read_from_the_cluster_s_file(host):
    models = b"cpu-model: fast\n\treported-model Nehalem\n\tflags +aes;+pclmulqdq;-popcnt\n\tphys-bits 40\n"
    operations = [Mkdir("virtual-guest", parents=True), Write("virtual-guest/cpu-models.conf", models)]
    await host.office.store.propose(operations, "root@pam")
    await host.start("cpu: custom-fast,flags=-aes\n")
    found = [await host.cpu(name) for name in ("type", "aes", "pclmulqdq", "popcnt", "phys-bits")]
    assert found == ["Nehalem-x86_64-cpu", False, True, False, 40]


async def test_link_and_bridge_change_without_unplugging_the_nic(host):
    """A frozen guest never releases a device, so an attempt to unplug it would leave the change pending."""
    await host.start(f"net0: {NIC},bridge=vmbr0\nhotplug: disk\nscsi0: {host.disk('a')}\nboot: order=scsi0;net0\n")
    assert await host.set("scsi0") == []  # the NIC is now first in the config, and still second in QEMU
    assert await host.has_link()
    assert await host.set(net0=f"{NIC},bridge=vmbr0,link_down=1") == []
    assert not await host.has_link()
    assert await host.set(net0=f"{NIC},bridge=vmbr1") == []
    assert await host.has_link()
    assert "master vmbr1" in host.run("ip", "link", "show", "tap100i0")
    assert await host.set(net0=f"{NIC},bridge=missing") == ["net0"]
    assert "master vmbr1" in host.run("ip", "link", "show", "tap100i0")


async def test_a_virtio_nic_gets_the_mtu_of_its_bridge_and_keeps_it_while_it_runs(host, monkeypatch):
    mtus = {"vmbr0": 1450, "vmbr1": 1500}
    monkeypatch.setattr(
        "cluster.node.guests.runtime.host.bridge_mtu", mtus.get
    )  # the bridges are in libvirtd's namespace
    await host.start(f"net0: {NIC},bridge=vmbr0\nhotplug: 0\n")
    assert await host.get("ua-net0", "host_mtu") == 1450

    mtus["vmbr0"] = 9000
    assert await host.set(net0=f"{NIC},bridge=vmbr0,link_down=1") == []
    assert await host.set(net0=f"{NIC},bridge=vmbr1") == ["net0"]
    assert await host.get("ua-net0", "host_mtu") == 1450 and not await host.has_link()


async def test_a_tagged_nic_joins_its_vlan_bridge_and_changes_its_tag_without_unplugging(host):
    await host.start(f"net0: {NIC},bridge=vmbr0,tag=20\nhotplug: 0\n")
    assert "master vmbr0v20 " in host.run("ip", "link", "show", "tap100i0")
    for tag, bridge in ((30, "vmbr0v30"), (0, "vmbr0"), (20, "vmbr0v20")):
        assert await host.set(net0=f"{NIC},bridge=vmbr0,tag={tag}") == []
        assert f"master {bridge} " in host.run("ip", "link", "show", "tap100i0")
        assert await host.has_link()


async def test_a_vm_that_was_saved_on_the_untagged_bridge_is_restored_into_its_vlan_or_not_at_all(host):
    await host.start(f"memory: 32\nnet0: {NIC},bridge=vmbr0\n")
    await host.hypervisor.save(100, path := str(host.folder / "untagged"))
    with pytest.raises(TaskFailed, match="vmbr0v40"):
        await restore_paused(host.hypervisor, 100, parse(f"net0: {NIC},bridge=vmbr0,tag=40".encode()), path)
    assert await host.hypervisor.running() == {}
    await restore_paused(host.hypervisor, 100, parse(f"net0: {NIC},bridge=vmbr0,tag=20".encode()), path)
    assert "master vmbr0v20 " in host.run("ip", "link", "show", "tap100i0")


async def test_disks_get_io_threads_at_the_start_and_when_hotplugged(host, monkeypatch):
    monkeypatch.setattr("cluster.guests.disks.IOTHREADS_FROM", (7, 2))  # safe here: nothing is exported over NBD
    await host.start(
        f"scsihw: virtio-scsi-single\nscsi0: {host.disk('a')},iothread=1\nscsi1: {host.disk('b')}\n"
        f"virtio0: {host.disk('c')},iothread=1\n"
    )
    assert await host.set(virtio1=f"{host.disk('d')},iothread=1", scsi2=f"{host.disk('e')},iothread=1") == []
    used = [await host.get(device, "iothread") for device in ("scsi0", "scsi2", "ua-virtio0", "ua-virtio1")]
    assert sorted(used) == sorted(f"/objects/{thread['id']}" for thread in await host.qmp("query-iothreads"))
    assert await host.get("scsi1", "iothread") == ""


async def test_a_vm_that_requests_an_io_thread_survives_a_backup(host):
    disk = host.disk("a")
    warnings = await host.start(f"scsihw: virtio-scsi-single\nscsi0: {disk},iothread=1\n")
    assert bool(await host.qmp("query-iothreads")) != ("iothread is ignored" in warnings)
    for mark in "abcde":  # the crash depends on which thread notices the disconnect
        exports = await host.hypervisor.backups.begin(100, {"scsi0": str(disk)}, str(host.folder), mark, [])
        export = f"nbd+unix:///scsi0?socket={exports['scsi0'].socket}"
        host.run("qemu-img", "convert", "-f", "raw", export, str(host.folder / "copy"))
        await host.hypervisor.backups.end(100)
    assert (await host.qmp("query-status"))["status"] == "prelaunch"


@pytest.mark.timeout(1500)  # it may have to build the image first
@pytest.mark.exhaustive
async def test_linux_gives_up_memory_under_host_pressure_and_gets_it_back(host):
    packed, disk = host.folder / "debian.qcow2", host.folder / "debian.raw"
    packed.write_bytes(lzma.decompress(cloud_image(on_the_machines_network()).read_bytes()))
    host.run("qemu-img", "dd", "-O", "raw", "bs=1M", f"count={BOOT_MIB}", f"if={packed}", f"of={disk}")
    await host.start(f"memory: 512\nballoon: 448\nscsihw: virtio-scsi-pci\nscsi0: {disk}\nboot: order=scsi0\n")
    await host.hypervisor.resume(100)

    async def balloon_until(size_mib, available_gib):
        ballooning = Ballooning(host.office.files, host.hypervisor, lambda: (10 << 30, available_gib << 30))
        async with asyncio.timeout(200):
            while (await host.qmp("query-balloon"))["actual"] != size_mib << 20:
                await ballooning.adjust()
                await asyncio.sleep(0.5)

    await balloon_until(448, available_gib=1)
    assert await host.set(balloon="384") == []
    await balloon_until(384, available_gib=1)
    await balloon_until(512, available_gib=5)


async def test_a_vm_with_a_generic_cpu_model_and_windows_settings_starts_under_emulation(host):
    assert await host.start("cpu: x86-64-v4,flags=+aes\nostype: win10\n") == ""
    assert await host.get("/machine", "type") == "pc-i440fx-5.1-machine"
    assert [await host.cpu(name) for name in ("aes", "sse4.2", "svm")] == [True, True, False]


async def test_a_qcow2_cloud_init_drive_is_written_at_the_start_and_while_the_vm_runs(host):
    (storage,) = (each for each in storages(f"dir: fast\n\tpath {host.folder}\n".encode()) if each.name == "fast")
    volumes = host.office.volumes.storages["fast"] = DirectoryVolumes(storage)
    volumes.allocate(100, 4 << 20, "qcow2", "vm-100-cloudinit.qcow2")
    await host.start("name: first\nide2: fast:100/vm-100-cloudinit.qcow2,media=cdrom\n")
    image, copy = (await host.qmp("query-block"))[0]["inserted"], host.folder / "drive.iso"

    def content():
        host.run("qemu-img", "convert", "--force-share", "-f", image["drv"], image["file"], str(copy))
        return copy.read_bytes()

    assert b"CD001\x01" in content() and b"first" in content()
    await host.set(name="second")
    await host.office.power.cloud_init.renew(100, "root@pam")
    assert b"second" in content()


async def test_resuming_a_running_vm_and_pausing_a_paused_one_succeed(host):
    await host.start("memory: 32\n")
    for action in (host.office.power.resume,) * 2 + (host.office.power.pause,) * 2:
        action(100, "root@pam")
        assert await host.office.tasks.outcome() == "OK"


async def test_status_details_are_those_of_the_running_qemu(host):
    await host.start(f"memory: 32\nmachine: pc-i440fx-5.1\nscsi0: {host.disk('a')}\nvirtio1: {host.disk('b')}\n")
    found = (await VmDetails(host.office.hypervisor).read({100: 0}))[100]
    assert (found["running-machine"], found["balloon"]) == ("pc-i440fx-5.1", 32 << 20)
    assert (await host.hmp("info version")).startswith(found["running-qemu"])
    assert {key for key, counters in found["blockstat"].items() if "rd_bytes" in counters} == {"scsi0", "virtio1"}
