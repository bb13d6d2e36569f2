"""Users with a role on one pool or one guest, in the API and the pages, over a real daemon."""

from __future__ import annotations

import re

import pytest

from cluster.model import TaskState
from tests.datacenter.dialog_form import open_form, save
from tests.datacenter.guest_pages import FILE, HARDWARE, config, created, shows
from tests.datacenter.reader import Reader
from tests.datacenter.self_service import POOL_ADMIN, bob_with, post
from tests.datacenter.self_service import node as node
from tests.node.alone import Alone

TRASH = "/datacenter/machines/removed"


async def button(user: Reader, page: str, action: str) -> str:
    """The URL of an action's dialog, once its button is enabled."""
    await shows(user, page, f"/{action}?")
    return re.findall(rf'hx-get="([^"]+/{action}\?[^"]+)"', await user.page(page))[0]


def members(node: Alone) -> str:
    return re.findall(r"pool:lab::([^:]*):", node.daemon.local_store.tree.read("user.cfg").decode())[0]


async def test_the_api_creates_a_vm_for_a_pools_administrator(node: Alone) -> None:
    bob = await bob_with(node, POOL_ADMIN)
    assert await post(bob, "qemu", vmid=100) == 403
    assert await post(bob, "qemu", vmid=100, name="mine", pool="lab") == 200
    assert (await created(node, 100))["name"] == "mine" and members(node) == "100"


@pytest.mark.parametrize(("pool", "status"), [("other", 403), ("lab/missing", 403)])
async def test_the_api_creates_nothing_if_the_pool_is_refused(node: Alone, pool: str, status: int) -> None:
    bob = await bob_with(node, "/vms:bob@pve:PVEVMAdmin", "/pool/lab:bob@pve:PVEPoolAdmin")
    assert await post(bob, "qemu", vmid=100, pool=pool) == status
    assert node.daemon.local_store.tree.read(FILE) is None


async def test_ha_managed_is_applied_or_refused(node: Alone) -> None:
    bob = await bob_with(node, "/vms:bob@pve:PVEVMAdmin")
    assert await post(bob, "qemu", vmid=100, **{"ha-managed": 1}) == 403
    bob = await bob_with(node, "/:bob@pve:Administrator")
    assert await post(bob, "qemu", vmid=100, **{"ha-managed": 1}) == 200
    await shows(bob, "/machines/100/availability", "Stopped (with failover)")


async def test_the_pool_field_offers_only_what_is_accepted(node: Alone) -> None:
    any_id, one_id = "/vms:bob@pve:PVEVMAdmin", "/vms/400:bob@pve:PVEVMAdmin"
    other = "/pool/other:bob@pve:PVEPoolAdmin"
    for entries, expected in (
        ([any_id], []),
        ([any_id, other], ["", "other"]),
        ([POOL_ADMIN, other], ["lab"]),
        ([POOL_ADMIN, other, one_id], ["lab", "", "other"]),
        (["/pool:bob@pve:PVEVMAdmin"], ["lab", "other"]),
    ):
        bob = await bob_with(node, *entries)
        for url in ("/create/vm", "/create/container"):
            select = "".join(re.findall(r'(?s)name="pool".*?</select>', await bob.page(url)))
            assert re.findall(r'<option value="([^"]*)"', select) == expected, entries


async def test_a_pools_administrator_creates_clones_and_restores(node: Alone) -> None:
    bob = await bob_with(node, POOL_ADMIN)
    await shows(bob, "/create/vm", '<option value="vm"')
    dialog = await bob.page("/create/vm")
    assert "(cloud image)" not in dialog and "RAM free" not in dialog
    await save(bob, "/create/vm", system="", size="0.01", start=[])
    await created(node, 100)
    assert (await open_form(Reader(node, "root@pam"), "/machines/100/life/clone"))["pool"] == [""]
    await save(bob, "/machines/100/life/clone")
    await created(node, 101)
    assert await post(bob, "vzdump", vmid=101, storage="vm") == 200
    await save(bob, await button(bob, "/machines/101/backup", "restore"))
    assert "scsi0" in await created(node, 102) and members(node) == "100,101,102"


async def test_a_damaged_backup_is_marked_and_cannot_be_restored(node: Alone, tmp_path) -> None:
    (tmp_path / "vz/dump/vzdump-qemu-100-2026_01_31-21_00_00.disks").mkdir(parents=True)
    await node.write(FILE, "name: web\n")
    root = Reader(node, "root@pam")
    await shows(root, "/machines/100/backup", "qemu-server.conf is missing")
    page = await root.page("/machines/100/backup")
    assert "Damaged" in page and 'disabled title="A damaged backup cannot be restored.' in page


async def test_a_vm_user_changes_media_but_not_disks(node: Alone) -> None:
    await node.write(FILE, "ide2: vm:iso/a.iso,media=cdrom\nscsi0: vm:100/vm-100-disk-0.raw,size=1G\n")
    bob = await bob_with(node, "/vms/100:bob@pve:PVEVMUser")
    offered = set(re.findall(rf'hx-get="{HARDWARE}/([^"]+?)\??"', await bob.page(HARDWARE)))
    assert offered == {"add-cd-drive", "add-cloud-init", "edit-cd-drive?key=ide2", "remove?key=ide2"}
    await save(bob, f"{HARDWARE}/edit-cd-drive?key=ide2", file="")
    assert config(node)["ide2"] == "none,media=cdrom"


async def test_the_former_administrator_of_a_guest_uses_the_trash(node: Alone) -> None:
    await node.write(FILE, "name: mine\n")
    bob = await bob_with(node, "/vms/100:bob@pve:PVEVMAdmin")
    for action in ("restore", "purge"):
        await save(bob, "/machines/100/life/remove")
        url = await button(bob, TRASH, action)
        assert (await bob.get("/machines/100", mark="open")).headers["HX-Redirect"] == "/datacenter/machines"
        assert f'href="{TRASH}"' in await bob.page("/datacenter/machines")
        await save(bob, url)
        await shows(bob, TRASH, "The trash is empty")
        assert bool(config(node)) == (action == "restore")


async def test_a_container_is_created_with_ha(node: Alone) -> None:
    template = node.daemon.options.local_storage / "template/cache/any.tar.zst"
    template.parent.mkdir(parents=True, exist_ok=True)
    template.touch()
    params = {"vmid": 100, "ostemplate": "local:vztmpl/any.tar.zst", "rootfs": "local:0.01", "ha-managed": 1}
    bob = await bob_with(node, "/vms:bob@pve:PVEVMAdmin", "/storage:bob@pve:PVEDatastoreAdmin")
    assert await post(bob, "lxc", **params) == 403
    bob = await bob_with(node, "/:bob@pve:Administrator")
    assert await post(bob, "lxc", **params, restore=1) == 400
    assert await post(bob, "lxc", **params) == 200
    await shows(bob, "/machines/100/availability", "Stopped (with failover)")


async def test_another_users_failure_is_shown_without_its_details(node: Alone) -> None:
    await node.write(FILE, "name: web\n")
    upid = "UPID:alpha:00000001:00000001:00000001:qmstart:100:eve@pve:"
    task = TaskState(upid, "alpha", 1, 1, 1, "qmstart", "100", "eve@pve", 2, "No /srv/hush.", cause="Job hush")
    node.daemon.task_board.failures.add(task)
    page = await (await bob_with(node, "/vms/100:bob@pve:PVEVMAdmin")).page("/machines/100")
    assert "Start of web (100) failed" in page and not re.search("hush|eve(@|%40)|UPID", page)
    assert "/srv/hush" in await Reader(node, "root@pam").page("/machines/100")
