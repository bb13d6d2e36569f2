"""Listings and downloads from both kinds of backup. The file restore VM's code runs here on a host directory."""

import asyncio
import contextlib
import json
import os
import stat
from types import SimpleNamespace

import psutil
import pytest

from cluster.backup.restore_vm.guest import agent, damage
from cluster.control.backup_requests import BackupFileChunk, BackupFiles, FileSelection
from cluster.control.storage_requests import VolumeRemove
from cluster.errors import Busy, TaskFailed
from cluster.node.backup import file_restore
from cluster.node.backup.downloads import pool
from cluster.node.backup.restore_vms import files, replies
from cluster.node.backup.restore_vms.vm import RestoreVm
from tests.backup import trees
from tests.backup.trees import MIB
from tests.node.backup.office import ROOT, office  # noqa: F401
from tests.waiting import until


class Backup:
    def __init__(self, node, root):
        self.office, self.root, self.volume, self.prefix = node, root, "", ""
        self.requests, self.alter = [], lambda reply: None

    async def of_container(self, suffix=".tar.zst"):
        (dump := self.office.local / "dump").mkdir(exist_ok=True)
        trees.pack(self.root, archive := dump / f"vzdump-lxc-101-2024_01_31-21_00_00{suffix}")
        self.volume = f"local:backup/{archive.name}"

    async def of_vm(self):
        self.volume, self.prefix = await self.office.back_up(), "/scsi0/1"

    async def answer(self, **request):
        self.requests.append(request["action"])
        volumes = SimpleNamespace(mount=lambda disk, volume: (str(self.root), ""))
        reply, data = agent._reply(volumes, json.dumps(request).encode())
        self.alter(reply)
        text, reader = json.dumps(reply).encode(), asyncio.StreamReader()
        reader.feed_data(agent.HEADER.pack(len(text), len(data)) + text + data)
        return await replies.receive(reader)

    async def chunk(self, path, offset=0, **more):
        return await self.office.ask(BackupFileChunk(self.volume, self.prefix + path, offset, **more))

    async def read(self, path, **more):
        chunks = [await self.chunk(path, **more)]
        while chunks[-1].get("growing") or len(chunks) * MIB < chunks[-1]["size"]:
            chunks.append(await self.chunk(path, len(chunks) * MIB, **more))
        assert len({each["version"] for each in chunks}) == 1
        assert len(data := b"".join(each["data"] for each in chunks)) == chunks[-1]["size"]
        return data

    async def names(self, path, **selection):
        rows = await self.office.ask(BackupFiles(self.volume, self.prefix + path, ROOT, FileSelection(**selection)))
        return [each["name"] for each in rows]

    def scratch_bytes(self):
        return sum(each.stat().st_size for each in self.office.daemon.backups._cache.iterdir())


@pytest.fixture
async def backup(office, tmp_path, monkeypatch):  # noqa: F811
    (root := tmp_path / "root").mkdir()
    created = Backup(office, root)
    monkeypatch.setattr(RestoreVm, "call", lambda _, **request: created.answer(**request))
    monkeypatch.setattr(damage, "checked", lambda listing: (listing(), False))
    monkeypatch.setattr(file_restore, "WAIT_S", 120)
    return created


both_kinds = pytest.mark.parametrize("create", [Backup.of_vm, Backup.of_container], ids=["vm", "container"])


@both_kinds
async def test_a_download_keeps_holes_and_hard_links(backup, create, tmp_path):
    log = trees.build(backup.root)
    await create(backup)
    assert (await backup.chunk("/log"))["size"] < 5 * MIB
    trees.assert_extracts_to(data := await backup.read("/log"), log, tmp_path / "directory")
    assert backup.scratch_bytes() < MIB

    offsets = [3 * MIB + 5, 0, MIB, 17, len(data) - 1, len(data) + 9]
    chunks = await asyncio.gather(*(backup.chunk("/log", each) for each in offsets))
    assert [each["data"] for each in chunks] == [data[each : each + MIB] for each in offsets]

    trees.assert_extracts_to(await backup.read("/log/lastlog", archive=True), log / "lastlog", tmp_path / "file")
    end = await backup.chunk("/log/lastlog", trees.LASTLOG_BYTES - 300)
    assert (end["name"], end["size"]) == ("lastlog", trees.LASTLOG_BYTES)
    assert end["data"] == (bytes(8) + b"data at %d" % (336 << 30)).ljust(300, b"\0")
    assert await backup.read("/log/nothing") == b""
    assert backup.scratch_bytes() < MIB


