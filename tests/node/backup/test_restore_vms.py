"""The limits and the lifetime of file restore VMs. Reading files: `tests/scenarios/test_file_restore.py`."""

import asyncio
import json
import os

import pytest

from cluster.backup.restore_vm.guest.agent import HEADER
from cluster.control.backup_requests import BackupFileChunk, BackupFiles
from cluster.control.storage_requests import VolumeRemove
from cluster.errors import Busy, Changed, NotFound, TaskFailed
from cluster.node.backup import file_restore
from cluster.node.backup.restore_vms import pool, replies
from tests.backup.restore_vm.processes import vms_of
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office
from tests.waiting import until


def framed(**reply):
    text = json.dumps(reply).encode()
    return HEADER.pack(len(text), 0) + text


INVALID = {
    **{f"name {name!r}": framed(entries=[[name]]) for name in ("..", ".", "", "a/b", "a\0", "Ā")},
    "rows": framed(entries=[["a"]] * 10_001),
    "size": framed(entries=[["a", 1, -1]]),
    "warning": framed(warning="Call this number"),
    "text length": HEADER.pack(1 << 31, 0),
    "data length": HEADER.pack(2, 1 << 31) + b"{}",
    "cut off": HEADER.pack(2, 10) + b"{}half",
}


@pytest.mark.parametrize("case", INVALID)
async def test_an_invalid_reply_is_rejected(case):
    reader = asyncio.StreamReader()
    reader.feed_data(framed(entries=[["..."]]) + INVALID[case])
    reader.feed_eof()
    assert (await replies.receive(reader))[0].entries[0].name == "..."
    with pytest.raises(EOFError if case == "cut off" else ValueError):
        await replies.receive(reader)


async def test_a_third_backup_waits_for_an_idle_vm_and_idle_vms_are_stopped(tmp_path, monkeypatch):
    vms = pool.RestoreVms(tmp_path)
    monkeypatch.setattr(pool, "RESERVED_S", 0)
    monkeypatch.setattr(pool, "IDLE_S", 0)
    async with vms.use("a", "/a", "1") as first:
        async with vms.use("b", "/b", "1") as second:
            with pytest.raises(Busy):
                await vms.use("c", "/c", "1").__aenter__()
        async with vms.use("c", "/c", "1") as third:
            assert second.has_ended
        await vms.stop_idle()
        assert third.has_ended and not first.has_ended


@pytest.mark.slow
@pytest.mark.parametrize("event", ["killed", "deleted", "pruned"])
async def test_a_request_fails_when_its_vm_dies_or_its_backup_is_deleted(tmp_path, monkeypatch, event):
    monkeypatch.setattr(file_restore, "WAIT_S", 120)
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        office = Office(node)
        await office.machine()
        volume = await office.back_up()
        reading = asyncio.create_task(
            office.daemon.backups.file_restore.chunk(BackupFileChunk(volume, "/scsi0/1/file", 1 << 20))
        )
        await until(lambda: vms_of(os.getpid()))
        (vm,) = vms_of(os.getpid())
        vm.suspend()
        if event == "killed":
            vm.kill()
        elif event == "deleted":
            await office.done(VolumeRemove(ROOT, *volume.split(":")))
        else:
            await office.back_up(prune_backups="keep-last=1")
        with pytest.raises(TaskFailed if event == "killed" else Changed, match="VM failed|The backup changed"):
            await reading
        assert not vm.is_running()
        for request in () if event == "killed" else (BackupFiles(volume), BackupFileChunk(volume, "/scsi0/1/file", 1)):
            with pytest.raises(NotFound):
                await office.ask(request)
