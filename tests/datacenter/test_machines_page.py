"""The Guests page over a real daemon with a simulated hypervisor."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from datacenter import gateway
from tests.datacenter.dialog_form import save
from tests.datacenter.guest_list import listed, wait_for_statuses
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone
from tests.waiting import until_shown

PLACE, CREATE, ROOT = "/datacenter/machines", "/create/vm", "root@pam"
ONE = {"node": "alpha", "vmid": "100"}


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("storage.cfg", f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent images\n")
        yield started
        await gateway.client().close()


async def dialog(root: Reader) -> str:
    """The one that makes a machine, once the storage has been measured."""
    return await until_shown(lambda: root.page(CREATE), '<option value="vm"')


async def test_a_machine_is_made_started_stopped_and_removed(node: Alone) -> None:
    root = Reader(node, ROOT)
    assert await listed(root) == {}
    assert '<option value="vm"' in await dialog(root)
    await save(root, CREATE, name="web", system="", storage="vm", size="1", memory="512", start=[])
    await wait_for_statuses(root, {100: "stopped"})
    assert (await listed(root))[100]["name"] == "web"
    config = node.daemon.local_store.tree.read("nodes/alpha/qemu-server/100.conf")
    assert config is not None and b"scsi0: vm:100/vm-100-disk-0.qcow2,discard=on,size=1G" in config
    assert (await root.post("/machines/100/life/start", **ONE)).status_code == 200
    await wait_for_statuses(root, {100: "running"})
    assert (await root.post(f"{PLACE}/many/stop", vmids="100")).status_code == 200
    await wait_for_statuses(root, {100: "stopped"})
    assert (await root.post(f"{PLACE}/many/remove", vmids="100")).status_code == 200
    await wait_for_statuses(root, {})
    assert "/removed/restore?" in await root.page(f"{PLACE}/removed")


@pytest.mark.parametrize(
    ("old", "new"), [("machines", "machines"), ("maintenance", "cluster"), ("bridges", "networks")]
)
async def test_former_subpages_redirect(visitor: Any, old: str, new: str) -> None:
    assert (await visitor.get(f"{PLACE}/{old}")).headers["Location"] == f"/datacenter/{new}"


async def test_a_machine_whose_making_was_cut_off_is_unlocked_and_removed(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/100.conf", "lock: create\nname: half\n")
    root = Reader(node, ROOT)
    assert "/life/unlock" in await root.page("/menus/guests/100")
    assert (await root.post("/machines/100/life/unlock", **ONE)).status_code == 200
    await wait_for_statuses(root, {100: "stopped"})
