"""The SQLite store persists the tree, log, request results and history, and supports backups and lineage changes."""

from __future__ import annotations

import os
import stat
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from cluster.errors import Conflict, StoreDamaged, Unavailable
from cluster.replica.effects import AppendRecord, InstallRecord, PromiseRecord
from cluster.replica.log import FIRST, chained
from cluster.replica.machine import REMEMBERED_MS
from cluster.replica.messages import Point
from cluster.replica.operations import (
    Command,
    ElectorateChange,
    EpochStart,
    Mkdir,
    Remove,
    Rename,
    Touch,
    Write,
    encode_body,
)
from cluster.replica.snapshot import RequestResult
from cluster.store import conflicts, lineage, schema, writer
from cluster.store import disk as store
from cluster.store.base import first_point
from tests.store.scribe import EPOCH, LINEAGE, Scribe, read_back
from tests.waiting import wait_until

# --- opening ----------------------------------------------------------------------------------------------------------


def test_t54_a_new_store_is_empty_alone_and_readable_by_root_only(tmp_path: Path) -> None:
    path = tmp_path / "store.db"
    store.create(path, LINEAGE, 7, 2)
    disk = store.open_disk(path)
    durable = disk.load()
    assert (durable.uuid, durable.node_id) == (LINEAGE, 7)
    assert (durable.blank, durable.promised, durable.suffix) == (False, 0, ())
    assert durable.snapshot.point == first_point(LINEAGE) and durable.snapshot.electorate == {7: 2}
    assert durable.snapshot.entries == () and disk.verify() == ()
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    disk.close()


def test_create_refuses_an_existing_store(scribe: Scribe) -> None:
    with pytest.raises(Conflict):
        store.create(scribe.path, "another", 1, 1)


def test_a_store_is_open_in_one_place_only(scribe: Scribe) -> None:
    with pytest.raises(Unavailable, match="open in another process"):
        store.open_disk(scribe.path)
    with pytest.raises(Unavailable, match="open in another process"):
        lineage.blank(scribe.path, "another", 1)
    scribe.disk.close()
    store.open_disk(scribe.path).close()


def test_another_kind_of_file_is_not_opened(tmp_path: Path) -> None:
    with pytest.raises(Unavailable):
        store.open_disk(tmp_path / "missing.db")
    (tmp_path / "text.db").write_text("This is a letter to Bob. " * 400)
    with pytest.raises(StoreDamaged):
        store.open_disk(tmp_path / "text.db")
    (tmp_path / "empty.db").touch()
    with pytest.raises(StoreDamaged):
        store.open_disk(tmp_path / "empty.db")


def test_a_store_of_a_later_format_is_left_alone(scribe: Scribe) -> None:
    scribe.disk.close()
    with schema.connect(scribe.path) as connection:
        connection.execute("PRAGMA user_version = 2")
    with pytest.raises(StoreDamaged, match="format 2"):
        store.open_disk(scribe.path)


# --- log and tree -----------------------------------------------------------------------------------------------------


def test_applied_entries_load_as_the_tree_and_the_rest_as_the_log(scribe: Scribe) -> None:
    scribe.write("motd", b"hello")
    scribe.append(Mkdir("nodes"))
    scribe.settle()
    scribe.commit()
    waiting = scribe.append(Write("nodes/alpha", b"not committed"))
    scribe.settle()
    expected = scribe.machine.snapshot()
    scribe.disk.close()
    durable = read_back(scribe.path)
    assert durable.snapshot == expected and durable.suffix == (waiting,)


