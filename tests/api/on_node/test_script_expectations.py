"""Files, paths and log lines that shell scripts rely on."""

import json

from cluster.storage.definition import storages
from tests.api.on_node.conftest import NODE


async def test_a_new_node_has_its_storage_cfg_and_guest_directories_and_is_still_pristine(site):
    text = site.text("storage.cfg")
    assert text.startswith("dir: local\n\tpath /var/lib/vz\n") and storages(text.encode()) == storages(b"")
    assert all(site.daemon.local_store.tree.find(f"nodes/alpha/{each}").is_dir for each in ("qemu-server", "lxc"))
    assert await site.daemon.host.store_is_pristine()
    await site.api("PUT", "/storage/local", content="iso")
    assert not await site.daemon.host.store_is_pristine()


async def test_the_guest_list_has_one_line_for_each_guest(site):
    for vmid in ("100", "101"):
        await site.api("POST", f"{NODE}/qemu", vmid=vmid)
    text = site.daemon.mount_backend.virtual(".vmlist").decode()
    version = json.loads(text)["ids"]["100"]["version"]
    assert f'"100": {{ "node": "alpha", "type": "qemu", "version": {version} }},' in text.splitlines()


async def test_a_backup_logs_its_path_once_and_its_success(site):
    await site.machine(100)
    file = (await site.back_up()).rpartition("/")[2]
    lines = site.log().splitlines()
    assert [each for each in lines if "archive" in each] == [
        f"INFO: creating vzdump archive '{site.local}/dump/{file}'"
    ]
    assert "INFO: Backup job finished successfully" in lines
    await site.failure("POST", f"{NODE}/vzdump", vmid="100,101")
    assert "INFO: Backup job finished with errors" in site.log() and "successfully" not in site.log()


async def test_only_root_creates_a_container_from_a_path(site, tmp_path):
    given = {"vmid": "100", "ostemplate": str(tmp_path / "a.tar.zst"), "rootfs": "local:0.01", "unprivileged": "1"}
    await site.grant("joe@pve", {"/": "Administrator"})
    assert (await site.call("joe@pve", "POST", f"{NODE}/lxc", given)).status_code == 403
    assert "is not a file" in await site.failure("POST", f"{NODE}/lxc", **given)
    (tmp_path / "a.tar.zst").touch()
    await site.api("POST", f"{NODE}/lxc", **given)
