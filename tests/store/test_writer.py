"""The writer thread: group commit, deferred results, checkpoints and failures."""

from __future__ import annotations

import errno
import os
import subprocess
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster.replica.operations import Write
from cluster.store import disk as store
from cluster.store import write_ahead_log, writer
from tests.full_disk import small_disk
from tests.store.scribe import Scribe, read_back
from tests.waiting import wait_until


def test_records_share_a_transaction_and_are_reported_in_order(scribe: Scribe) -> None:
    for number in range(600):
        scribe.append(Write("motd", b"%d" % number))
    scribe.settle()
    assert scribe.loop.tickets == sorted(scribe.loop.tickets) and scribe.loop.tickets[-1] == 600
    assert scribe.disk.counters().transactions < 300
    assert [entry.point.index for entry in scribe.disk.load().suffix] == list(range(1, 601))


def test_an_append_writes_one_row(scribe: Scribe) -> None:
    scribe.append(Write("motd", b"first"))
    scribe.settle()
    before = scribe.disk.counters().rows
    scribe.append(Write("motd", b"second"))
    scribe.settle()
    assert scribe.disk.counters().rows == before + 1


def test_a_needless_trim_writes_nothing(scribe: Scribe) -> None:
    scribe.append(Write("motd", b"first"))
    scribe.settle()
    counters = scribe.disk.counters()
    before = counters.transactions
    scribe.disk.trim()
    scribe.append(Write("motd", b"second"))  # comes after it
    scribe.settle()
    assert counters.transactions <= before + 1


def test_applied_results_are_saved_after_a_delay(scribe: Scribe) -> None:
    scribe.write("motd", b"hello")
    assert scribe.disk.load().suffix
    wait_until(lambda: not scribe.disk.load().suffix)
    assert scribe.disk.load().snapshot == scribe.machine.snapshot()


def test_applied_results_are_saved_when_enough_have_accumulated(
    scribe: Scribe, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer, "SAVE_AFTER_S", 3600.0)
    for number in range(writer.SAVE_ENTRIES + 1):
        scribe.append(Write("motd", b"%d" % number))
    scribe.settle()
    scribe.commit()
    wait_until(lambda: not scribe.disk.load().suffix)


def test_write_out_saves_applied_results_immediately(scribe: Scribe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "SAVE_AFTER_S", 3600.0)
    written: list[bool] = []
    scribe.write("motd", b"hello")
    scribe.disk.write_out(lambda: written.append(not scribe.disk.load().suffix))
    scribe.loop.wait(lambda: written == [True])
    scribe.disk._writer._fail("The disk has had enough.", errno.EIO)  # type: ignore[union-attr]
    scribe.disk.write_out(lambda: written.append(False))
    assert written == [True, False]


def test_closing_writes_everything(tmp_path: Path) -> None:
    scribe = Scribe(tmp_path / "store.db")
    for number in range(100):
        scribe.append(Write(f"file-{number}", b"x"))
    scribe.commit()
    scribe.disk.close()
    scribe.disk.close()
    assert not scribe.path.with_name("store.db-wal").exists()
    durable = read_back(scribe.path)
    assert len(durable.snapshot.entries) == 100 and not durable.suffix


def test_after_a_failure_nothing_more_is_written(scribe: Scribe) -> None:
    scribe.write("motd", b"x")
    told = list(scribe.loop.tickets)
    scribe.disk._writer._fail("The disk has had enough.", errno.EIO)  # type: ignore[union-attr]
    scribe.append(Write("motd", b"y"))
    scribe.loop.wait(lambda: bool(scribe.loop.failures))
    scribe.disk.close()
    assert scribe.loop.tickets == told and scribe.loop.failures == ["The disk has had enough."]
    assert len(read_back(scribe.path).suffix) <= 1