def test_every_tree_operation_is_saved_exactly(scribe: Scribe) -> None:
    steps = [
        [Mkdir("a"), Mkdir("b"), Write("a/one", b"1"), Write("a/two", b"")],
        [Rename("a/one", "b/one")],
        [Write("b/one", b"again" * 1000), Touch("b/one", 12345)],
        [Touch("b/one", 54321)],
        [Write("a/two", b"same"), Write("b/two", b"same")],
        [Rename("b/one", "a/two")],
        [Remove("b/two"), Remove("b")],
        [Write("no/such", b"refused")],
        [Mkdir("a/c/d", parents=True), Write("a/c/d/e", b"deep"), Rename("a/c/d/e", "e")],
        [Write("gone", b"x"), Remove("gone")],
    ]
    for step in steps:
        for keep_together in (False, True):
            scribe.append(*step)
            if not keep_together:
                scribe.settle()
                scribe.commit()
    scribe.settle()
    scribe.commit()
    expected = scribe.machine.snapshot()
    again = scribe.reopen()
    assert again.machine.snapshot() == expected and again.disk.verify() == ()
    again.disk.close()


def test_batching_does_not_change_the_saved_rows(tmp_path: Path) -> None:
    kept = []
    for name in ("one by one", "together"):
        scribe = Scribe(tmp_path / f"{name}.db")
        for number in range(30):
            scribe.append(Write(f"file-{number % 4}", b"%d" % number), Touch(f"file-{number % 4}", number))
            if number % 7 == 0:
                scribe.append(Remove(f"file-{number % 4}"))
            if name == "one by one":
                scribe.commit()
                scribe.disk.trim(keep_bytes=1 << 30)  # saves the deferred results
        scribe.settle()
        scribe.commit()
        scribe.disk.close()
        kept.append(read_back(scribe.path).snapshot)
    assert kept[0] == kept[1]


def test_a_malformed_entry_is_retained(scribe: Scribe) -> None:
    scribe.append(body=b"\xc1 noise")
    scribe.settle()
    scribe.commit()
    scribe.write("motd", b"x")
    again = scribe.reopen()
    assert again.machine.tree.read("motd") == b"x"
    again.disk.close()


def test_a_content_is_stored_once(scribe: Scribe) -> None:
    scribe.write("motd", os.urandom(100_000))
    again = scribe.reopen()
    assert again.rows("content") == 0 and again.path.stat().st_size < 200_000
    again.disk.close()


def test_promises_only_rise(scribe: Scribe) -> None:
    scribe.persist(PromiseRecord(9))
    scribe.persist(PromiseRecord(4))
    scribe.settle()
    assert scribe.disk.load().promised == 9


def test_an_electorate_change_is_saved_immediately(scribe: Scribe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "SAVE_AFTER_S", 3600.0)
    scribe.append(body=encode_body(ElectorateChange({1: 1}, {1: 1, 2: 1})))
    scribe.settle()
    scribe.commit()
    wait_until(lambda: scribe.disk.load().snapshot.electorate == {1: 1, 2: 1})


def test_request_results_expire_after_a_day_as_in_memory(scribe: Scribe) -> None:
    for hours in (0, 1, 5, 25, 26, 23, 49, 1000, 3):
        time_ms = hours * 3600 * 1000
        command = Command(f"at hour {hours}", 1, time_ms, "bob@pve", "cli", (Write("motd", b"%d" % hours),))
        scribe.append(body=encode_body(command))
    scribe.append(Write("no/such", b""))
    scribe.settle()
    scribe.commit()
    expected = tuple(scribe.machine.remembered.values())
    assert len(expected) == 3 and REMEMBERED_MS == 24 * 3600 * 1000
    scribe.disk.close()
    assert read_back(scribe.path).snapshot.remembered == expected


def test_t70_a_gap_in_the_log_is_refused_and_told_as_a_failure(scribe: Scribe) -> None:
    scribe.write("motd", b"x")
    last = scribe.machine.log.last
    scribe.persist(AppendRecord((chained(Point(EPOCH, last.index + 1, b""), EPOCH, b""),)))
    scribe.loop.wait(lambda: bool(scribe.loop.failures))
    assert scribe.loop.failures == [f"Log entry {last.index + 2} cannot follow entry {last.index}."]


# --- installing -------------------------------------------------------------------------------------------------------


