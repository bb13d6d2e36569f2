"""A detached volume of another owner does not become an unused disk."""

import pytest

from cluster.node.guests.tasks import Account
from tests.api.on_node.conftest import NODE

VM = f"{NODE}/qemu/100"


async def allocate(site, vmid, name):
    return await site.api("POST", f"{NODE}/storage/local/content", vmid=vmid, filename=name, size="4M")


def unused(site):
    return [value for key, value in site.values(100).items() if key.startswith("unused")]


@pytest.mark.parametrize(("start", "hotplug"), [("0", "disk"), ("1", "disk"), ("1", "0")])
async def test_a_detached_volume_can_be_deleted(site, start, hotplug):
    volume = await allocate(site, "9999", "vm-9999-pvc-1.raw")
    await site.api("POST", f"{NODE}/qemu", vmid="100", scsi0="local:0.004", scsi1=volume, start=start, hotplug=hotplug)
    await site.api("PUT", f"{VM}/unlink", idlist="scsi0,scsi1")
    if hotplug == "0":
        await site.api("POST", f"{VM}/status/reboot")
    assert [each.partition("/")[0] for each in unused(site)] == ["local:100"]
    await site.api("DELETE", f"{NODE}/storage/local/content/{volume}")


async def test_a_container_releases_it_too(site):
    volume = await allocate(site, "9999", "vm-9999-disk-0.raw")
    await site.node.write("nodes/alpha/lxc/100.conf", f"mp0: {volume},mp=/a\n")
    await site.api("PUT", f"{NODE}/lxc/100/config", delete="mp0")
    assert unused(site) == []


async def test_the_disk_of_a_renumbered_guest_does_not_pass_to_the_guest_with_its_former_id(site):
    borrowed, own = [await allocate(site, "700", f"vm-700-disk-{number}.raw") for number in range(2)]
    await site.node.write("nodes/alpha/qemu-server/700.conf", f"scsi0: {borrowed}\n")
    await site.node.write("nodes/alpha/qemu-server/100.conf", f"scsi0: {own}\nscsi1: {borrowed}\n")
    await site.api("PUT", f"{VM}/unlink", idlist="scsi0,scsi1")
    assert unused(site) == [own]


async def test_the_source_of_a_disk_move_can_be_deleted(site):
    volume = await allocate(site, "9999", "vm-9999-pvc-1.raw")
    await site.api("POST", f"{NODE}/qemu", vmid="100", scsi0=volume)
    await site.api("POST", f"{VM}/move_disk", disk="scsi0", storage="local", format="qcow2")
    assert site.values(100)["scsi0"].startswith("local:100/") and unused(site) == []
    await site.api("DELETE", f"{NODE}/storage/local/content/{volume}")


async def test_a_container_releases_the_source_of_a_move_without_deleting_it(site):
    volume = await allocate(site, "9999", "vm-9999-disk-0.raw")
    await site.node.write("nodes/alpha/lxc/100.conf", f"mp0: {volume},mp=/a\n")
    await site.api("POST", f"{NODE}/lxc/100/move_volume", volume="mp0", storage="local")
    assert site.values(100)["mp0"].startswith("local:100/") and unused(site) == []
    assert (await site.api("GET", f"{NODE}/storage/local/content/{volume}"))["size"]


async def test_a_renumbered_vm_has_snapshots_while_no_other_guest_uses_its_disks(site):
    disk, efi = [await allocate(site, "700", name) for name in ("vm-700-disk-0.qcow2", "vm-700-disk-1.raw")]
    await site.node.write("nodes/alpha/qemu-server/100.conf", f"scsi0: {disk}\nefidisk0: {efi}\n")
    await site.api("POST", f"{VM}/snapshot", snapname="one")
    await site.node.write("nodes/alpha/qemu-server/700.conf", f"unused0: {disk}\n")
    assert "belongs to guest 700" in await site.failure("POST", f"{VM}/snapshot/one/rollback")
    await site.node.write("nodes/alpha/qemu-server/700.conf", "name: other\n")
    await site.api("POST", f"{VM}/snapshot/one/rollback")
    await site.api("DELETE", f"{VM}/snapshot/one")
    await site.api("POST", f"{VM}/snapshot", snapname="one")  # refused if the image still had it
    assert unused(site) == []


async def test_a_persistent_volume_is_not_snapshotted(site):
    await site.api("POST", f"{NODE}/qemu", vmid="100", scsi0=await allocate(site, "9999", "vm-9999-pvc-1.qcow2"))
    assert "belongs to guest 9999" in await site.failure("POST", f"{VM}/snapshot", snapname="one")


async def renumbered_with_snapshot(site):
    disk = await allocate(site, "700", "vm-700-disk-0.qcow2")
    await site.node.write("nodes/alpha/qemu-server/100.conf", f"scsi0: {disk}\n")
    await site.node.write("nodes/alpha/qemu-server/700.conf", "name: other\n")
    await site.api("POST", f"{VM}/snapshot", snapname="one")
    return disk


async def test_the_disk_of_a_renumbered_vm_cannot_be_attached_during_its_rollback(site):
    disk, guests = await renumbered_with_snapshot(site), site.daemon.guests
    with guests.operations.tasks.expect(100):  # holds off the recovery
        await guests.operations.lock(Account(""), 100, "rollback", snapshot="one")
        assert "guest 100" in await site.failure("POST", f"{NODE}/qemu/700/config", scsi0=disk)
        assert "guest 100" in await site.failure("POST", f"{NODE}/qemu", vmid="101", scsi0=disk)
        await guests.snapshots.go_back(Account(""), 100, "one")
    await site.api("POST", f"{NODE}/qemu/700/config", scsi0=disk)


async def test_a_snapshot_that_stays_in_a_shared_disk_is_reported(site):
    await site.api("POST", f"{NODE}/qemu/700/config", scsi0=await renumbered_with_snapshot(site))
    assert await site.failure("DELETE", f"{VM}/snapshot/one") == "WARNINGS: 1"
    volume = "rootfs: tank:subvol-701-disk-0\n"
    await site.node.write("nodes/alpha/lxc/701.conf", volume)
    await site.node.write("nodes/alpha/lxc/101.conf", f"{volume}\n[one]\n{volume}")
    assert await site.failure("DELETE", f"{NODE}/lxc/101/snapshot/one") == "WARNINGS: 1"
