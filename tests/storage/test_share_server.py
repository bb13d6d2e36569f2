"""A share is unavailable while its mount point still holds another server's share."""

from dataclasses import replace

import pytest

from cluster.errors import Unavailable
from cluster.storage import mount_table
from cluster.storage.definition import storages
from cluster.storage.shares import mounting


async def test_a_busy_mount_of_another_server_is_not_used(tmp_path, monkeypatch):
    async def busy(path, processes):
        return False

    storage = replace(storages(b"nfs: nas\n\tserver new.invalid\n\texport /vm\n")[1], runtime=str(tmp_path))
    (tmp_path / "nas.mounted").write_text('{"path": "/mnt/pve/nas", "server": "old.invalid"}')
    monkeypatch.setattr(mount_table, "current", lambda: [mount_table.Mount(storage.path, "old.invalid:/vm")])
    monkeypatch.setattr(mounting, "unmount", busy)
    share = mounting.Share(storage)
    try:
        for _ in range(2):
            with pytest.raises(Unavailable, match=r"old\.invalid is still mounted"):
                await share.usage()
    finally:
        await share.close()


async def test_the_first_measurement_of_a_share_includes_mounting_it(tmp_path, monkeypatch):
    async def mount(storage, processes):
        mounts.append(mount_table.Mount(storage.path, "nas.invalid:/vm"))

    mounts, storage = [], storages(f"nfs: nas\n\tserver nas.invalid\n\texport /vm\n\tpath {tmp_path}\n".encode())[1]
    monkeypatch.setattr(mount_table, "current", lambda: mounts)
    monkeypatch.setattr(mounting, "PARENT", "/")
    monkeypatch.setattr(mounting, "mount", mount)
    share = mounting.Share(replace(storage, runtime=str(tmp_path)))
    try:
        assert (await share.usage()).total > 0
    finally:
        await share.close()
