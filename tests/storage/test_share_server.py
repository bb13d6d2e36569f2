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
