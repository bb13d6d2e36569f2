"""Effects of storage and disk requests that scripts for Proxmox VE rely on."""

import asyncio

from cluster.storage.measuring import Measured
from tests.api.on_node.conftest import NODE

ROOT, VM, DISK = "root@pam", f"{NODE}/qemu/100", "local:0.001"


async def read(site, path):
    return (await site.call(ROOT, "GET", path, {})).json()["data"]


async def test_a_storage_is_ready_when_its_change_returns(site, tmp_path, monkeypatch):
    async def slowly(look, usage=Measured.usage):
        await asyncio.sleep(0.3)
        return await usage(look)

    monkeypatch.setattr(Measured, "usage", slowly)
    folder, status = tmp_path / "new", f"{NODE}/storage/new/status"
    await site.api("POST", "/storage", storage="new", type="dir", path=str(folder), content="iso")
    assert (folder / "template/iso").is_dir()
    assert (await read(site, status))["active"] == 1
    await site.api("PUT", "/storage/new", content="iso,snippets")
    assert (folder / "snippets").is_dir()
    assert (await read(site, status))["active"] == 1


async def test_a_storage_that_was_defined_elsewhere_is_active_in_the_first_status(site, tmp_path):
    await site.node.write("storage.cfg", f"dir: new\n\tpath {tmp_path}/new\n")
    assert (await read(site, f"{NODE}/storage/new/status"))["active"] == 1


async def test_a_retention_that_no_backup_could_apply_is_refused(site):
    both, harmless = ({"prune-backups": f"keep-all=1,keep-last={count}"} for count in (2, 0))
    assert (await site.call(ROOT, "PUT", "/storage/local", both)).status_code == 400
    await site.api("PUT", "/storage/local", **harmless)


async def test_a_file_name_without_an_extension_is_told_the_storage_format(site):
    values = {"vmid": 100, "filename": "vm-100-data", "size": "1M"}
    assert "must end in .raw" in await site.failure("POST", f"{NODE}/storage/local/content", **values)


async def test_new_disks_are_numbered_in_the_alphabetical_order_of_their_keys(site):
    keys = ("efidisk0", "sata0", "scsi10", "scsi2", "tpmstate0", "virtio0")
    await site.api("POST", f"{NODE}/qemu", vmid=100, **dict.fromkeys(keys, DISK))
    config = await read(site, f"{VM}/config")
    assert [config[key].partition(",")[0] for key in keys] == [f"local:100/vm-100-disk-{n}.raw" for n in range(6)]


async def test_a_format_that_cannot_be_created_leaves_no_lock(site):
    await site.api("POST", f"{NODE}/qemu", vmid=100)
    for method, path, values in (("PUT", f"{VM}/config", {}), ("POST", f"{NODE}/qemu", {"vmid": 101})):
        assert "does not support the format qed" in await site.failure(
            method, path, scsi0=f"{DISK},format=qed", **values
        )
    assert "lock" not in await read(site, f"{VM}/config")
    assert [each["vmid"] for each in await read(site, f"{NODE}/qemu")] == [100]


async def test_a_linked_clone_depends_on_the_disks_and_not_on_the_template_flag(site):
    async def can_link():
        return (await site.call(ROOT, "GET", f"{VM}/feature", {"feature": "clone"})).json()["data"]["hasFeature"]

    await site.api("POST", f"{NODE}/qemu", vmid=100, ide2="none,media=cdrom")
    assert await can_link()
    await site.api("POST", f"{VM}/clone", newid=101, full=0)
    await site.api("PUT", f"{VM}/config", scsi0=DISK)
    assert "Linked clone feature is not supported" in await site.failure("POST", f"{VM}/clone", newid=102, full=0)
    await site.api("PUT", f"{VM}/config", template=1)
    assert not await can_link()
    await site.api("POST", f"{VM}/template")
    assert await can_link()


async def test_the_time_in_the_config_of_a_snapshot_is_a_number(site):
    await site.api("POST", f"{NODE}/qemu", vmid=100)
    await site.api("POST", f"{VM}/snapshot", snapname="first")
    for path, values in ((f"{VM}/config", {"snapshot": "first"}), (f"{VM}/snapshot/first/config", {})):
        assert isinstance((await site.call(ROOT, "GET", path, values)).json()["data"]["snaptime"], int)
