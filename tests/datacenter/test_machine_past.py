"""The tabs Snapshots, History, Tasks and Permissions of a machine's page, over a real daemon."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from datacenter import gateway
from datacenter.machines.history import differences, settings_in
from datacenter.machines.snapshots import in_tree
from tests.datacenter.dialog_form import save
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone
from tests.waiting import until_shown

FILE, PLACE = "nodes/alpha/qemu-server/100.conf", "/machines/100"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write(FILE, "name: web\ncores: 2\n")
        yield started
        await gateway.client().close()


@pytest.fixture
def root(node: Alone) -> Reader:
    return Reader(node, "root@pam")


async def shown(root: Reader, tab: str, words: str) -> str:
    """The tab, once it says that: work goes on as a task."""
    return await until_shown(lambda: root.page(f"{PLACE}/{tab}"), words)


def test_snapshots_stand_below_the_one_they_were_taken_after() -> None:
    told = [
        {"name": "a"}, {"name": "c", "parent": "b"}, {"name": "b", "parent": "a"}, {"name": "d", "parent": "a"},
        {"name": "lone", "parent": "gone"}, {"name": "ring", "parent": "ring"}, {"name": "current", "parent": "c"},
    ]  # fmt: skip
    found = [(row["name"], steps) for row, steps in in_tree(told)]
    assert found == [("a", 0), ("b", 1), ("c", 2), ("current", 3), ("d", 1), ("lone", 0), ("ring", 0)]


async def test_a_snapshot_is_taken_gone_back_to_described_and_deleted(node: Alone, root: Reader) -> None:
    assert "No snapshots" in await root.page(f"{PLACE}/snapshots")
    given = {"snapname": "before-update", "description": "as it was"}
    assert (await root.post(f"{PLACE}/snapshots/take", **given)).status_code == 200
    page = await shown(root, "snapshots", "/snapshots/back?")
    assert "before-update" in page and "as it was" in page and "Current state" in page
    assert (await root.post(f"{PLACE}/snapshots/back", snapname="before-update")).status_code == 200
    await shown(root, "tasks", "Roll Back Snapshot 100")
    described = await root.post(f"{PLACE}/snapshots/describe", snapname="before-update", description="well")
    assert described.status_code == 200
    await shown(root, "snapshots", "well")
    assert (await root.post(f"{PLACE}/snapshots/delete", snapname="before-update")).status_code == 200
    await shown(root, "snapshots", "No snapshots")


async def test_a_setting_is_put_back_from_the_history(node: Alone, root: Reader) -> None:
    await save(root, f"{PLACE}/hardware/edit-cores?key=cores", cores="8")
    page = await root.page(f"{PLACE}/history")
    assert "Guest created" in page
    found = re.search(r'hx-get="(/machines/100/history/return\?[^"]*cores[^"]*)"', page)
    assert found is not None
    dialog = await root.page(found[1].replace("&amp;", "&"))
    assert "cores: 8 → 2" in dialog
    revision = re.search(r'name="revision" value="([^"]+)"', dialog)
    assert revision is not None
    answer = await root.post(f"{PLACE}/history/return", key="cores", revision=revision[1], before="2")
    assert answer.status_code == 200
    config = node.daemon.local_store.tree.read(FILE)
    assert config is not None and b"cores: 2" in config


def test_what_waits_counts_when_it_was_changed_and_snapshots_do_not() -> None:
    before = settings_in(b"#a note\ncores: 2\nmemory: 512\ncipassword: x\n")
    after = settings_in(
        b"#a note\ncores: 2\nmemory: 512\nparent: base\n[PENDING]\ndelete: cores\nmemory: 1024\n[base]\nx: 1\n"
    )
    assert before["description"] == "a note"
    assert [(one["key"], one["before"], one["after"]) for one in differences(before, after, after)] == [
        ("cores", "2", ""), ("memory", "512", "1024"),
    ]  # fmt: skip


def test_a_disk_is_not_put_back_but_what_is_said_of_the_same_one_is() -> None:
    one, other = "vm:100/a.qcow2,size=1G", "vm:100/b.qcow2,size=1G"
    assert [each["may_return"] for each in differences({"scsi0": one}, {"scsi0": other}, {"scsi0": other})] == [False]
    same = {"scsi0": f"{one},ssd=1"}
    assert [each["may_return"] for each in differences({"scsi0": one}, same, same)] == [True]


async def test_a_role_is_given_on_one_machine_and_taken_away(node: Alone, root: Reader) -> None:
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nuser:al@pve:1:0::::::\nacl:1:/vms:al@pve:PVEAuditor:\n")
    page = await root.page(f"{PLACE}/permissions")
    assert "al@pve" in page and "bob@pve" not in page
    given = {"vmid": "100", "who": "user:bob@pve", "roleid": "PVEVMUser"}
    assert (await root.post(f"{PLACE}/permissions/add", **given)).status_code == 200
    assert "bob@pve" in await root.page(f"{PLACE}/permissions")
    assert "100 web" in await Reader(node, "bob@pve").page("/datacenter/palette/index")
    assert (await root.post(f"{PLACE}/permissions/remove", **given)).status_code == 200
    assert "bob@pve" not in await root.page(f"{PLACE}/permissions")


async def test_history_is_offered_to_whoever_may_read_the_configuration(node: Alone) -> None:
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nacl:1:/vms/100:bob@pve:PVEVMUser:\n")
    bob = Reader(node, "bob@pve")
    page = await bob.page(f"{PLACE}/permissions")
    assert "/machines/100/history" not in page and "/machines/100/tasks" in page
    assert (await bob.get(f"{PLACE}/history")).status_code == 403
