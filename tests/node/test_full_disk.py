"""A standalone node whose state directory has no free space or no free inodes stays manageable."""

from __future__ import annotations

import os
import shutil
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control import access_requests, guest_requests, session_requests, storage_requests, task_requests
from cluster.control.client import Client
from cluster.control.disk_requests import ShowDiskUsage
from cluster.control.store_requests import StoreRead, StoreWrite
from cluster.errors import QuireError, StoreRefusal
from cluster.node.certificates import custom, own_files
from cluster.node.options import Options
from cluster.replica.operations import Write
from datacenter import gateway
from tests.cast import ALICE
from tests.datacenter.reader import Reader
from tests.full_disk import SHORTAGES, fill, free, small_disk
from tests.node.access.accounts import PASSWORD, ROOT, code, finish, half, with_authenticator
from tests.node.alone import Alone, alone
from tests.node.certificates.pairs import CURVE, pair
from tests.waiting import until

pytestmark = pytest.mark.slow
CAUSES = {"space": "is full. Free up disk space", "inodes": "has no free inodes. Delete"}


@pytest.fixture
def disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """As on a host, /run is a file system of its own."""
    monkeypatch.setattr(Options, "runtime_dir", tmp_path / "run", raising=False)
    with small_disk(tmp_path / "disk", "32m") as folder:
        yield folder


@pytest.fixture
async def full(disk: Path, settings: Any) -> AsyncIterator[Alone]:
    """A running node with an ISO image, whose disk has filled up."""
    async with alone(disk) as node:
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        add_image(disk, 3 << 20)
        await node.ask(access_requests.UserAdd(ROOT, ALICE, PASSWORD))
        await node.ask(access_requests.AclChange(ROOT, "/", roles=["PVEAuditor"], users=[ALICE]))
        await with_authenticator(node)
        fill(disk)
        with pytest.raises(QuireError):
            for number in range(20):
                await node.ask(StoreWrite(f"filling-{number}", os.urandom(900_000)))
        await until(lambda: node.daemon.health.trouble)
        yield node
        await gateway.client().close()


def add_image(disk: Path, size: int) -> Path:
    (disk / "vz/template/iso").mkdir(parents=True, exist_ok=True)
    (image := disk / "vz/template/iso/old.iso").write_bytes(bytes(size))
    return image


async def finished(node: Alone, request: Any) -> tuple[str, list[str]]:
    """The task's UPID and log."""
    upid = (await node.ask(request))["upid"]
    await node.daemon.tasks.wait(upid, 30)
    return upid, await log_of(node, upid)


async def log_of(node: Alone, upid: str) -> list[str]:
    return [line["t"] for line in (await node.ask(task_requests.TaskLog(upid)))["lines"]]


@pytest.mark.parametrize("shortage", SHORTAGES)
async def test_a_node_starts_deletes_a_volume_and_recovers(disk: Path, shortage: str) -> None:
    async with alone(disk) as node:
        await node.write("motd", "before")
        image = add_image(disk, 0)
    fill(disk, shortage)
    async with alone(disk) as node:
        await until(lambda: CAUSES[shortage] in node.daemon.health.trouble)
        client = Client(str(disk / "control.sock"))
        assert (await client.call(StoreRead("motd")))["data"] == b"before"
        await client.close()
        with pytest.raises(StoreRefusal):
            await node.write("motd", "refused")
        assert Path((await node.ask(session_requests.RootSession()))["file"]).read_text()  # noqa: ASYNC240
        upid, log = await finished(node, storage_requests.VolumeRemove(ROOT, "local", "iso/old.iso"))
        assert log == ["Removed volume 'local:iso/old.iso'", "TASK OK"] and not image.exists()
        free(disk)
        await until(lambda: node.daemon.local_store.replica.writable and not node.daemon.health.trouble)
        await node.write("motd", "after")
    async with alone(disk) as node:
        assert await log_of(node, upid) == log
        assert (disk / "control.sock").is_socket()


