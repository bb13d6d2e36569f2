"""No request deletes, renames, overwrites or exposes a volume that is not the caller's to use. Real image files."""

from __future__ import annotations

import pytest

from cluster.control import guest_requests as ask
from cluster.control.storage_requests import StorageAdd, VolumeRemove
from cluster.errors import Conflict, Forbidden, InvalidInput
from cluster.replica.operations import Write
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office

ALICE = "alice@pve"
DISK = "local:100/vm-100-disk-0.qcow2"
BACKUP = "local:backup/vzdump-lxc-200-2024_01_31-21_00_00.tar"
FILES = {
    "local:iso/a.iso": "template/iso/a.iso",
    "local:snippets/hook.sh": "snippets/hook.sh",
    "local:import/a.raw": "import/a.raw",
    BACKUP: f"dump/{BACKUP.partition('/')[2]}",
}


@pytest.fixture
async def office(tmp_path):
    """VM 100 has a disk filled with ones, and the storage has a file of each other content type."""
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        made = Office(node)
        await made.machine()
        for file in FILES.values():
            (made.local / file).parent.mkdir(parents=True, exist_ok=True)
            (made.local / file).write_bytes(b"x" * 4096)
        yield made


async def borrow(office, volume=DISK, key="scsi1"):
    await office.done(ask.CreateGuest({key: volume}, 101))


def images(office):
    return sorted(each.name for each in (office.local / "images").glob("*/*"))


async def write_config(office, guest_id, text):
    await office.node.write(f"nodes/alpha/qemu-server/{guest_id}.conf", text)


# --- deleting ---------------------------------------------------------------------------------------------------------


async def test_removing_another_guests_disk_removes_only_the_reference(office):
    await borrow(office)
    await office.ask(ask.ChangeGuest(101, delete=["scsi1"]))
    await office.ask(ask.ChangeGuest(101, delete=["unused0"]))
    assert office.holds(100, 1)

    await office.ask(ask.ChangeGuest(101, {"scsi1": DISK}))
    await office.ask(ask.ChangeGuest(101, delete=["scsi1"], force=True))
    assert office.holds(100, 1)

    await office.ask(ask.ChangeGuest(101, {"scsi1": DISK}))
    await office.done(ask.MoveDisk(101, "scsi1", "local", "raw", delete=True))
    assert office.holds(100, 1)
    assert office.holds(101, 1, "scsi1")
    assert DISK not in str(office.values(101))


@pytest.mark.parametrize("name", ["volume", "path", "second storage"])
async def test_the_owner_cannot_delete_a_disk_that_another_guest_uses(office, name):
    await office.ask(StorageAdd(ROOT, "alias", "dir", {"path": str(office.local)}))
    names = {"volume": DISK, "path": str(office.image(100)), "second storage": DISK.replace("local", "alias")}
    await borrow(office, names[name])
    with pytest.raises(Conflict, match="VM 101"):
        await office.ask(ask.MoveDisk(100, "scsi0", "local", "raw", delete=True))
    await office.ask(ask.ChangeGuest(100, delete=["scsi0"], force=True))
    with pytest.raises(Conflict, match="VM 101"):
        await office.ask(ask.ChangeGuest(100, delete=["unused0"]))
    await office.done(ask.DestroyGuest(100, for_good=True))
    assert images(office) == ["vm-100-disk-0.qcow2"]


async def test_a_config_in_utf_16_protects_the_disks_that_it_names(office):
    await office.node.change(Write("nodes/alpha/qemu-server/101.conf", f"scsi0: {DISK}\n".encode("utf-16")))
    await office.done(ask.DestroyGuest(100, for_good=True))
    assert images(office) == ["vm-100-disk-0.qcow2"]


async def test_an_unused_disk_that_a_snapshot_needs_is_not_deleted(office):
    await office.done(ask.TakeSnapshot(100, "before"))
    await office.ask(ask.ChangeGuest(100, delete=["scsi0"]))
    with pytest.raises(Conflict, match="snapshot 'before'"):
        await office.ask(ask.ChangeGuest(100, delete=["unused0"]))
    assert office.values(100)["unused0"] == DISK
    await office.done(ask.RollBack(100, "before"))
    assert office.holds(100, 1)


async def test_attaching_an_unused_disk_while_deleting_its_entry_keeps_the_data(office):
    await office.ask(ask.ChangeGuest(100, delete=["scsi0"]))
    await office.ask(ask.ChangeGuest(100, {"virtio0": DISK}, delete=["unused0"]))
    assert office.holds(100, 1, "virtio0")