def test_an_install_journals_the_discarded_entries(scribe: Scribe) -> None:
    kept = scribe.write("motd", b"kept")
    dropped = [scribe.append(Write("motd", b"%d" % number)) for number in range(2)]
    start = chained(kept.point, 2 * EPOCH, encode_body(EpochStart(2 * EPOCH)))
    scribe.persist(InstallRecord(2 * EPOCH, kept.point.index, None, (start,), tuple(dropped)))
    scribe.settle()
    durable = scribe.disk.load()
    assert durable.promised == 2 * EPOCH and durable.suffix[-1] == start
    assert [one.entry for one in scribe.disk.conflicts()] == dropped[::-1]


@pytest.mark.parametrize(("rows", "size", "left"), [(3, 1 << 20, 3), (10, 300, 2), (10, 1, 1)])
def test_the_journal_keeps_the_newest_within_its_bounds(
    scribe: Scribe, monkeypatch: pytest.MonkeyPatch, rows: int, size: int, left: int
) -> None:
    monkeypatch.setattr(conflicts, "ROWS_MAX", rows)
    monkeypatch.setattr(conflicts, "BYTES_MAX", size)
    kept = scribe.write("motd", b"kept")
    dropped = [scribe.append(Write("motd", bytes(50))) for _ in range(5)]
    start = chained(kept.point, 2 * EPOCH, encode_body(EpochStart(2 * EPOCH)))
    scribe.persist(InstallRecord(2 * EPOCH, kept.point.index, None, (start,), tuple(dropped)))
    scribe.settle()
    assert [one.entry for one in scribe.disk.conflicts()] == dropped[::-1][:left]
    assert scribe.disk.verify() == ()


def test_installing_a_snapshot_replaces_everything_at_once(scribe: Scribe, tmp_path: Path) -> None:
    source = Scribe(tmp_path / "source.db")
    for number in range(5):
        source.write(f"file-{number}", b"%d" % number * 100)
    snapshot = replace(source.machine.snapshot(), electorate={1: 1, 2: 3})
    follows = chained(snapshot.point, 2 * EPOCH, b"next")
    source.disk.close()
    scribe.write("motd", b"old")
    scribe.persist(InstallRecord(2 * EPOCH, snapshot.point.index, snapshot, (follows,), ()))
    scribe.settle()
    durable = scribe.disk.load()
    assert durable.snapshot == snapshot and durable.suffix == (follows,)
    assert scribe.disk.verify() == () and scribe.rows("content") == 5


def test_overwritten_snapshot_content_is_deleted(scribe: Scribe, tmp_path: Path) -> None:
    scribe.write("motd", b"first")
    snapshot = scribe.machine.snapshot()
    scribe.persist(InstallRecord(EPOCH, snapshot.point.index, snapshot, (), ()))
    scribe.settle()
    assert scribe.rows("content") == 1
    scribe.append(Rename("motd", "news"))
    scribe.append(Touch("news", 7))
    scribe.settle()
    scribe.commit()
    again = scribe.reopen()
    assert again.rows("content") == 1 and again.machine.tree.read("news") == b"first"
    again.write("news", b"second")
    again = again.reopen()
    assert again.rows("content") == 0 and again.disk.verify() == ()
    again.disk.close()


# --- histories, changes, trimming -------------------------------------------------------------------------------------


def test_a_history_begins_at_the_greatest_point_both_have(scribe: Scribe) -> None:
    entries = [scribe.write("motd", b"%d" % number) for number in range(5)]
    points = [entry.point for entry in entries]
    strange = Point(points[2].epoch, points[2].index, b"another history")
    assert scribe.disk.history((points[0], points[1], strange), points[4]) == (points[1], tuple(entries[2:]))
    assert scribe.disk.history((first_point(LINEAGE),), points[1]) == (first_point(LINEAGE), tuple(entries[:2]))
    assert scribe.disk.history((points[4],), points[4]) == (points[4], ())
    assert scribe.disk.history((points[4],), points[2]) is None
    assert scribe.disk.history((FIRST, strange), points[4]) is None
    assert scribe.disk.history((points[0],), strange) is None
    assert scribe.disk.history((), points[4]) is None


