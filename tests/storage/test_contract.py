"""The driver contract on a directory, on Ceph RBD, and on CephFS through FUSE."""

import asyncio
import os

import pytest

from cluster.errors import Unavailable
from cluster.process.pool import ProcessPool
from cluster.storage import definition, secrets
from cluster.storage.ceph.protocol import needs_msgr2, with_msgr2_ports
from cluster.storage.shares import mounting
from demo.visitor import eventually
from tests.ceph import cephfs_settings, rbd_settings, running_ceph
from tests.node.guests.volume_sequences import Sequence
from tests.storage.contract import DiskContract, FileContract
from tests.storage.driver import Driver

pytestmark = pytest.mark.slow


def storage_of(settings, runtime):
    keyring = settings.pop("keyring", "").encode()
    text = f"{settings.pop('type')}: tested\n" + "".join(f"\t{key} {value}\n" for key, value in settings.items())
    return secrets.with_secrets(definition.storages(text.encode())[1], lambda _path: keyring, str(runtime))


@pytest.fixture(scope="module")
def ceph():
    with running_ceph() as ceph:
        yield ceph


@pytest.fixture(scope="class")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("contract")


class TestDirectory(DiskContract, FileContract):
    @pytest.fixture(scope="class")
    @staticmethod
    def driver(folder):
        (folder / "storage").mkdir()
        settings = {"type": "dir", "path": folder / "storage", "content": "images,snippets"}
        with Driver(storage_of(settings, folder / "run"), folder) as driver:
            yield driver


class TestRbd(DiskContract):
    @pytest.fixture(scope="class")
    @staticmethod
    def driver(ceph, folder):
        with Driver(storage_of(rbd_settings(ceph), folder / "run"), folder) as driver:
            yield driver


@pytest.mark.parametrize(("cause", "message"), [("quota", "raise its quota"), ("osd", "set-full-ratio")])
def test_a_full_rbd_pool_is_named_and_space_can_be_freed(ceph, tmp_path, cause, message):
    def is_full():
        return any(
            "full" in each["flags_names"] for each in ceph.command("osd dump")["pools"] if each["pool_name"] == cause
        )

    def set_ratios(*ratios):
        for level, ratio in zip(("nearfull", "backfillfull", "full"), ratios, strict=True):
            ceph.command(f"osd set-{level}-ratio", ratio=ratio)

    ceph.add_pool(cause)
    storage = storage_of(rbd_settings(ceph, pool=cause), tmp_path)
    with Driver(storage, tmp_path) as driver:
        name = driver.new_disk("write 0 4M")
        driver("snapshot", name=name, act="create", snapshot="old")
    if cause == "quota":
        ceph.command("osd pool set-quota", pool=cause, field="max_bytes", val="1024")
    else:
        set_ratios(0.00001, 0.00001, 0.00001)
    try:
        eventually("the pool is full", is_full, 120, 0.2)
        with Driver(storage, tmp_path) as driver:
            with pytest.raises(Unavailable, match=message):
                driver.new_disk()
            driver("snapshot", name=name, act="delete", snapshot="old")
            assert driver("snapshot_names", name=name) == [] and driver("usage")["available"] == 0
            driver("free", name=name)
            assert driver("list") == []
    finally:
        set_ratios(0.85, 0.9, 0.95)
    eventually("only the quota remains", lambda: cause == "quota" or not is_full(), 120, 0.2)


def test_the_kernel_keeps_msgr1_unless_the_monitors_are_listed_with_msgr2(ceph):
    assert [needs_msgr2(ceph.address + port) for port in ("", ":6789", ":3300")] == [False, False, True]
    assert with_msgr2_ports("[::1],[::1]:3301,localhost") == "[::1]:3300,[::1]:3301,localhost:3300"


@pytest.mark.root
class TestCephFs(FileContract):
    @pytest.fixture(scope="class")
    @staticmethod
    def driver(ceph, folder):
        async def run(action, *arguments):
            processes = ProcessPool()
            try:
                return await action(*arguments, processes)
            finally:
                await processes.close()

        ceph.add_file_system()
        storage = storage_of(cephfs_settings(ceph, path=folder / "storage", fuse=1), folder / "run")
        asyncio.run(run(mounting.mount, storage))
        try:
            with Driver(storage, folder) as driver:
                yield driver
        finally:
            assert asyncio.run(run(mounting.unmount, storage.path))

    async def test_referenced_volumes_survive_random_operations(self, driver, tmp_path):
        """The type holds no disks, but a directory storage on its mount does."""
        os.mkdir(share := f"{driver.storage.path}/random")
        succeeded = await Sequence(tmp_path, 1, share=share).run(80)
        assert succeeded.keys() >= {"snapshot", "move"}
