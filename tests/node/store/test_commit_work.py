"""The work that a whole daemon does for a commit does not grow with the size of the store."""

from __future__ import annotations

import sqlite3
import sys
from pathlib import Path

from cluster.control.store_requests import StoreHistory
from cluster.node.guests.config import files
from cluster.replica.operations import Mkdir, Write
from cluster.store import writer
from cluster.store.schema import connect
from tests.node.alone import alone

WRITES = 21


def files_of(guest_id: int) -> list[Write]:
    config = Write(f"nodes/alpha/qemu-server/{guest_id}.conf", b"cores: 2\nname: guest-%d\n" % guest_id)
    return [config, Write(f"firewall/{guest_id}.fw", b"[RULES]\nIN ACCEPT -p tcp -dport 22\n")]


async def lines_per_commit(folder: Path, guests: int) -> int:
    """The median number of lines that the event loop executes for a new guest. Periodic work falls into few writes."""
    lines = 0

    def count(frame, event, arg):
        nonlocal lines
        lines += 1
        return count if "/cluster/" in frame.f_code.co_filename else None

    async with alone(folder) as node:
        folders = (Mkdir("nodes/alpha/qemu-server", parents=True), Mkdir("firewall", parents=True))
        await node.change(*folders, *(file for guest_id in range(1000, 1000 + guests) for file in files_of(guest_id)))
        counts, previous = [], sys.gettrace()
        for guest_id in range(100, 100 + WRITES):
            lines = 0
            sys.settrace(count)
            try:
                for file in files_of(guest_id):
                    await node.write(file.path, file.data.decode())
            finally:
                sys.settrace(previous)
            counts.append(lines)
    return sorted(counts)[WRITES // 2]


async def test_without_backup_jobs_the_scheduler_parses_no_guest_config(tmp_path: Path, monkeypatch) -> None:
    async with alone(tmp_path / "node") as node:
        await node.write("nodes/alpha/qemu-server/100.conf", "cores: 2\n")
        with monkeypatch.context() as patch:
            patch.setattr(files, "parse", None)
            await node.daemon.jobs._scheduler.look()
        assert set(node.daemon.jobs._scheduler._state.wanting_since_s) == {100}


async def test_the_work_per_commit_does_not_grow_with_the_number_of_guests(tmp_path: Path) -> None:
    few, many = await lines_per_commit(tmp_path / "few", 2), await lines_per_commit(tmp_path / "many", 3000)
    assert 0 < many < few + 1000  # a pass over the guests would add at least 3,000


async def test_overwritten_files_are_looked_up_in_batches(tmp_path: Path, monkeypatch) -> None:
    """Each statement of the writer thread costs a handover of the interpreter lock."""
    statements: list[str] = []

    def traced(path: Path) -> sqlite3.Connection:
        connection = connect(path)
        connection.set_trace_callback(statements.append)
        return connection

    monkeypatch.setattr(writer, "connect", traced)
    async with alone(tmp_path / "node") as node:
        for content in (b"old", b"new"):
            statements.clear()
            await node.change(*(Write(f"file{number}", content) for number in range(160)))
            await node.ask(StoreHistory())  # waits until the tree table has the change
        assert 0 < sum(each.startswith("SELECT") for each in statements) < 40