def test_an_excessive_backlog_fails_the_disk(scribe: Scribe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "BACKLOG_BYTES_MAX", 1 << 20)
    for number in range(200):
        scribe.append(Write(f"file-{number}", bytes(100_000)))
    scribe.loop.wait(lambda: bool(scribe.loop.failures))
    assert scribe.loop.failures[0].startswith("The disk is too slow: ") and len(scribe.loop.failures) == 1


def test_a_full_wal_is_checkpointed_without_delaying_a_write(scribe: Scribe, monkeypatch: pytest.MonkeyPatch) -> None:
    tidied, may_tidy = threading.Event(), threading.Event()

    def when_allowed(
        self: write_ahead_log.WriteAheadLog,
        tidy: Callable[[write_ahead_log.WriteAheadLog], None] = write_ahead_log.WriteAheadLog.checkpoint_if_full,
    ) -> None:
        assert may_tidy.wait(20)
        tidy(self)
        tidied.set()

    monkeypatch.setattr(write_ahead_log.WriteAheadLog, "checkpoint_if_full", when_allowed)
    for number in range(6):
        scribe.append(Write(f"file-{number}", bytes(1 << 20)))
    scribe.loop.wait(lambda: bool(scribe.loop.tickets))  # before the checkpoint may run
    assert not tidied.is_set()
    may_tidy.set()
    scribe.loop.wait(lambda: scribe.loop.tickets[-1:] == [scribe.ticket])
    assert tidied.wait(20)
    grown = scribe.path.with_name("store.db-wal").stat().st_size
    for _ in range(20):
        scribe.append(Write("motd", bytes(1 << 20)))
        scribe.loop.wait(lambda: scribe.loop.tickets[-1:] == [scribe.ticket])
    assert scribe.path.with_name("store.db-wal").stat().st_size < grown + 2 * write_ahead_log.LOG_FILE_BYTES


def test_a_full_disk_is_reported_once_and_flushed_entries_survive(tmp_path: Path) -> None:
    with small_disk(tmp_path / "small", "600k") as folder:
        scribe = Scribe(folder / "store.db")
        for number in range(100):
            scribe.append(Write(f"file-{number}", os.urandom(20_000)))
            scribe.loop.wait(lambda: bool(scribe.loop.failures) or scribe.loop.tickets[-1:] == [scribe.ticket])
            if scribe.loop.failures:
                break
        assert scribe.loop.failures == ["Writing the store failed: database or disk is full."]
        reported = scribe.loop.tickets[-1]
        scribe.disk.close()
        subprocess.run(["mount", "-o", "remount,size=8m", str(folder)], check=True, timeout=10)
        disk = store.open_disk(scribe.path)
        assert len(disk.load().suffix) >= reported > 0 and disk.verify() == ()
        disk.close()


def test_a_read_only_disk_is_reported(tmp_path: Path) -> None:
    with small_disk(tmp_path / "small", "8m") as folder:
        scribe = Scribe(folder / "store.db")
        scribe.write("motd", b"x")
        scribe.disk.close()
        subprocess.run(["mount", "-o", "remount,ro", str(folder)], check=True, timeout=10)
        with pytest.raises(store.Unavailable):
            store.open_disk(scribe.path)
        subprocess.run(["mount", "-o", "remount,rw", str(folder)], check=True, timeout=10)
        assert read_back(scribe.path).snapshot.entries[0].data == b"x"


def test_the_store_takes_no_more_memory_than_its_log_budget(scribe: Scribe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "KEEP_LOG_BYTES", 50_000)
    monkeypatch.setattr("cluster.store.records.KEEP_LOG_BYTES", 50_000)
    monkeypatch.setattr("cluster.store.records.TRIM_SLICE_BYTES", 10_000)
    monkeypatch.setattr(writer, "SAVE_ENTRIES", 10)
    for number in range(200):
        scribe.append(Write("motd", bytes(1000) + b"%d" % number))
    scribe.settle()
    scribe.commit()
    wait_until(lambda: scribe.rows("log") < 60)
    assert scribe.disk.verify() == ()