async def test_protection_covers_the_disks(office):
    await office.ask(ask.ChangeGuest(100, {"protection": "1", "ide2": "none,media=cdrom"}))
    with pytest.raises(Conflict, match="protection mode enabled"):
        await office.ask(ask.ChangeGuest(100, delete=["scsi0"], force=True))
    await office.ask(ask.ChangeGuest(100, delete=["ide2"]))
    assert office.holds(100, 1)


async def trashed_disk(office):
    await office.done(ask.DestroyGuest(100))
    return office.daemon.guests.deleted.one(100, ROOT).config.main["scsi0"].partition(",")[0]


async def test_a_disk_in_the_trash_survives_the_next_guest_with_that_id(office):
    disk = await trashed_disk(office)
    with pytest.raises(Conflict, match="trash"):
        await office.ask(VolumeRemove(ROOT, "local", disk.partition(":")[2]))
    with pytest.raises(InvalidInput):
        await office.ask(ask.CreateGuest({"scsi0": disk}, 100))
    await office.done(ask.CreateGuest({"scsi0": f"local:0,import-from={disk},format=qcow2"}, 100))
    assert office.holds(100, 1)
    await office.done(ask.DestroyGuest(100, for_good=True))
    await office.ask(ask.RestoreGuest(100))
    assert office.holds(100, 1)


async def test_a_linked_clones_disk_cannot_be_deleted_by_its_short_name(office):
    await office.done(ask.MakeTemplate(100))
    await office.done(ask.CloneGuest(100, 101))
    with pytest.raises(Conflict, match="VM 101"):
        await office.ask(VolumeRemove(ROOT, "local", "101/vm-101-disk-0.qcow2"))


async def test_a_template_is_not_purged_while_a_clone_in_the_trash_needs_it(office):
    await office.done(ask.MakeTemplate(100))
    await office.done(ask.CloneGuest(100, 101))
    await office.done(ask.DestroyGuest(101))
    with pytest.raises(Conflict, match="VM 101"):
        await office.ask(ask.DestroyGuest(100, for_good=True))
    assert office.values(100)["template"] == "1"


async def test_an_iso_that_an_older_release_attached_as_a_disk_is_never_deleted(office):
    await write_config(office, 101, f"unused0: local:iso/a.iso\nscsi0: {BACKUP}\nide2: local:iso/a.iso,media=cdrom\n")
    await office.ask(ask.ChangeGuest(101, delete=["unused0"]))
    for key in ("scsi0", "ide2"):
        with pytest.raises(InvalidInput):
            await office.ask(ask.MoveDisk(101, key, "local", "qcow2", delete=True))
    assert all((office.local / file).exists() for file in FILES.values())


# --- renaming ---------------------------------------------------------------------------------------------------------


async def test_a_shared_disk_is_not_renamed(office):
    await borrow(office)
    await office.done(ask.CreateGuest({}, 102))
    for guest_id, key, other in ((101, "scsi1", "VM 100"), (100, "scsi0", "VM 101")):
        with pytest.raises(Conflict, match=other):
            await office.ask(ask.MakeTemplate(guest_id))
        with pytest.raises(Conflict, match=other):
            await office.ask(ask.MoveDisk(guest_id, key, other=102))
        assert "lock" not in office.values(guest_id)
    assert office.holds(100, 1)


async def test_a_disk_that_is_attached_twice_keeps_both_references(office):
    await office.ask(ask.ChangeGuest(100, {"scsi1": DISK}))
    await office.done(ask.CreateGuest({}, 101))
    with pytest.raises(Conflict, match="scsi1"):
        await office.ask(ask.MoveDisk(100, "scsi0", other=101))
    await office.done(ask.MakeTemplate(100))
    assert office.image(100, "scsi0") == office.image(100, "scsi1")
    assert office.image(100, "scsi1").exists()


async def test_a_template_made_of_a_linked_clone_still_protects_its_base(office):
    await office.done(ask.MakeTemplate(100))
    await office.done(ask.CloneGuest(100, 101))
    await office.done(ask.MakeTemplate(101))
    await office.done(ask.CloneGuest(101, 102))
    for template, clone in ((100, 101), (101, 102)):
        with pytest.raises(Conflict, match=f"VM {clone}"):
            await office.ask(ask.DestroyGuest(template))
    assert office.holds(102, 1)


# --- overwriting ------------------------------------------------------------------------------------------------------


async def test_a_linked_clone_is_never_based_on_a_disk_that_can_still_change(office):
    await office.done(ask.CreateGuest({}, 101))
    await office.done(ask.MakeTemplate(101))
    await office.ask(ask.ChangeGuest(101, {"scsi0": DISK}))
    await office.done(ask.CloneGuest(101, 102))
    office.write(100, 2)
    assert office.holds(102, 1)