@pytest.mark.parametrize("shortage", SHORTAGES)
async def test_after_a_crash_acknowledged_changes_are_visible_and_guests_start(
    disk: Path, tmp_path: Path, shortage: str
) -> None:
    async with alone(tmp_path / "before", hypervisor="simulated") as node:
        await finished(node, guest_requests.CreateGuest({"memory": "64", "scsi0": "local:0.001", "onboot": "1"}, 100))
        await node.write("motd", "acknowledged")
        leave_out = shutil.ignore_patterns("*.sock")
        shutil.copytree(tmp_path / "before", disk, ignore=leave_out, dirs_exist_ok=True, symlinks=True)
    shutil.rmtree(tmp_path / "run")
    fill(disk, shortage)
    async with alone(disk, hypervisor="simulated") as node:
        assert (await node.ask(StoreRead("motd")))["data"] == b"acknowledged"
        await until(lambda: any(each.type == "startall" for each in node.daemon.tasks.list()))
        (start_all,) = (each.upid for each in node.daemon.tasks.list() if each.type == "startall")
        await until(lambda: "VM 100: started" in str(node.daemon.tasks.log(start_all)))
        assert (await finished(node, guest_requests.EndGuest(100, "stop")))[1][-1] == "TASK OK"
        assert (await finished(node, guest_requests.StartGuest(100)))[1][-1] == "TASK OK"
        free(disk)
        await until(lambda: node.daemon.local_store.replica.writable)
        assert (await node.ask(StoreRead("motd")))["data"] == b"acknowledged"


async def test_a_user_with_totp_signs_in(full: Alone) -> None:
    assert (await finish(full, await half(full), f"totp:{code()}"))["username"] == ALICE


async def test_the_banner_links_to_the_largest_files(full: Alone, disk: Path) -> None:
    root, link = Reader(full, ROOT), 'href="/nodes/alpha/disk-usage"'
    await until(lambda: full.daemon.publisher.current().store.trouble)
    assert link in await root.page("/datacenter/log")
    page = await root.page("/nodes/alpha/disk-usage")
    assert "Configuration store: do not delete" in page
    assert page.index(f"{disk}/ballast/data") < page.index("local:iso/old.iso")
    assert 'href="/storage/alpha/local/iso"' in page and "old.iso" in await root.page("/storage/alpha/local/iso")
    usage = (await root.get("/api2/json/nodes/alpha/disks/usage")).json()["data"]
    assert (usage["mountpoint"], usage["avail"], usage["complete"]) == (str(disk), 0, 1)
    assert {"volid": "local:iso/old.iso", "size": 3 << 20}.items() <= next(
        each for each in usage["entries"] if each["path"].endswith("old.iso")
    ).items()
    assert (await Reader(full, ALICE).get("/api2/json/nodes/alpha/disks/usage")).status_code == 403

    await finished(full, storage_requests.VolumeRemove(ROOT, "local", "iso/old.iso"))
    assert "old.iso" not in await root.page("/nodes/alpha/disk-usage")
    free(disk)
    await until(lambda: full.daemon.publisher.current().store.writable and not full.daemon.health.trouble)
    assert link not in await root.page("/datacenter/log")


async def test_a_new_certificate_is_installed_once_there_is_room(disk: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(own_files, "LOOK_AGAIN_S", 0.05)
    certificate, key = pair(CURVE)
    paths = custom.certificate_paths("alpha")
    async with alone(disk) as node:
        fill(disk)  # the store's preallocated log still has room
        await node.change(Write(paths[0], certificate), Write(paths[1], key))
        await node.write("motd", "still writable")
        free(disk)
        await until(lambda: node.daemon.served.certificate.read_bytes() == certificate)
        node.daemon.served.certificate.write_bytes(certificate + b"\n")
    fill(disk)
    async with alone(disk) as node:
        assert (await node.ask(StoreRead("motd")))["data"] == b"still writable"


async def test_an_ha_guests_stop_warns_and_disk_usage_explains_backups_and_the_store(disk: Path) -> None:
    backup = "vzdump-qemu-100-2026_01_01-00_00_00.disks"
    async with alone(disk, hypervisor="simulated") as node:
        await finished(node, guest_requests.CreateGuest({"memory": "64"}, 100, True))
        await node.write("ha/resources.cfg", "vm: 100\n")
        (disk / "vz/dump" / backup).mkdir(parents=True)
        (disk / "vz/dump" / backup / "scsi0.qcow2").write_bytes(bytes(1 << 20))
        fill(disk)
        with pytest.raises(QuireError):
            for number in range(20):
                await node.ask(StoreWrite(f"filling-{number}", os.urandom(900_000)))
        await until(lambda: node.daemon.health.trouble)
        _, log = await finished(node, guest_requests.EndGuest(100, "stop"))
        assert "HA will start vm:100 again" in log[0] and log[-1] == "TASK WARNINGS: 1"
        with pytest.raises(QuireError, match="disk is full"):
            await node.ask(guest_requests.StartGuest(100))
        entries = {Path(each["path"]).name: each for each in (await node.ask(ShowDiskUsage(ROOT)))["entries"]}
        assert entries["scsi0.qcow2"]["volid"] == f"local:backup/{backup}" and entries["store.db-wal"]["protected"]
        free(disk)
