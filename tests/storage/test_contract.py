"""The driver contract on a directory, on Ceph RBD, and on CephFS through FUSE."""

import asyncio
import os

import pytest

from cluster.storage import definition, secrets
from cluster.storage.shares import mounting
from cluster.storage.subprocesses import Subprocesses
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


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to mount")
class TestCephFs(FileContract):
    @pytest.fixture(scope="class")
    @staticmethod
    def driver(ceph, folder):
        async def run(action, *arguments):
            processes = Subprocesses()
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
