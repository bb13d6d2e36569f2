"""Effects and fields of VM requests that scripts for Proxmox VE rely on."""

import pytest

from tests.api.on_node.conftest import NODE

ROOT, VM, DISK = "root@pam", f"{NODE}/qemu/100", "local:0.001,format=qcow2"


async def create(site, guest_id=100, **values):
    await site.api("POST", f"{NODE}/qemu", vmid=guest_id, memory=64, **values)


async def read(site, path, **values):
    return (await site.call(ROOT, "GET", path, values)).json()["data"]


async def volume(site, key, guest_id=100):
    return (await read(site, f"{NODE}/qemu/{guest_id}/config"))[key].partition(",")[0]


async def test_a_moved_disk_keeps_its_format(site, tmp_path):
    (folder := tmp_path / "other").mkdir()
    await site.api("POST", "/storage", storage="other", type="dir", path=str(folder), content="images")
    await create(site, scsi0=DISK)
    assert "same format" in await site.failure("POST", f"{VM}/move_disk", disk="scsi0", storage="local")
    await site.api("POST", f"{VM}/move_disk", disk="scsi0", storage="other")
    assert await volume(site, "scsi0") == "other:100/vm-100-disk-0.qcow2"


async def test_a_cloud_init_drive_is_qcow2_unless_raw_is_requested(site):
    for guest_id, option, suffix in ((100, "", "qcow2"), (200, ",format=raw", "raw")):
        await create(site, guest_id, ide2=f"local:cloudinit{option}")
        await site.api("POST", f"{NODE}/qemu/{guest_id}/clone", newid=guest_id + 1)
        for each in (guest_id, guest_id + 1):
            assert await volume(site, "ide2", each) == f"local:{each}/vm-{each}-cloudinit.{suffix}"


async def test_missing_objects(site):
    await create(site)
    no_disk, no_pool = "disk 'scsi1' does not exist", "Permission check failed (pool 'none' does not exist)"
    for method, path, values, expected in (
        ("PUT", f"{VM}/resize", {"disk": "scsi1", "size": "+1M"}, (500, no_disk)),
        ("POST", f"{VM}/move_disk", {"disk": "scsi1", "storage": "local"}, (500, no_disk)),
        ("POST", f"{VM}/clone", {"newid": 101, "pool": "none"}, (403, no_pool)),
        ("POST", f"{NODE}/qemu", {"vmid": 101, "pool": "none"}, (403, no_pool)),
    ):
        response = await site.call(ROOT, method, path, values)
        assert (response.status_code, response.json()["message"].strip()) == expected


async def test_deleting_a_missing_file_succeeds(site):
    assert await site.failure("DELETE", f"{NODE}/storage/local/content/local:iso/none.iso") == "OK"


async def test_the_boot_order_is_empty_without_devices(site):
    await create(site, 101)
    await create(site, scsi0=DISK)
    await site.api("PUT", f"{VM}/config", delete="scsi0")
    assert [await volume(site, "boot", each) for each in (100, 101)] == ["", ""]


async def test_cd_drives_are_in_the_boot_order(site):
    await create(site, scsi0=DISK, ide2="none,media=cdrom")
    await site.api("PUT", f"{VM}/config", ide0="local:cloudinit", ide1="none,media=cdrom")
    assert await volume(site, "boot") == "order=scsi0;ide2;ide1"
    await site.api("PUT", f"{VM}/config", boot="order=scsi0;ide2;ide1", ide3="none,media=cdrom")
    await site.api("POST", f"{VM}/status/start")
    await site.api("PUT", f"{VM}/config", sata0="none,media=cdrom")
    row = next(each for each in await read(site, f"{VM}/pending") if each["key"] == "boot")
    assert (row["value"], row["pending"]) == ("order=scsi0;ide2;ide1", "order=scsi0;ide2;ide1;sata0")


async def test_snapshot_requests(site):
    await create(site, scsi0=DISK)
    await site.api("POST", f"{VM}/snapshot", snapname="first", description="kept")
    await site.api("PUT", f"{VM}/snapshot/first/config")
    assert (await read(site, f"{VM}/snapshot/first/config"))["description"].strip() == "kept"
    assert [row["cmd"] for row in await read(site, f"{VM}/snapshot/first")] == ["config", "rollback"]