def test_a_trimmed_log_still_has_every_content_and_knows_where_it_begins(scribe: Scribe) -> None:
    entries = [scribe.write(f"file-{number % 3}", b"%d" % number * 50) for number in range(10)]
    waiting = scribe.append(Write("file-0", b"not committed"))
    scribe.settle()
    expected = scribe.disk.load()
    scribe.disk.trim(keep_entries=2)
    wait_until(lambda: scribe.rows("log") == 2)
    assert scribe.disk.history((entries[3].point,), entries[9].point) is None
    assert scribe.disk.history((entries[8].point,), entries[9].point) == (entries[8].point, (entries[9],))
    durable = scribe.disk.load()
    assert durable.suffix == (waiting,) and scribe.disk.verify() == ()
    assert durable.snapshot.entries == scribe.machine.snapshot().entries and len(expected.snapshot.entries) <= 3
    assert scribe.rows("content") == 2


def test_only_applied_entries_are_trimmed(scribe: Scribe) -> None:
    scribe.write("motd", b"x")
    waiting = [scribe.append(Write("motd", b"%d" % number)) for number in range(5)]
    scribe.disk.trim(keep_bytes=0, keep_entries=0)
    scribe.settle()
    wait_until(lambda: scribe.rows("log") == 5)
    assert scribe.disk.load().suffix == tuple(waiting)


def test_changes_are_listed_newest_first_with_their_author(scribe: Scribe) -> None:
    scribe.append(Mkdir("nodes"), Mkdir("nodes/alpha"), Write("nodes/alpha/config", b"1"))
    scribe.append(Write("motd", b"1"))
    scribe.append(Write("no/such", b"refused"))
    scribe.append(Rename("nodes/alpha/config", "config"))
    scribe.settle()
    committed = scribe.commit()
    scribe.disk.trim(keep_bytes=1 << 30)
    wait_until(lambda: scribe.rows("history") == 3)
    changes = scribe.changes()
    assert [change.point for change in changes] == [committed[3].point, committed[1].point, committed[0].point]
    assert (changes[0].user, changes[0].door, changes[0].node_id, changes[0].time_ms) == ("alice@pve", "api", 1, 4000)
    assert changes[0].paths == (("nodes/alpha/config", "removed"), ("config", "file"))
    assert [change.point.index for change in scribe.changes("nodes")] == [4, 1]
    assert [change.point.index for change in scribe.changes("nodes/alpha/config", limit=1)] == [4]
    assert [change.point.index for change in scribe.changes(before=4)] == [2, 1]
    assert scribe.changes("node") == ()


# --- backups and other lineages ---------------------------------------------------------------------------------------


def test_a_backup_of_an_open_store_can_be_restored(scribe: Scribe, tmp_path: Path) -> None:
    scribe.write("motd", b"before")
    backup = tmp_path / "backup.db"
    scribe.disk.backup_to(backup)
    assert stat.S_IMODE(backup.stat().st_mode) == 0o600
    scribe.write("motd", b"after")
    scribe.disk.close()
    store.restore(scribe.path, backup)
    again = Scribe(scribe.path, make=False)
    again.commit()
    assert again.machine.tree.read("motd") == b"before" and again.disk.verify() == ()
    assert sorted(entry.name for entry in tmp_path.iterdir() if ".part" in entry.name or ".new" in entry.name) == []
    again.disk.close()


def test_a_damaged_backup_is_not_restored(scribe: Scribe, tmp_path: Path) -> None:
    scribe.write("motd", b"precious")
    scribe.disk.close()
    (tmp_path / "backup.db").write_bytes(b"rubbish" * 1000)
    with pytest.raises(StoreDamaged):
        store.restore(scribe.path, tmp_path / "backup.db")
    again = Scribe(scribe.path, make=False)
    assert again.machine.tree.read("motd") == b"precious"
    again.disk.close()


