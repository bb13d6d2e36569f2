"""What restricted users can and cannot do with guests, from the request to the result."""

import pytest

from cluster.control import guest_requests as guests
from cluster.control.access_requests import AclChange
from cluster.control.backup_requests import RestoreBackup
from cluster.control.container_requests import CreateContainer
from cluster.control.storage_requests import PoolAdd, PoolChange, VolumeAllocate
from cluster.errors import Conflict, Forbidden, InvalidInput
from cluster.replica.operations import Mkdir, Rename
from tests.node.backup.office import ROOT
from tests.node.guests.tenants import BOB, FOREIGN_DISK, TEMPLATE, tenants

EVE = "eve@pve"
OWN_DISK = {"scsi0": "mine:0.004,format=qcow2"}


@pytest.fixture
async def office(tmp_path):
    async with tenants(tmp_path) as office:
        yield office


async def refused(office, request, match):
    before = office.daemon.guests.files.ids(), office.volumes()
    with pytest.raises(Forbidden, match=match):
        await office.ask(request)
    assert (office.daemon.guests.files.ids(), office.volumes()) == before


def members(office):
    return sorted(office.daemon.access.directory.users().pools["lab"].guests)


async def test_a_restore_cannot_attach_the_disk_of_another_guest(office):
    await office.machine(201)
    await office.done(guests.CreateGuest(OWN_DISK, 100))
    archive = await office.back_up(storage="mine")
    await refused(office, RestoreBackup(archive, "qemu", 101, {"unused0": FOREIGN_DISK}, user=BOB), "/storage/local")


async def test_the_disk_of_another_guest_cannot_be_copied_by_moving_it(office):
    await office.machine(201)
    await office.done(guests.CreateGuest({"unused0": FOREIGN_DISK}, 100))
    await refused(office, guests.MoveDisk(100, "unused0", "mine", user=BOB), "/storage/local")


async def test_a_restore_cannot_bring_in_a_snippet_that_the_user_may_not_read(office):
    snippet = {"cicustom": "user=local:snippets/user.yaml"}
    await office.done(guests.CreateGuest(OWN_DISK | snippet, 100))
    archive = await office.back_up(storage="mine")
    await refused(office, RestoreBackup(archive, "qemu", 101, snippet, user=BOB), "/storage/local")
    assert await office.outcome(RestoreBackup(archive, "qemu", 101, user=BOB)) == "WARNINGS: 1"
    assert "cicustom" not in office.values(101) and "cicustom is skipped" in office.log()


async def test_a_file_of_the_host_cannot_be_cloned(office, tmp_path):
    (tmp_path / "marker.raw").write_bytes(bytes(4096))
    await office.done(guests.CreateGuest({"scsi0": str(tmp_path / "marker.raw")}, 100))
    await refused(office, guests.CloneGuest(100, 101, storage="mine", user=BOB), "root@pam")
    await office.done(guests.CloneGuest(100, 101, storage="mine"))


async def test_the_cdrom_shorthand_needs_the_permission_to_download(office):
    await refused(office, guests.CreateGuest({"cdrom": "http://127.0.0.1:9/a.iso"}, 100, user=BOB), "Sys.")


async def test_a_restore_keeps_the_firewall_unless_the_user_may_change_it(office):
    await office.grant(EVE, {"/vms/100": "PVEVMUser", "/storage/mine": "PVEDatastoreUser"})
    await office.done(guests.CreateGuest(OWN_DISK | {"net0": "virtio,bridge=vmbr0"}, 100))
    archive, rules = await office.back_up(storage="mine"), "[OPTIONS]\nenable: 1\npolicy_out: DROP\n"
    await office.put("firewall/100.fw", rules)
    await office.ask(guests.ChangeGuest(100, {"net0": "virtio,bridge=vmbr0,firewall=1"}))
    outcome = await office.outcome(RestoreBackup(archive, "qemu", 100, force=True, user=EVE))
    assert office.read("firewall/100.fw") == rules.encode() and "firewall=1" in office.values(100)["net0"]
    assert outcome == "WARNINGS: 2"
    await office.done(RestoreBackup(archive, "qemu", 100, force=True, user=BOB))
    assert office.read("firewall/100.fw") is None


async def test_a_new_guest_needs_the_privilege_of_each_setting_and_of_its_start(office):
    user = await office.user_with("VM.Allocate", "VM.Audit")
    for key, value, privilege in (("cores", "2", "CPU"), ("memory", "64", "Memory"), ("net0", "virtio", "Network")):
        await refused(office, guests.CreateGuest({key: value}, 100, user=user), f"VM.Config.{privilege}")
    await refused(office, guests.CreateGuest({}, 100, start=True, user=user), "VM.PowerMgmt")
    await office.done(guests.CreateGuest({}, 100, user=user))


