"""A node's storages: measured in the background, whatever they do, and changed through the store."""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest

from cluster.control.access_requests import AclChange, UserAdd
from cluster.control.storage_requests import (
    PoolAdd,
    PoolChange,
    PoolRemove,
    Pools,
    StorageAdd,
    StorageChange,
    StorageRemove,
    Storages,
    VolumeAllocate,
    VolumeList,
    VolumeRemove,
    VolumeShow,
)
from cluster.control.store_requests import StoreRead
from cluster.errors import Changed, Conflict, Forbidden, NotFound, Unavailable
from cluster.node.status.schedule import BEAT_S
from cluster.node.storage.listing import rows
from cluster.replica.operations import Mkdir, Write
from lab import processes
from tests.node.alone import Alone, alone
from tests.storage.mute import mute
from tests.waiting import until

ROOT, ALICE = "root@pam", "alice@pve"
SOON_S = 30.0


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as started:
        yield started


def state(node: Alone, name: str) -> dict[str, Any]:
    """As it is told now."""
    shown = node.daemon.publisher.state
    assert shown is not None
    return next((each for each in rows(node.daemon.storages.all(), shown.nodes) if each["storage"] == name), {})


async def once(node: Alone, name: str, holds: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    """The storage's state as soon as that holds of it."""
    await until(lambda: holds(state(node, name)), f"{name} is {state(node, name)}")
    return state(node, name)


async def test_a_storage_is_measured_as_soon_as_it_is_defined(node: Alone, tmp_path: Path) -> None:
    settings = {"path": str(tmp_path / "data"), "content": "iso,images"}
    await node.ask(StorageAdd(ROOT, "data", "dir", settings))
    found = await once(node, "data", lambda one: one["active"])
    disk = shutil.disk_usage(tmp_path)
    assert found["total"] == disk.total and 0 < found["avail"] <= found["total"] - found["used"]
    assert sorted(each.name for each in (tmp_path / "data").iterdir()) == ["images", "template"]
    await node.ask(StorageChange(ROOT, "data", {"disable": "1"}))
    assert (await once(node, "data", lambda one: not one["active"]))["reason"] == "The storage is disabled."


async def test_what_is_not_mounted_is_not_the_folder_below_it(node: Alone, tmp_path: Path) -> None:
    settings = {"path": str(tmp_path / "data"), "is_mountpoint": "yes"}
    await node.ask(StorageAdd(ROOT, "data", "dir", settings))
    found = await once(node, "data", lambda one: "mounted" in one["reason"])
    assert found["reason"] == f"Nothing is mounted at {tmp_path / 'data'}."
    assert not (tmp_path / "data").exists()


@pytest.mark.root
async def test_a_storage_that_hangs_in_the_kernel_holds_up_nobody(node: Alone, tmp_path: Path) -> None:
    def asking() -> list[str]:
        words = (processes.command(pid) for pid in processes.children(os.getpid()))
        return [command for command in words if "nas" in command]

    with mute(tmp_path / "nas") as share:
        await node.ask(StorageAdd(ROOT, "nas", "dir", {"path": str(tmp_path / "nas"), "is_mountpoint": "yes"}))
        found = await once(node, "nas", lambda one: one["reason"] == "The storage is not responding.")
        assert (found["active"], found["total"]) == (False, 0)
        since_s, began_s = found["since_s"], time.time()
        await node.ask(StorageAdd(ROOT, "data", "dir", {"path": str(tmp_path / "data")}))
        assert (await once(node, "data", lambda one: one["active"]))["since_s"] >= began_s
        beat_s = _told_s(node)
        await until(lambda: _told_s(node) > beat_s + BEAT_S, "the node's figures stand still")
        assert len(asking()) == 1, "there is one process that waits, however often the storage was to be measured"
        assert state(node, "nas")["since_s"] == since_s
        share.end()
        gone = await once(node, "nas", lambda one: one["reason"] != "The storage is not responding.")
        assert gone["reason"] == f"Nothing is mounted at {tmp_path / 'nas'}."
    await until(lambda: not asking(), "who waited still does")


def _told_s(node: Alone) -> float:
    sample = node.daemon.board.card(node.daemon.local_store.replica.node_id).sample
    return sample.time_s if sample is not None else 0.0


async def test_a_storage_leaves_with_its_secrets_its_rights_and_its_places_in_pools(node: Alone) -> None:
    await node.write("storage.cfg", "pbs: vault\n\tserver 10.0.0.8\n\tdatastore a\n\n# ours\ndir: data\n\tpath /srv\n")
    await node.change(Mkdir("priv/storage", parents=True), Write("priv/storage/vault.pw", b"secret"))
    await node.ask(PoolAdd(ROOT, "office"))
    await node.ask(PoolChange(ROOT, "office", storage=["vault"]))
    await node.ask(UserAdd(ROOT, ALICE))
    await node.ask(AclChange(ROOT, "/storage/vault", ["PVEDatastoreUser"], users=[ALICE]))
    assert [each["storage"] for each in await node.ask(Storages(ALICE))] == ["vault"]
    await node.ask(StorageRemove(ROOT, "vault"))
    assert bytes((await node.ask(StoreRead("storage.cfg")))["data"]) == b"# ours\ndir: data\n\tpath /srv\n"
    with pytest.raises(NotFound):
        await node.ask(StoreRead("priv/storage/vault.pw"))
    assert (await node.ask(Pools(ROOT)))[0]["storages"] == []
    assert b"vault" not in bytes((await node.ask(StoreRead("user.cfg")))["data"])


async def test_a_change_made_on_what_somebody_else_has_changed_is_refused(node: Alone) -> None:
    digest = (await node.ask(Storages(ROOT)))[0]["digest"]
    await node.ask(StorageChange(ROOT, "local", {"content": "iso"}, digest=digest))
    with pytest.raises(Changed, match="detected modified configuration"):
        await node.ask(StorageChange(ROOT, "local", {"content": "backup"}, digest=digest))


async def test_who_puts_something_in_a_pool_must_be_allowed_to_give_rights_on_it(node: Alone) -> None:
    await node.ask(UserAdd(ROOT, ALICE))
    await node.ask(PoolAdd(ROOT, "office"))
    await node.ask(AclChange(ROOT, "/pool/office", ["PVEPoolAdmin"], users=[ALICE]))
    with pytest.raises(Forbidden, match="/storage/local"):
        await node.ask(PoolChange(ALICE, "office", storage=["local"]))
    await node.ask(AclChange(ROOT, "/storage/local", ["PVEDatastoreAdmin"], users=[ALICE]))
    await node.ask(PoolChange(ALICE, "office", storage=["local"]))
    with pytest.raises(Conflict, match="is not empty"):
        await node.ask(PoolRemove(ALICE, "office"))
    with pytest.raises(Forbidden):
        await node.ask(PoolAdd(ALICE, "mine"))
    with pytest.raises(Forbidden):
        await node.ask(StorageAdd(ALICE, "mine", "dir", {"path": "/srv"}))


# --- volumes ----------------------------------------------------------------------------------------------------------


async def test_volumes_are_made_listed_and_removed_by_a_task(node: Alone) -> None:
    volid = await node.ask(VolumeAllocate(ROOT, "local", 100, 1 << 30, "qcow2"))
    assert volid == "local:100/vm-100-disk-0.qcow2"
    (found,) = await node.ask(VolumeList(ROOT, "local"))
    assert (found["volid"], found["content"], found["size"], found["guest"]) == (volid, "images", 1 << 30, 100)
    upid = (await node.ask(VolumeRemove(ROOT, "local", "100/vm-100-disk-0.qcow2")))["upid"]
    ended = await node.daemon.tasks.wait(upid, SOON_S)
    assert (ended.type, ended.id, ended.status) == ("imgdel", "100@local", "OK")
    assert await node.ask(VolumeList(ROOT, "local")) == []


async def test_an_image_that_a_guest_s_configuration_names_is_not_removed(node: Alone) -> None:
    await node.ask(VolumeAllocate(ROOT, "local", 101, 1 << 20, "raw"))
    config = "rootfs: local:101/vm-101-disk-0.raw,size=1M\n"
    await node.change(Mkdir("nodes/alpha/lxc", parents=True), Write("nodes/alpha/lxc/101.conf", config.encode()))
    assert [each["content"] for each in await node.ask(VolumeList(ROOT, "local", "rootdir"))] == ["rootdir"]
    assert await node.ask(VolumeList(ROOT, "local", "images")) == []
    with pytest.raises(Conflict, match="is used by CT 101"):
        await node.ask(VolumeRemove(ROOT, "local", "101/vm-101-disk-0.raw"))


async def test_who_may_see_a_storage_sees_its_files_and_the_images_of_own_guests(node: Alone) -> None:
    for guest in (100, 101):
        await node.ask(VolumeAllocate(ROOT, "local", guest, 1 << 20, "raw"))
    await once(node, "local", lambda one: one["active"])  # its folders are there
    (node.daemon.options.local_storage / "template/iso/a.iso").write_bytes(b"disc")
    await node.ask(UserAdd(ROOT, ALICE))
    with pytest.raises(Forbidden):
        await node.ask(VolumeList(ALICE, "local"))
    await node.ask(AclChange(ROOT, "/storage/local", ["PVEDatastoreUser"], users=[ALICE]))
    await node.ask(AclChange(ROOT, "/vms/101", ["PVEVMAdmin"], users=[ALICE]))
    found = await node.ask(VolumeList(ALICE, "local"))
    assert [each["volid"] for each in found] == ["local:101/vm-101-disk-0.raw", "local:iso/a.iso"]
    for request in (VolumeShow(ALICE, "local", "100/vm-100-disk-0.raw"), VolumeRemove(ALICE, "local", "iso/a.iso")):
        with pytest.raises(Forbidden):
            await node.ask(request)


async def test_a_storage_that_is_not_there_is_not_asked(node: Alone) -> None:
    await node.ask(StorageAdd(ROOT, "nas", "nfs", {"server": "10.0.0.9", "export": "/srv"}))
    await once(node, "nas", lambda one: "mounted" in one["reason"])
    with pytest.raises(Unavailable, match="'nas' is not available on node 'alpha'. Nothing is mounted"):
        await node.ask(VolumeList(ROOT, "nas"))
