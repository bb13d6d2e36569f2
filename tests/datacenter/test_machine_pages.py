"""The pages of one machine over a real daemon with a simulated hypervisor."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control.guest_requests import ChangeGuest
from cluster.errors import Forbidden
from cluster.hypervisor.simulated import address_of
from datacenter import gateway
from datacenter.machines.actions import POWER
from tests.datacenter.guest_list import listed, wait_for_statuses
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone
from tests.waiting import until, until_shown

ROOT, ONE = "root@pam", {"node": "alpha", "vmid": "100"}
WEB = (
    "name: web\ncores: 2\nmemory: 512\ntags: shop;blue\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n"
    "ipconfig0: ip=192.0.2.7/24\ndescription: bought <b>2026</b>\n"
)


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("nodes/alpha/qemu-server/100.conf", WEB)
        yield started
        await gateway.client().close()


async def shown(reader: Reader, path: str, words: str) -> str:
    """The page, once it says that: work goes on as a task."""
    return await until_shown(lambda: reader.page(path), words)


async def test_the_summary_shows_a_stopped_guests_size_address_and_notes(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/100.conf", WEB + "scsi0: vm:100/vm-100-disk-0.qcow2,size=1G\n")
    answer = await Reader(node, ROOT).get("/machines/100")
    page = answer.content.decode()
    assert answer.status_code == 200
    for words in ("web", "Stopped", "192.0.2.7", "vmbr0", "1.0 GiB", "shop", "512 MiB"):
        assert words in page, words
    assert "bought <b>2026</b>" in page  # sanitized Markdown


async def test_the_page_shows_what_a_guest_waits_for_at_boot(node: Alone) -> None:
    node.daemon.guests.watcher.show_waiting({100: "Waiting for storage nas."})
    page = await shown(Reader(node, ROOT), "/machines/100", "Waiting")
    assert re.search("Start at boot</dt>.*Waiting for storage nas.", page)


def enabled_actions(html: str) -> set[str]:
    return set(re.findall(r'/life/([\w-]+)"[^>]* hx-target="#dialog-slot">', html))


async def test_the_page_and_the_menu_offer_the_power_actions_that_fit_the_status(node: Alone) -> None:
    root, power = Reader(node, ROOT), {each.name for each in POWER}
    running = {"shutdown", "reboot", "suspend", "hibernate", "stop", "reset"}
    for act, status, offered in (
        ("start", "running", running),
        ("suspend", "paused", {"resume", "stop"}),
        ("resume", "running", running),
        ("stop", "stopped", {"start"}),
    ):
        assert "VM 100 (web)" in await root.page(f"/machines/100/life/{act}")
        assert (await root.post(f"/machines/100/life/{act}", **ONE)).status_code == 200
        await wait_for_statuses(root, {100: status})
        for path in ("/machines/100", "/menus/guests/100"):
            assert enabled_actions(await root.page(path)) & power == offered


async def test_a_template_offers_clone_and_an_auditor_gets_no_actions(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/101.conf", "name: base\ntemplate: 1\n")
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nacl:1:/vms/100:bob@pve:PVEAuditor:\n")
    page = await Reader(node, ROOT).page("/machines/101")
    assert enabled_actions(page) == {"clone", "migrate", "backup", "remove"} and "/101/console" not in page
    page = await Reader(node, "bob@pve").page("/machines/100")
    assert enabled_actions(page) == set() and "/100/console" not in page
    assert "Requires VM.PowerMgmt" in page


async def test_a_page_that_is_current_is_not_sent_again(node: Alone) -> None:
    root = Reader(node, ROOT)
    mark = re.search(r'id="shown">\s*<input type="hidden" name="mark" value="(\w+)">', await root.page("/machines/100"))
    assert mark is not None
    assert (await root.get("/machines/100", mark=mark[1])).status_code == 204
    assert (await root.get("/machines/999", mark=mark[1])).headers["HX-Redirect"] == "/datacenter/machines"


async def test_a_removed_machine_leaves_its_page_and_the_search_index(node: Alone) -> None:
    root = Reader(node, ROOT)
    assert "100 web" in await root.page("/datacenter/palette/index")
    root.headers["HX-Current-URL"] = "https://testserver/machines/100/options"
    answer = await root.post("/machines/100/life/remove", **ONE)
    assert answer.headers["HX-Redirect"] == "/datacenter/machines"

    async def is_unlisted():
        return "100 web" not in await root.page("/datacenter/palette/index")

    await until(is_unlisted)
    assert (await root.get("/machines/100")).status_code == 404


async def test_the_search_index_has_the_guests_and_actions_that_its_user_may_use(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/101.conf", "name: mail\n")
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nacl:1:/vms/101:bob@pve:PVEVMUser:\n")
    bob = Reader(node, "bob@pve")
    index = await bob.page("/datacenter/palette/index")
    assert "101 mail" in index and "100 web" not in index
    assert "life/start" in index and "life/migrate" not in index
    assert (await bob.get("/machines/101")).status_code == 200
    assert (await bob.get("/machines/100")).status_code == 404


async def test_a_running_vm_shows_its_address_and_a_screenshot_to_users_with_console_access(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/100.conf", WEB + "agent: 1\n")
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nacl:1:/vms/100:bob@pve:PVEAuditor:\n")
    root = Reader(node, ROOT)
    await root.post("/machines/100/life/start", **ONE)
    await shown(root, "/machines/100/screenshot", "data:image/png;base64,iVBOR")
    assert "data:image" not in await Reader(node, "bob@pve").page("/machines/100/screenshot")
    await shown(root, "/machines/100", address_of(100, 0))
    assert (await listed(root))[100]["addresses"] == [address_of(100, 0)]


async def test_nobody_gets_the_disk_of_a_machine_that_is_not_theirs(node: Alone) -> None:
    rights = "acl:1:/vms/100:bob@pve:PVEVMAdmin:\nacl:1:/storage:bob@pve:PVEDatastoreUser:\n"
    await node.write("user.cfg", f"user:bob@pve:1:0::::::\n{rights}")
    with pytest.raises(Forbidden, match="Datastore.Allocate"):
        await node.ask(ChangeGuest(100, {"scsi1": "local:101/vm-101-disk-0.raw"}, user="bob@pve"))


async def test_hibernate_powers_the_vm_off_and_keeps_its_state(node, tmp_path):
    root = Reader(node, ROOT)
    await node.write("storage.cfg", f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent images\n")
    await node.write("nodes/alpha/qemu-server/100.conf", f"{WEB}vmstatestorage: vm\n")
    await until(lambda: node.daemon.storages.room("vm"))
    for act in ("start", "hibernate"):
        assert (await root.post(f"/machines/100/life/{act}", **ONE)).status_code == 200
        await until(lambda: all(task.status == "OK" for task in node.daemon.tasks.list()))
    assert b"lock: suspended" in node.daemon.local_store.tree.read("nodes/alpha/qemu-server/100.conf")
