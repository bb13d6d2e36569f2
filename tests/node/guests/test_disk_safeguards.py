"""Disk operations that would harm another guest, a running container or a guest's replication."""

import pytest

from cluster.control import guest_requests as guests
from cluster.control.container_requests import CreateContainer
from cluster.errors import Conflict
from cluster.node.guests.tasks import Account
from cluster.replica.operations import Write
from tests.node.guests.tenants import TEMPLATE, tenants

POOLS = b"\nzfspool: tank\n\tpool tank\n\tdisable\n\nlvmthin: thin\n\tvgname vg\n\tthinpool data\n\tdisable\n"


@pytest.fixture
async def office(tmp_path):
    async with tenants(tmp_path) as office:
        yield office


async def configure(office, guest_id, text, kind="qemu-server"):
    await office.put(f"nodes/{office.daemon.options.name}/{kind}/{guest_id}.conf", text)


async def replicate(office, text):
    await configure(office, 100, text)
    await office.node.change(
        Write("storage.cfg", office.read("storage.cfg") + POOLS),
        Write("replication.cfg", b"local: 100-0\n\ttarget beta\n\tdisable\n"),
    )


@pytest.mark.parametrize("started", [100, 101])
async def test_a_volume_is_not_reassigned_if_a_container_starts_first(office, started):
    await office.done(CreateContainer(TEMPLATE, {"rootfs": "0.01", "mp0": "mine:0.01,mp=/srv"}, 100, "mine"))
    await office.done(CreateContainer(TEMPLATE, {"rootfs": "0.01"}, 101, "mine"))
    before, services = office.volumes(), office.daemon.guests
    async with services.operations.turn(Account(""), 100):
        upid = (await office.ask(guests.MoveDisk(100, "mp0", other=101)))["upid"]
        await services.containers.power.power_on(Account(""), started)
    assert "running container" in (await office.daemon.tasks.wait(upid, 100)).status
    assert office.volumes() == before and "mp0" in office.values(100)
    assert "lock" not in office.values(100) | office.values(101)


async def test_a_container_cannot_resize_a_volume_that_its_owner_uses(office):
    await office.done(CreateContainer(TEMPLATE, {"rootfs": "0.01"}, 100, "mine"))
    await configure(office, 101, f"rootfs: {office.values(100)['rootfs']}\n", "lxc")
    with pytest.raises(Conflict, match="belongs to"):
        await office.done(guests.ResizeDisk(101, "rootfs", "+4M"))
    await office.done(guests.ResizeDisk(100, "rootfs", "+4M"))
    await configure(office, 100, "hostname: other\n", "lxc")  # as after a join that renumbered the container
    await office.done(guests.ResizeDisk(101, "rootfs", "+4M"))


async def test_a_disk_that_would_stop_replication_is_refused(office):
    await office.machine(101)
    await configure(office, 102, "scsi0: thin:vm-102-disk-0\n")
    await replicate(office, "scsi0: tank:vm-100-disk-0\n")
    for request in (
        guests.MoveDisk(101, "scsi0", other=100, other_disk="scsi1"),
        guests.MoveDisk(102, "scsi0", other=100, other_disk="scsi1"),
        guests.ChangeGuest(100, {"scsi1": "local:0.004"}),
    ):
        with pytest.raises(Conflict, match="replicate=0"):
            await office.ask(request)
    await office.ask(guests.ChangeGuest(100, {"scsi1": "local:0.004,replicate=0"}))
    await office.done(guests.MoveDisk(101, "scsi0", other=100, other_disk="unused0"))


async def test_a_snapshot_of_a_paused_vm_warns_that_it_has_no_ram(office):
    await office.machine(start=True)
    await office.daemon.guests.hypervisor.pause(100)
    assert await office.outcome(guests.TakeSnapshot(100, "one", memory=True)) == "WARNINGS: 1"
    assert "Resume" in office.log()