async def test_the_migration_precondition_describes_each_local_disk(site):
    await create(site, scsi0=f"{DISK},replicate=0", ide2="local:cloudinit")
    await site.api("POST", f"{VM}/snapshot", snapname="first")
    await site.api("PUT", f"{VM}/config", delete="scsi0")
    disks = {row["drivename"]: row for row in (await read(site, f"{VM}/migrate"))["local_disks"]}
    assert disks["scsi0"].items() >= {"is_attached": 0, "is_unused": 1, "referenced_in_snapshot": {"first": 1}}.items()
    assert disks["ide2"].items() >= {"is_attached": 1, "is_cloudinit": 1, "cdrom": 1, "replicate": 1}.items()


async def test_status_and_pending_fields(site):
    await create(site, balloon=32, serial0="socket", start=1)
    await site.api("POST", f"{VM}/status/suspend")
    (row,) = await read(site, f"{NODE}/qemu", full=1)
    expected = {"status": "running", "qmpstatus": "paused", "balloon_min": 32 << 20, "shares": 1000, "serial": 1}
    assert row.items() >= (expected | {"pressureiosome": 0}).items()
    digest = (await read(site, f"{VM}/config"))["digest"]
    assert {"key": "digest", "value": digest} in await read(site, f"{VM}/pending")


@pytest.mark.parametrize("action", ["stop", "shutdown", "edit"])
async def test_pending_changes_are_applied_once_the_vm_has_stopped(site, action):
    await create(site, sata0=DISK, start=1)
    await site.api("PUT", f"{VM}/config", cores=2, delete="sata0", force=1)
    if action == "edit":
        await site.daemon.guests.hypervisor.stop(100)
        await site.api("PUT", f"{VM}/config", name="web")
    else:
        await site.api("POST", f"{VM}/status/{action}")
    config = await read(site, f"{VM}/config", current=1)
    assert config.get("cores") == 2 and not config.keys() & {"sata0", "unused0", "lock"}
    assert await read(site, f"{NODE}/storage/local/content", vmid=100) == []


async def test_a_background_change_is_refused_at_once_for_a_lock_or_another_digest(site):
    await create(site)
    await site.api("PUT", f"{VM}/config", lock="backup")
    for more, reason in (({}, "VM is locked (backup)"), ({"digest": "0" * 40}, "detected modified configuration")):
        response = await site.call(ROOT, "POST", f"{VM}/config", {"cores": 2, **more})
        assert response.status_code == 500 and reason in response.json()["message"]


async def test_the_stored_form_of_settings(site):
    values = {"ide2": "local:cloudinit", "description": "text", "arch": "aarch64", "net0": "virtio,host-tunnel=0"}
    assert await site.failure("POST", f"{NODE}/qemu", vmid=100, **values) == "WARNINGS: 1"  # for `arch`
    await site.api("PUT", f"{VM}/config", description="", ciuser="alice")
    config = await read(site, f"{VM}/config")
    assert config["ide2"] == "local:100/vm-100-cloudinit.qcow2,media=cdrom"
    assert not config.keys() & {"description", "vmgenid"}
    assert await read(site, f"{VM}/cloudinit") == [{"key": "ciuser", "value": "alice"}]


async def test_drive_options_with_which_the_vm_could_not_start_are_refused(site):
    await create(site, scsi0=f"{DISK},bps_rd=9,mbps_rd_max=2,bps_rd_length=3,mbps=0,iops=5,mbps_wr_max=0")
    for key, options, reason in (
        ("scsi1", "mbps_max=2,mbps=0", "has mbps_max without mbps"),
        ("scsi1", "bps_rd_max_length=3", "has bps_rd_max_length without mbps_rd_max"),
        ("scsi1", "iops_wr=5,iops_wr_length=3", "has iops_wr_length without iops_wr_max"),
        ("scsi1", "bps=10,mbps_wr=0.5", "has both mbps_wr and the total limit bps"),
        ("virtio0", "media=cdrom", "cannot be a CD/DVD drive; use ide, sata or scsi"),
    ):
        response = await site.call(ROOT, "PUT", f"{VM}/config", {key: f"{DISK},{options}"})
        assert (response.status_code, response.json().get("errors")) == (400, {key: reason})
