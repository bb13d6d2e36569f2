"""Notifications and guest names over a real daemon: bulk actions, refusals and permissions."""

from __future__ import annotations

import json
import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control.guest_requests import GuestConfig
from datacenter import gateway
from datacenter.machines import bulk
from datacenter.tasks import receipts
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone

USERS = "user:alice@pve:1:0::::::\nuser:bob@pve:1:0::::::\nrole:Watcher:Sys.Audit:\nacl:1:/:alice@pve:Watcher:\n"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("user.cfg", USERS)
        await started.write("nodes/alpha/qemu-server/100.conf", "name: payroll\n")
        await started.write("nodes/alpha/qemu-server/101.conf", "name: broken\nscsi0: local:101/vm-101-disk-0.raw\n")
        yield started
        await gateway.client().close()


async def finished(node: Alone, path: str, **fields: str) -> str:
    """Returns the URL of the result."""
    receipt = json.loads((await Reader(node, "root@pam").post(path, **fields)).headers[receipts.HEADER])["receipt"]
    for task in receipts.unpack(receipt):
        await node.daemon.tasks.wait(task.upid, 30)
    return f"/tasks/{receipt}/result"


async def test_a_bulk_action_has_one_notification_that_names_each_failure(node: Alone) -> None:
    url = await finished(node, "/datacenter/machines/many/start", vmids="100.101")
    notice = (await Reader(node, "root@pam").get(url)).json()
    assert (notice["level"], notice["title"], notice["pending"]) == ("bad", "Start VM: 1 of 2 tasks failed", False)
    assert notice["details"][0]["text"].startswith("Start of broken (101) failed: ")
    of_another_user = await Reader(node, "bob@pve").page(url)
    assert "failed" not in of_another_user and "broken" not in of_another_user


async def test_a_deleted_guest_keeps_its_name_but_only_for_users_with_vm_audit(node: Alone) -> None:
    await Reader(node, "root@pam").post("/datacenter/machines/many/tag", vmids="100", tags="old")
    url = await finished(node, "/machines/100/life/remove")
    root, alice = Reader(node, "root@pam"), Reader(node, "alice@pve")
    lists = ("/datacenter/events", "/datacenter/events/file.json", "/datacenter/tasks", "/nodes/alpha/tasks")
    for path in (url, url.removesuffix("/result"), *lists):
        assert "payroll" in await root.page(path), path
        assert "payroll" not in await alice.page(path), path
    assert "Changed tags of payroll (100)" in await root.page("/datacenter/events", search="payroll")
    assert "No matching events" in await alice.page("/datacenter/events", search="payroll")


async def test_a_refused_immediate_action_becomes_a_notification(node: Alone) -> None:
    await node.write("user.cfg", USERS + "acl:1:/:bob@pve:PVEAuditor:\n")
    bob = Reader(node, "bob@pve")
    bob.headers["HX-Target"] = "dialog-slot"
    notice = json.loads((await bob.post("/machines/100/life/start")).headers[receipts.HEADER])
    assert (notice["level"], notice["title"]) == ("bad", "VM 100 (payroll): Start failed")
    assert "VM.PowerMgmt" in notice["details"][0]["text"]


async def test_an_invalid_or_forgotten_receipt_ends_the_polling(node: Alone) -> None:
    root = Reader(node, "root@pam")
    for receipt in ("nonsense", "ü", "UPID:alpha", "UPID:former:1:1:1:qmstart:100:root@pam:"):
        assert (await root.get(f"/tasks/{receipt}/result")).status_code == 404
    notice = (await root.get("/tasks/UPID:alpha:1:1:1:qmstart:100:root@pam:/result")).json()
    assert (notice["level"], notice["pending"]) == ("warning", False)


async def test_the_receipt_of_a_thousand_tasks_fits_into_a_proxys_header_buffer(node: Alone) -> None:
    upids = {f"UPID:alpha:1:1:{vmid % 29:X}:qmstart:{vmid * 7919}:root@pam:" for vmid in range(1, 1001)}
    receipt = receipts.pack(upids)
    assert len(receipt) <= 1024
    assert {task.upid for task in receipts.unpack(receipt)} == upids
    after_restart = (await Reader(node, "root@pam").get(f"/tasks/{receipt}0/result")).json()
    assert (after_restart["level"], after_restart["pending"]) == ("warning", False)


async def test_tags_are_removed_from_a_range_of_guests_in_any_case_and_reported(node: Alone) -> None:
    root = Reader(node, "root@pam")
    for vmid in range(200, 204):
        await node.write(f"nodes/alpha/qemu-server/{vmid}.conf", "tags: prod\n")
    response = await root.post("/datacenter/machines/many/untag", vmids="x.9-.200-202", tags="Prod")
    configs = [await node.ask(GuestConfig(vmid)) for vmid in range(200, 204)]
    assert [each["values"].get("tags") for each in configs] == [None, None, None, "prod"]
    assert json.loads(response.headers[receipts.HEADER])["title"] == "Remove tags finished"


async def test_a_slow_bulk_action_continues_with_the_remaining_guests(node: Alone, monkeypatch: Any) -> None:
    monkeypatch.setattr(bulk, "BATCH_S", 0)
    root, url = Reader(node, "root@pam"), "/datacenter/machines/many/start"
    first = await root.post(url, vmids="100-101")
    assert ":qmstart:100:" in first.headers[receipts.HEADER]
    assert b'name="vmids" value="101"' in first.content and f'hx-post="{url}"'.encode() in first.content
    last = await root.post(url, vmids="101", continued="1", refused="100")
    assert ":qmstart:101:" in last.headers[receipts.HEADER]
    assert "HX-Retarget" not in last.headers, "the dialog stays open with the earlier failures"


def selection(response: Any) -> str:
    return str(re.findall(r'name="vmids" value="([^"]*)"', response.content.decode())[0])


async def test_a_guest_that_the_dialog_skips_is_not_deleted_when_it_stops(node: Alone) -> None:
    root, url = Reader(node, "root@pam"), "/datacenter/machines/many"
    await finished(node, f"{url}/start", vmids="100")
    dialog = await root.get(f"{url}/remove?vmids=100-101")
    assert b"1 selected guest is skipped" in dialog.content
    await finished(node, f"{url}/stop", vmids="100")
    await finished(node, f"{url}/remove", vmids=selection(dialog))
    assert (await node.ask(GuestConfig(100)))["values"]["name"] == "payroll"


async def test_submitting_again_repeats_only_the_refused_guests(node: Alone) -> None:
    await node.write("user.cfg", f"{USERS}acl:1:/vms/100:bob@pve:PVEVMAdmin:\nacl:1:/vms/101:bob@pve:PVEAuditor:\n")
    bob, url = Reader(node, "bob@pve"), "/datacenter/machines/many/tag"
    assert selection(await bob.post(url, vmids="100-101", tags="new")) == "101"
    assert selection(await bob.post(url, vmids="101", tags="new", refused="100")) == "100-101"


async def test_a_guest_that_is_locked_after_the_dialog_opened_is_reported(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/101.conf", "lock: backup\n")
    response = await Reader(node, "root@pam").post("/datacenter/machines/many/tag", vmids="100-101", tags="new")
    assert b"Skipped, because its state has changed." in response.content
    assert selection(response) == "101"