def test_founding_a_cluster_keeps_acknowledged_writes_and_starts_a_new_log(scribe: Scribe) -> None:
    scribe.write("motd", b"kept")
    scribe.append(Write("news", b"answered, and not kept yet"))
    scribe.settle()
    scribe.disk.close()
    lineage.found(scribe.path, "the cluster", 3, 2)
    disk = store.open_disk(scribe.path)
    durable = disk.load()
    assert (durable.uuid, durable.node_id) == ("the cluster", 3) and disk.verify() == ()
    assert (durable.promised, durable.blank, durable.suffix) == (0, False, ())
    assert durable.snapshot.point == first_point("the cluster") and durable.snapshot.electorate == {3: 2}
    assert {entry.name: entry.data for entry in durable.snapshot.entries} == {
        "motd": b"kept",
        "news": b"answered, and not kept yet",
    }
    disk.close()


def test_leaving_after_a_crash_keeps_the_writes_that_may_have_been_acknowledged(scribe: Scribe) -> None:
    scribe.append(body=encode_body(ElectorateChange(before={1: 1}, after={1: 1, 2: 1})))
    scribe.write("guest", b"lock: create")
    scribe.append(Write("guest", b"complete"))
    scribe.append(Write("corosync.conf", b"without this node"), Remove("guest"))
    scribe.append(Write("motd", b"later"))
    scribe.settle()
    scribe.disk.close()
    lineage.separate(scribe.path, "standalone", 1, lambda path: path == "corosync.conf", lambda files: {})
    again = Scribe(scribe.path, make=False)
    with closing(again.disk) as disk:
        assert [again.machine.tree.read(path) for path in ("guest", "motd")] == [b"complete", b"later"]
        assert len(disk.conflicts()) == 1 and disk.verify() == ()


def test_leaving_journals_a_write_that_depends_on_a_skipped_membership_change(scribe: Scribe) -> None:
    scribe.append(body=encode_body(ElectorateChange(before={1: 1}, after={1: 1, 2: 1})))
    scribe.write("motd", b"committed")
    scribe.append(Write("corosync.conf", b"with a new name"), Mkdir("renamed"))
    scribe.append(Write("renamed/guest", b"changed"))
    scribe.settle()
    scribe.disk.close()
    lineage.separate(scribe.path, "standalone", 1, lambda path: path == "corosync.conf", lambda files: {})
    with closing(Scribe(scribe.path, make=False).disk) as disk:
        assert len(disk.conflicts()) == 2 and disk.verify() == ()


def test_a_blank_store_has_only_its_identity(scribe: Scribe) -> None:
    scribe.write("motd", b"secret of the old lineage")
    scribe.disk.close()
    lineage.blank(scribe.path, "the cluster", 3)
    disk = store.open_disk(scribe.path)
    durable = disk.load()
    assert durable.blank and durable.uuid == "the cluster" and durable.snapshot.entries == ()
    assert durable.snapshot.point == FIRST and durable.snapshot.electorate == {} and scribe.changes() == ()
    disk.close()


def test_an_install_clears_the_blank_flag(scribe: Scribe) -> None:
    scribe.write("motd", b"x")
    snapshot = scribe.machine.snapshot()
    scribe.disk.close()
    lineage.blank(scribe.path, LINEAGE, 2)
    again = Scribe(scribe.path, make=False)
    again.persist(InstallRecord(EPOCH, snapshot.point.index, snapshot, (), ()))
    again.settle()
    assert not again.disk.load().blank and again.disk.load().snapshot == snapshot
    again.disk.close()


def test_the_outcome_of_a_refused_request_is_kept_with_its_reason(scribe: Scribe) -> None:
    scribe.append(Write("no/such", b""))
    scribe.settle()
    scribe.commit()
    scribe.disk.close()
    remembered = read_back(scribe.path).snapshot.remembered
    assert remembered == (RequestResult("request-1", EPOCH, 1, 2, "no does not exist", 1000),)