async def test_a_start_after_a_rollback_needs_its_privilege(office):
    user = await office.user_with("VM.Snapshot.Rollback", "VM.Audit")
    await office.machine()
    await office.done(guests.TakeSnapshot(100, "before"))
    await refused(office, guests.RollBack(100, "before", start=True, user=user), "VM.PowerMgmt")
    await office.done(guests.RollBack(100, "before", user=user))


async def test_a_setting_that_root_made_stays_and_blocks_no_other_change(office):
    await office.done(CreateContainer(TEMPLATE, {"rootfs": "0.01", "features": "fuse=1"}, 100, "mine"))
    await refused(office, guests.ChangeGuest(100, delete=["features"], user=BOB), "root@pam")
    await refused(office, guests.ChangeGuest(100, {"startup": "order=1,up=600"}, user=BOB), "Sys.Modify")
    await office.ask(guests.ChangeGuest(100, {"features": "fuse=1,nesting=1", "startup": "order=1"}, user=BOB))
    assert office.values(100)["features"] == "fuse=1,nesting=1"


async def test_only_an_administrator_of_the_guest_can_unlock_it(office):
    await office.grant(EVE, {"/vms/100": "PVEVMUser"})
    await office.put("nodes/alpha/qemu-server/100.conf", "lock: backup\n")
    await refused(office, guests.UnlockGuest(100, EVE), "VM.Allocate")
    assert await office.ask(guests.UnlockGuest(100, BOB)) == {"lock": "backup"}


async def test_the_cloud_init_dump_has_no_snippet(office):
    await office.done(guests.CreateGuest({"name": "web", "cicustom": "user=mine:snippets/user.yaml"}, 100))
    document = await office.ask(guests.CloudInitDocument(100, "user", BOB))
    assert "web" in document and "secret" not in document


@pytest.mark.parametrize(
    "request_",
    [
        guests.ResizeDisk(100, "scsi0", "+1G", user=BOB),
        guests.CloneGuest(100, 101, full=True, user=BOB),
        guests.SuspendGuest(100, to_disk=True, user=BOB),
    ],
    ids=["resize", "clone", "hibernate"],
)
async def test_a_storage_is_checked_although_the_request_does_not_name_it(office, request_):
    await office.machine(start=True)
    await refused(office, request_, "/storage/local, Datastore.AllocateSpace")


async def test_a_vm_user_changes_media_but_no_disk(office):
    await office.grant(EVE, {"/vms/100": "PVEVMUser", "/storage/mine": "PVEDatastoreUser"})
    await office.machine()
    for medium in ("mine:iso/a.iso", "none"):
        await office.ask(guests.ChangeGuest(100, {"ide1": f"{medium},media=cdrom"}, user=EVE))
        assert office.values(100)["ide1"].startswith(medium)
    for values in ({"scsi0": "none,media=cdrom"}, {"ide1": "mine:1"}, {"ide1": "mine:1,media=cdrom"}):
        await refused(office, guests.ChangeGuest(100, values, user=EVE), "VM.Config.Disk")


async def test_the_administrator_of_a_pool_creates_guests_in_it(office):
    await office.ask(PoolAdd(ROOT, "lab"))
    await office.grant(EVE, {"/pool/lab": "PVEVMAdmin", "/storage/mine": "PVEDatastoreUser"})
    await refused(office, guests.CreateGuest({}, 300, user=EVE), "/vms/300")
    await office.done(guests.CreateGuest(OWN_DISK | {"memory": "64"}, 300, start=True, user=EVE, pool="lab"))
    await office.done(CreateContainer(TEMPLATE, {"rootfs": "0.01"}, 301, "mine", user=EVE, pool="lab"))
    await office.done(guests.CloneGuest(300, 302, user=EVE, pool="lab"))
    await office.done(guests.CloneGuest(301, 303, user=EVE, pool="lab"))
    archive = await office.back_up(302, storage="mine")
    await office.done(RestoreBackup(archive, "qemu", 304, user=EVE, pool="lab"))
    assert members(office) == ["300", "301", "302", "303", "304"]
    await office.machine(201)
    await refused(office, RestoreBackup(archive, "qemu", 201, force=True, user=EVE, pool="lab"), "/vms/201")
    await office.done(RestoreBackup(archive, "qemu", 201, force=True, pool="lab"))
    assert "201" in members(office)


