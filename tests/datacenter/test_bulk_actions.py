"""Bulk actions on the Guests page, over a real daemon."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control.task_requests import TaskList
from datacenter import gateway
from tests.datacenter.guest_list import listed, wait_for_statuses
from tests.datacenter.reader import Reader, text
from tests.node.alone import Alone, alone
from tests.waiting import until, until_shown

PLACE, MANY = "/datacenter/machines", "/datacenter/machines/many"
EVERY = "100.101.102"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        for vmid, name in ((100, "web"), (101, "mail"), (102, "db")):
            await started.write(f"nodes/alpha/qemu-server/{vmid}.conf", f"name: {name}\ntags: old;{name}\n")
        yield started
        await gateway.client().close()


@pytest.fixture
def root(node: Alone) -> Reader:
    return Reader(node, "root@pam")


def config(node: Alone, vmid: int) -> str:
    found = node.daemon.local_store.tree.read(f"nodes/alpha/qemu-server/{vmid}.conf")
    return found.decode() if found is not None else ""


async def test_selected_guests_start_and_running_ones_are_skipped(root: Reader) -> None:
    assert (await root.post(f"{MANY}/start", vmids="100")).status_code == 200
    await wait_for_statuses(root, {100: "running", 101: "stopped", 102: "stopped"})
    dialog = await root.page(f"{MANY}/start?vmids={EVERY}")
    assert "101 mail" in dialog and "102 db" in dialog and "web" not in dialog
    assert "1 selected guest is skipped" in dialog
    assert (await root.post(f"{MANY}/start", vmids="101-102")).status_code == 200
    await wait_for_statuses(root, dict.fromkeys((100, 101, 102), "running"))


async def test_an_invalid_value_is_reported_once_at_its_field(root: Reader) -> None:
    answer = await root.post(f"{MANY}/snapshot", vmids=EVERY, snapname="no spaces")
    assert answer.status_code == 422 and text(answer).count("<p ") == 1
    assert 'data-field="snapname"' in text(answer)


async def test_the_guests_of_a_node_are_backed_up_by_one_task(node: Alone, root: Reader, tmp_path: Path) -> None:
    await node.write("storage.cfg", f"dir: vault\n\tpath {tmp_path / 'vault'}\n\tcontent backup\n")
    await until_shown(lambda: root.page(f"{MANY}/backup?vmids={EVERY}"), 'value="vault"')
    answer = await root.post(f"{MANY}/backup", vmids="100.102", storage="vault", mode="snapshot", compress="0")
    assert answer.status_code == 200, text(answer)

    async def both_have_backups():
        return [vmid for vmid, each in (await listed(root)).items() if "backup_s" in each] == [100, 102]

    await until(both_have_backups)
    assert [task.type for task in await node.ask(TaskList())].count("vzdump") == 1


async def test_tags_are_added_and_removed_and_other_tags_stay(node: Alone, root: Reader) -> None:
    assert (await root.post(f"{MANY}/tag", vmids=EVERY, tags="shop")).status_code == 200
    assert "tags: old;shop;web" in config(node, 100) and "tags: mail;old;shop" in config(node, 101)
    assert (await root.post(f"{MANY}/untag", vmids="100", tags="old shop web")).status_code == 200
    assert "tags" not in config(node, 100)


async def test_a_guest_that_fails_is_named_and_does_not_stop_the_others(node: Alone, root: Reader) -> None:
    await node.write("nodes/alpha/qemu-server/101.conf", "name: mail\nprotection: 1\n")
    answer = await root.post(f"{MANY}/remove", vmids=EVERY)
    said = text(answer)
    assert answer.status_code == 422 and "VM 101 (mail)" in said and "(web)" not in said
    await until(lambda: not (config(node, 100) or config(node, 102)))
    assert config(node, 101)


async def test_guests_that_the_user_may_not_see_are_not_changed(node: Alone) -> None:
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nacl:1:/vms/100:bob@pve:PVEVMUser:\n")
    bob = Reader(node, "bob@pve")
    page = await bob.page(PLACE)
    assert [*await listed(bob)] == [100]
    assert "/many/start" in page and "/many/remove" not in page
    assert (await bob.post(f"{MANY}/tag", vmids="101", tags="x")).status_code == 422
    assert "tags: old;mail" in config(node, 101)


async def test_an_unknown_action_is_not_found(root: Reader) -> None:
    assert (await root.get(f"{MANY}/explode", vmids="100")).status_code == 404
