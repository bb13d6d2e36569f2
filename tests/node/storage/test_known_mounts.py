"""A directory storage on a disk that fstab does not list."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from cluster.control.backup_requests import BackUp
from cluster.control.job_requests import AddBackupJob, RunBackupJob
from cluster.control.storage_requests import StorageAdd, StorageChange
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office
from tests.waiting import until

pytestmark = [pytest.mark.corosync, pytest.mark.slow]  # mounting needs root


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, timeout=30)


async def test_the_directory_below_a_missing_mount_is_not_used_after_a_restart(tmp_path: Path) -> None:
    (disk := tmp_path / "my disk").mkdir()
    (tmp_path / "link").symlink_to(disk)
    run("mount", "-t", "tmpfs", "tmpfs", disk)
    try:
        async with alone(tmp_path / "alpha") as node:
            await node.ask(StorageAdd(ROOT, "usb", "dir", {"path": f"{tmp_path}/link/data", "content": "backup"}))
            await until(lambda: node.daemon.storages.room("usb"))
    finally:
        run("umount", disk)
    async with alone(tmp_path / "alpha") as node:
        await until(lambda: node.daemon.storages.state("usb"))
        assert f"{disk} is no longer mounted" in node.daemon.storages.state("usb").reason
        assert not os.listdir(disk)
        await node.ask(StorageChange(ROOT, "usb", {"is_mountpoint": "no"}))
        await until(lambda: node.daemon.storages.room("usb"))


async def test_a_backup_right_after_an_unmount_fails(tmp_path: Path) -> None:
    (disk := tmp_path / "disk").mkdir()
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        office = Office(node)
        await office.machine()
        run("mount", "-t", "tmpfs", "tmpfs", disk)
        try:
            await node.ask(StorageAdd(ROOT, "usb", "dir", {"path": str(disk), "content": "backup"}))
            await until(lambda: node.daemon.storages.room("usb"))
        finally:
            run("umount", "--lazy", disk)
        assert "no longer mounted" in await office.failure(BackUp({"vmid": "100", "storage": "usb"}))
        assert not os.listdir(disk)


async def test_a_backup_of_the_configuration_right_after_an_unmount_fails(tmp_path: Path) -> None:
    (disk := tmp_path / "disk").mkdir()
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        run("mount", "-t", "tmpfs", "tmpfs", disk)
        try:
            await node.ask(StorageAdd(ROOT, "usb", "dir", {"path": str(disk), "content": "backup"}))
            await until(lambda: node.daemon.storages.room("usb"))
            job = await node.ask(AddBackupJob({"schedule": "2099-01-01", "storage": "usb", "cluster-store": "1"}))
        finally:
            run("umount", "--lazy", disk)
        (started,) = await node.ask(RunBackupJob(job))
        assert "no longer mounted" in (await node.daemon.tasks.wait(started["upid"], 100)).status
        assert not os.listdir(disk)