async def test_a_guest_is_created_in_its_pool_or_not_at_all(office):
    with pytest.raises(Forbidden):
        await office.ask(guests.CreateGuest({}, 100, pool="lab"))
    await office.ask(PoolAdd(ROOT, "lab"))
    await refused(office, guests.CreateGuest({}, 100, user=BOB, pool="lab"), "/pool/lab")
    assert await office.outcome(guests.CreateGuest({"cdrom": "mine:iso/missing.iso"}, 100, pool="lab")) != "OK"
    assert not office.daemon.guests.files.ids() and members(office) == []
    await office.done(guests.CreateGuest({}, 100, user=BOB))


@pytest.mark.parametrize("user", [BOB, EVE], ids=["acl", "pool"])
async def test_permissions_go_to_the_trash_with_their_guest(office, user):
    await office.machine()
    await office.ask(PoolAdd(ROOT, "lab"))
    await office.ask(PoolChange(ROOT, "lab", vms=["100"]))
    await office.grant(EVE, {"/pool/lab": "PVEVMAdmin"})
    await office.done(guests.DestroyGuest(100, user=user))
    await office.done(guests.CreateGuest({"name": "next"}, 100))
    await refused(office, guests.GuestConfig(100, user=user), "VM.Audit")
    await office.done(guests.DestroyGuest(100))
    assert [each["name"] for each in await office.ask(guests.DeletedGuests(user))] == ["web"]
    await office.ask(guests.RestoreGuest(100, user))
    assert (await office.ask(guests.GuestConfig(100, user=user)))["values"]["name"] == "web"
    await office.done(guests.DestroyGuest(100, for_good=True))
    await office.done(guests.CreateGuest({}, 100))
    await refused(office, guests.GuestConfig(100, user=user), "VM.Audit")


async def test_permissions_on_an_id_do_not_apply_to_the_deleted_guest_that_had_it(office):
    await office.machine(201)
    await office.done(guests.DestroyGuest(201))
    await office.ask(AclChange(ROOT, "/vms/201", ["PVEVMAdmin"], users=[BOB]))
    for request in (guests.RestoreGuest(201, BOB), guests.PurgeGuest(201, BOB)):
        await refused(office, request, "deleted guest")
    assert await office.ask(guests.DeletedGuests(BOB)) == []


async def test_permissions_that_an_earlier_release_left_on_an_id_are_reported_and_reach_no_disk(office):
    await office.machine(201)
    await office.ask(AclChange(ROOT, "/vms/201", ["PVEVMAdmin"], users=[BOB]))
    trash = "nodes/alpha/deleted-guests"
    await office.node.change(Mkdir(trash), Rename("nodes/alpha/qemu-server/201.conf", f"{trash}/201-4000000000.conf"))
    await refused(office, guests.RestoreGuest(201, BOB), "/storage/local")
    assert await office.outcome(guests.CreateGuest({}, 201)) == "WARNINGS: 1" and BOB in office.log()


async def test_the_administrator_of_a_pool_cannot_take_an_id_that_has_the_data_of_others(office):
    for pool in ("lab", "shop"):
        await office.ask(PoolAdd(ROOT, pool))
    await office.grant(EVE, {"/pool/lab": "PVEVMAdmin", "/storage/mine": "PVEDatastoreUser"})
    for guest_id in (102, 103):
        await office.machine(guest_id)
    await office.back_up(102, storage="mine")
    await office.done(guests.DestroyGuest(102, for_good=True))
    await office.done(guests.DestroyGuest(103))
    await office.ask(VolumeAllocate(ROOT, "mine", vmid=104, filename="vm-104-data.raw", size=4096))
    await office.ask(PoolChange(ROOT, "shop", vms=["105"]))
    for guest_id in range(100, 106):  # the first two are bob's
        await refused(office, guests.CreateGuest({}, guest_id, user=EVE, pool="lab"), "Choose another ID")
    await office.done(guests.CreateGuest(OWN_DISK, user=EVE, pool="lab"))
    assert members(office) == ["106"] and await office.ask(guests.NextGuestId(user=EVE)) == {"vmid": 107}
    await office.done(guests.DestroyGuest(106, user=EVE))
    await office.done(guests.CreateGuest(OWN_DISK, 106, user=EVE, pool="lab"))


async def test_the_template_flag_cannot_make_the_base_of_a_clone_writable(office):
    await office.machine()
    await office.done(guests.MakeTemplate(100))
    await office.done(guests.CloneGuest(100, 201))
    for request in (guests.ChangeGuest(100, {"template": "0"}), guests.ChangeGuest(100, delete=["template"])):
        with pytest.raises(Conflict, match="VM 201, a linked clone"):
            await office.ask(request)
    await office.done(guests.StartGuest(201))
    with pytest.raises(Conflict, match="running"):
        await office.ask(guests.ChangeGuest(201, {"template": "1"}))