@both_kinds
async def test_a_directory_is_filtered_and_paged(backup, create):
    for name in ("zoo", "Über"):
        (backup.root / "d" / name).mkdir(parents=True)
    for name in ("a", "b", "überall", os.fsdecode(b"\xff")):
        (backup.root / "d" / name).touch()
    await create(backup)
    assert await backup.names("/d", limit=3) == ["zoo", "Über", "a"]
    assert await backup.names("/d", after="Über/", limit=2) == ["a", "b"]
    assert await backup.names("/d", before="b", limit=2) == ["Über", "a"]
    assert await backup.names("/d", search="ÜBER") == ["Über", "überall"]
    (odd,) = await backup.names("/d", after="überall")
    assert await backup.read(f"/d/{odd}") == b""


async def test_a_stream_begins_before_its_size_is_known_and_stops_with_its_client(backup, monkeypatch, tmp_path):
    monkeypatch.setattr(pool, "HEAD_START_S", 0)
    monkeypatch.setattr(files, "PAGE_MEMBERS", 2)
    (folder := backup.root / "d").mkdir()
    for number in range(30):
        (folder / str(number)).write_bytes(os.urandom(100_000))
    await backup.of_vm()
    assert (await backup.chunk("/d", stream=True))["growing"]
    assert backup.requests == ["describe", *["page"] * 6, "read"]

    backup.requests.clear()
    waiting = asyncio.create_task(
        backup.office.daemon.backups.file_restore.chunk(BackupFileChunk(backup.volume, "/scsi0/1/d", MIB))
    )
    backup.alter = lambda reply: waiting.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await waiting
    await backup.names("/d")  # starts a process, so further steps would have had time
    assert backup.requests == ["page", "browse"]
    trees.assert_extracts_to(await backup.read("/d", stream=True), folder, tmp_path)


@pytest.mark.parametrize("event", ["idle", "deleted"])
async def test_an_abandoned_download_leaves_no_process_or_layout(backup, monkeypatch, event):
    (backup.root / "file").write_bytes(os.urandom(3 * MIB))
    await backup.of_container()
    await backup.chunk("/")
    (unpacker,) = (each for each in psutil.Process().children(recursive=True) if each.name() == "zstd")
    worker = unpacker.parent()
    if event == "deleted":
        await backup.office.done(VolumeRemove(ROOT, *backup.volume.split(":")))
    else:
        monkeypatch.setattr(pool, "CURSOR_IDLE_S", 0)
        monkeypatch.setattr(pool, "LAYOUT_IDLE_S", 0)
        await backup.office.daemon.backups.file_restore._downloads.close_idle()
    await until(lambda: not worker.is_running())
    assert not [*backup.office.daemon.backups._cache.glob("layout-*")]


async def test_downloads_wait_for_a_free_cursor_and_continue_after_losing_theirs(backup, monkeypatch):
    monkeypatch.setattr(pool, "CURSORS_MAX", 1)
    monkeypatch.setattr(pool, "LAYOUTS_MAX", 2)
    monkeypatch.setattr(pool, "RESERVED_S", 600)
    contents = {name: os.urandom(2 * MIB) for name in "abc"}
    for name, data in contents.items():
        (backup.root / name).write_bytes(data)
    await backup.of_container()
    await backup.chunk("/a")
    with pytest.raises(Busy):
        await backup.chunk("/b", MIB)
    monkeypatch.setattr(pool, "RESERVED_S", 0)
    for name in "bca":
        assert (await backup.chunk(f"/{name}", MIB))["data"] == contents[name][MIB:]


INVALID = {
    "twice": [["a", stat.S_IFLNK, 0, 0, None, 0, 0, 0, "elsewhere"], ["a", stat.S_IFDIR]],
    "is damaged": [["a", stat.S_IFREG, 4096, 0, None, 0, 0, 0, "", "", [0, 8192]]],
    "too large": [["a", stat.S_IFREG, 2**63 - 1]],
    "nested too deeply": [["a" * 255, stat.S_IFDIR]],
}


@pytest.mark.parametrize("reason", INVALID)
async def test_an_invalid_directory_fails_the_download(backup, reason):
    def alter(reply):
        if backup.requests[-1] == "page":
            reply.clear()
            reply["entries"] = INVALID[reason]

    await backup.of_vm()
    backup.alter = alter
    with pytest.raises(TaskFailed, match=reason):
        await backup.chunk("")


async def test_a_read_error_names_its_file_and_is_logged(backup, caplog):
    for name in "ab":
        (backup.root / name).write_bytes(bytes(MIB))
    await backup.of_vm()
    await backup.chunk("")
    os.truncate(backup.root / "b", 100)
    with pytest.raises(TaskFailed, match="Cannot read /scsi0/1/b in the backup: Input/output error"):
        await backup.chunk("", MIB)
    assert "Cannot read /scsi0/1/b" in caplog.text