async def test_volumes_that_a_guest_would_overwrite_cannot_be_attached(office):
    await office.ask(ask.ChangeGuest(100, {"ide2": "local:cloudinit"}))
    await office.done(ask.MakeTemplate(100))
    await office.done(ask.CreateGuest({}, 101))
    for key, reason in (("ide2", "cloud-init drive of guest 100"), ("scsi0", "template")):
        with pytest.raises(InvalidInput) as refused:
            await office.ask(ask.ChangeGuest(101, {key: office.values(100)[key]}))
        assert reason in refused.value.fields[key]


async def test_a_storage_that_is_not_for_disks_gets_none(office, tmp_path):
    """Its images are not listed, so a name that is in use would be taken for free."""
    await office.ask(StorageAdd(ROOT, "isos", "dir", {"path": str(tmp_path), "content": "iso"}))
    with pytest.raises(InvalidInput, match="isos"):
        await office.ask(ask.ChangeGuest(100, {"scsi1": "isos:1"}))
    assert "isos" in await office.outcome(ask.MoveDisk(100, "scsi0", "isos", delete=True))
    assert office.holds(100, 1)


# --- attaching --------------------------------------------------------------------------------------------------------


async def test_only_a_disk_image_is_a_disk_and_only_an_iso_is_a_cd(office):
    before = dict(office.values(100))
    wrong = [(key, volume) for volume in FILES for key in ("scsi1", "unused0")]
    wrong += [("ide2", f"{volume},media=cdrom") for volume in (BACKUP, "local:snippets/hook.sh", DISK)]
    wrong += [("scsi1", f"local:0,import-from={volume}") for volume in (BACKUP, "local:snippets/hook.sh")]
    wrong += [("unused0", "/dev/disk/by-path/pci-0000:00:1f.2-ata-1"), ("unused0", "local:100/vm-100-state-a.raw")]
    for key, value in wrong:
        for request in (ask.ChangeGuest(100, {key: value}), ask.CreateGuest({key: value}, 101)):
            with pytest.raises(InvalidInput) as refused:
                await office.ask(request)
            assert key in refused.value.fields, (key, value)
    assert office.values(100) == before

    with pytest.raises(InvalidInput) as refused:
        await office.ask(ask.ChangeGuest(100, {"ide2": "local:iso/a.iso"}))
    assert "media=cdrom" in refused.value.fields["ide2"]
    await office.ask(ask.ChangeGuest(100, {"ide2": "local:iso/a.iso,media=cdrom"}))


async def test_every_volume_in_a_setting_needs_permission(office):
    await office.done(ask.CreateGuest({}, 101))
    await office.grant(ALICE, {"/vms/101": "PVEVMAdmin"})
    for values in (
        {"cdrom": "local:iso/a.iso"},
        {"cdrom": "/etc/hostname"},
        {"ide2": "cdrom,media=cdrom"},
        {"cicustom": "user=local:snippets/hook.sh"},
        {"vmstatestorage": "local"},
    ):
        with pytest.raises(Forbidden):
            await office.ask(ask.ChangeGuest(101, values, user=ALICE))

    await office.grant("bob@pve", {"/vms/101": "PVEVMAdmin", "/storage/local": "PVEDatastoreUser"})
    for values in ({"scsi1": BACKUP}, {"scsi1": "local:snippets/hook.sh"}, {"scsi1": DISK}, {"unused0": DISK}):
        with pytest.raises((Forbidden, InvalidInput)):
            await office.ask(ask.ChangeGuest(101, values, user="bob@pve"))
    await office.ask(ask.ChangeGuest(101, {"ide2": "local:iso/a.iso,media=cdrom"}, user="bob@pve"))


async def test_the_next_guest_with_an_id_cannot_read_the_disks_in_the_trash(office):
    disk = await trashed_disk(office)
    await office.grant(ALICE, {"/vms/100": "PVEVMAdmin", "/storage/local": "PVEDatastoreUser"})
    for value in (disk, f"local:0,import-from={disk}"):
        with pytest.raises(Forbidden):
            await office.ask(ask.CreateGuest({"scsi0": value}, 100, user=ALICE))


async def test_changing_a_disks_options_keeps_its_size(office):
    size = office.values(100)["scsi0"].rpartition(",")[2]
    await office.ask(ask.ChangeGuest(100, {"scsi0": f"{DISK},discard=on"}))
    assert office.values(100)["scsi0"] == f"{DISK},discard=on,{size}"


async def test_a_fractional_resize_is_rounded_up(office):
    before = await office.daemon.guests.disks.size(DISK)
    await office.done(ask.ResizeDisk(100, "scsi0", "+0.1G"))
    assert 0 <= await office.daemon.guests.disks.size(DISK) - before - 2**30 / 10 < 4096