@pytest.mark.parametrize(
    ("create", "added"),
    [
        (guests.CreateGuest(OWN_DISK, 100), {"usb0": "host=1-1"}),
        (CreateContainer(TEMPLATE, {"rootfs": "0.01"}, 100, "mine"), {"features": "fuse=1"}),
    ],
    ids=["vm", "container"],
)
async def test_a_rollback_keeps_a_setting_that_root_added_since(office, create, added):
    await office.done(create)
    await office.done(guests.TakeSnapshot(100, "before"))
    await office.ask(guests.ChangeGuest(100, added | {"cores": "2"}))
    assert await office.outcome(guests.RollBack(100, "before", user=BOB)) == "WARNINGS: 1"
    assert added.items() <= office.values(100).items() and "cores" not in office.values(100)


async def test_a_restore_refuses_a_cdrom_that_it_would_have_to_create(office):
    await office.machine()
    archive = await office.back_up()
    for medium in ("local:cloudinit", "local:1"):
        with pytest.raises(InvalidInput):
            await office.ask(RestoreBackup(archive, "qemu", 101, {"cdrom": medium}))


@pytest.mark.parametrize(
    ("user", "revocation"),
    [
        (BOB, AclChange(ROOT, "/vms/430", ["PVEVMAdmin"], users=[BOB], delete=True)),
        (BOB, AclChange(ROOT, "/vms/430", ["NoAccess"], users=[BOB])),
        (EVE, PoolChange(ROOT, "lab", vms=["430"], delete=True)),
        (EVE, PoolChange(ROOT, "other", vms=["430"], allow_move=True)),
    ],
)
async def test_permissions_in_the_trash_can_be_revoked(office, user, revocation):
    await office.ask(PoolAdd(ROOT, "lab"))
    await office.ask(PoolAdd(ROOT, "other"))
    await office.done(guests.CreateGuest({}, 430))
    await office.ask(PoolChange(ROOT, "lab", vms=["430"]))
    await office.grant(EVE, {"/pool/lab": "PVEVMAdmin"})
    await office.ask(AclChange(ROOT, "/vms/430", ["PVEVMAdmin"], users=[BOB]))
    await office.done(guests.DestroyGuest(430, user=user))
    await office.ask(revocation)
    for request in (guests.PurgeGuest(430, user), guests.RestoreGuest(430, user)):
        await refused(office, request, "VM.Allocate")
    await office.ask(guests.RestoreGuest(430, EVE if user == BOB else BOB))
    await refused(office, guests.GuestConfig(430, user=user), "VM.Audit")


async def test_the_next_owner_of_an_id_cannot_revoke_permissions_in_the_trash(office):
    await office.done(guests.CreateGuest({}, 430))
    await office.ask(AclChange(ROOT, "/vms/430", ["PVEVMAdmin"], users=[BOB]))
    await office.done(guests.DestroyGuest(430))
    await office.grant(EVE, {"/vms/430": "PVEVMAdmin"})
    await refused(office, AclChange(EVE, "/vms/430", ["PVEVMAdmin"], users=[BOB], delete=True), "deleted guest")
    for delete in (False, True):
        await office.ask(AclChange(EVE, "/vms/430", ["PVEVMAdmin"], users=[BOB], delete=delete))
    await office.ask(guests.RestoreGuest(430, BOB))


async def test_a_purge_logs_the_disk_that_it_keeps(office):
    await office.machine(201)
    await office.node.change(Rename("nodes/alpha/qemu-server/201.conf", "nodes/alpha/qemu-server/202.conf"))
    await office.done(guests.DestroyGuest(202, for_good=True))
    assert f"{FOREIGN_DISK} is not deleted" in office.log()


async def test_an_old_trash_entry_gives_no_access_to_the_backups_of_a_later_guest(office):
    await office.ask(PoolAdd(ROOT, "lab"))
    await office.grant(EVE, {"/pool/lab": "PVEVMAdmin", "/storage/mine": "PVEDatastoreUser"})
    await office.done(guests.CreateGuest(OWN_DISK, 300, user=EVE, pool="lab"))
    await office.back_up(300, storage="mine")
    await office.done(guests.DestroyGuest(300, user=EVE))
    (later := office.mine / "dump/vzdump-qemu-300-2099_01_01-00_00_00.vma.zst").touch()
    await refused(office, guests.CreateGuest({}, 300, user=EVE, pool="lab"), "Choose another ID")
    await refused(office, guests.RestoreGuest(300, EVE), "a later guest")
    later.unlink()
    await office.ask(guests.RestoreGuest(300, EVE))
