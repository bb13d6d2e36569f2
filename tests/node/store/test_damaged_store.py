"""A damaged store is quarantined, reported and resynchronized. Real daemons on the loopback engine."""

from __future__ import annotations

import re
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.control.check_requests import CheckNode
from cluster.control.store_requests import StoreConflicts, StoreHealth
from cluster.store import quarantine, schema
from cluster.store.load import load
from tests.membership.daemons import Node
from tests.node.trio import await_read, one_store, read, store, trio, write
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def three(made_trio: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    with trio(made_trio, tmp_path_factory.mktemp("three"), kept=True) as three:
        yield three


@pytest.fixture
def nodes(three: list[Node]) -> Iterator[list[Node]]:
    """Each test starts with healthy nodes and an empty quarantine."""
    wait_until(lambda: one_store(three), "the three are whole")
    for node in three:
        shutil.rmtree(quarantine.folder_of(path_of(node)), ignore_errors=True)
    yield three
    assert [node.client.call(StoreConflicts()) for node in three] == [[], [], []], "something was dropped"


def path_of(node: Node) -> Path:
    return node.state / "store.db"


def shorten(path: Path) -> None:
    with path.open("r+b") as file:
        file.truncate(path.stat().st_size // 2)


def empty(path: Path) -> None:
    path.write_bytes(b"")


def overwrite(path: Path) -> None:
    path.write_bytes(b"This is a letter to Bob. " * 2000)


def corrupt_page(path: Path) -> None:
    with path.open("r+b") as file:
        file.seek(4096)
        file.write(b"\xff" * 4096)


def edit_a_row(path: Path) -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("UPDATE tree SET mtime_s = mtime_s + 1 WHERE name = 'datacenter.cfg'")
        connection.commit()


def delete_a_row(path: Path) -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("DELETE FROM tree WHERE name = 'datacenter.cfg'")
        connection.commit()


def remove(path: Path) -> None:
    path.unlink()


HARMS = (shorten, empty, overwrite, corrupt_page, edit_a_row, delete_a_row, remove)


def test_a_store_damaged_offline_is_quarantined_and_resynchronized(nodes: list[Node]) -> None:
    alpha, _, gamma = nodes
    for number, damage in enumerate(HARMS, 1):
        write(alpha, "datacenter.cfg", f"keyboard: before {damage.__name__}\n")
        wait_until(lambda: one_store(nodes), "all have it")
        gamma.stop()
        damage(path_of(gamma))
        write(alpha, "datacenter.cfg", f"keyboard: after {damage.__name__}\n")
        gamma.start()
        wait_until(lambda: one_store(nodes), f"one store again after {damage.__name__}")
        assert read(gamma, "datacenter.cfg") == f"keyboard: after {damage.__name__}\n"
        quarantined = quarantine.listed(path_of(gamma))
        assert len(quarantined) == min(number, quarantine.KEPT_MAX) and quarantined[0].reason, damage.__name__
        found = {one["code"]: one for one in gamma.client.call(CheckNode())}
        assert found["quarantine"]["severity"] == "warning" and quarantined[0].reason in found["quarantine"]["sentence"]


def test_an_older_copy_of_its_own_store_changes_nothing_in_the_cluster(nodes: list[Node], tmp_path: Path) -> None:
    alpha, _, gamma = nodes
    gamma.stop()
    shutil.copy(path_of(gamma), tmp_path / "old.db")
    gamma.start()
    write(alpha, "datacenter.cfg", "keyboard: newer\n")
    wait_until(lambda: one_store(nodes), "all have it")
    gamma.stop()
    shutil.copy(tmp_path / "old.db", path_of(gamma))
    gamma.start()
    wait_until(lambda: one_store(nodes), "one store again")
    assert {read(node, "datacenter.cfg") for node in nodes} == {"keyboard: newer\n"}
    assert "older copy" in quarantine.listed(path_of(gamma))[0].reason


def test_a_lost_write_ahead_log_is_detected_after_a_crash(nodes: list[Node]) -> None:
    alpha, _, gamma = nodes
    gamma.stop()
    gamma.start()  # a newly synchronized store is entirely in the WAL
    write(alpha, "datacenter.cfg", "keyboard: in the log\n")
    wait_until(lambda: one_store(nodes), "all have it")
    assert gamma.process is not None
    gamma.process.kill()
    gamma.process.wait(20)
    (gamma.state / "store.db-wal").unlink()
    gamma.start()
    wait_until(lambda: one_store(nodes), "one store again")
    assert "lost its newest part" in quarantine.listed(path_of(gamma))[0].reason


def test_another_nodes_store_is_not_taken_for_its_own(nodes: list[Node]) -> None:
    _, beta, gamma = nodes
    for node in (beta, gamma):
        node.stop()
    shutil.copy(path_of(beta), path_of(gamma))
    beta.start_without_waiting()
    gamma.start()
    wait_until(lambda: one_store(nodes), "one store again")
    assert "another node or cluster" in quarantine.listed(path_of(gamma))[0].reason


def test_a_store_deleted_while_open_is_resynchronized(nodes: list[Node]) -> None:
    alpha, _, gamma = nodes
    write(alpha, "datacenter.cfg", "keyboard: before\n")
    wait_until(lambda: one_store(nodes), "all have it")
    path_of(gamma).unlink()
    wait_until(lambda: not store(gamma)["writable"], "it is noticed")
    assert read(gamma, "datacenter.cfg") == "keyboard: before\n"
    wait_until(lambda: path_of(gamma).exists() and one_store(nodes), "one store again")
    write(gamma, "datacenter.cfg", "keyboard: written by gamma again\n")
    await_read(alpha, "datacenter.cfg", "keyboard: written by gamma again\n")


def forge_a_file(path: Path) -> None:
    """All checksums remain valid."""
    with closing(schema.connect(path)) as connection:
        header = schema.read_header(connection)
        durable = load(path)[0]
        old = next(entry for entry in durable.snapshot.entries if entry.name == "datacenter.cfg")
        new = replace(old, data=b"keyboard: forged\n")
        connection.execute("BEGIN")
        connection.execute(
            "UPDATE tree SET log_idx = NULL, operation = NULL, size = ?, checksum = ? WHERE inode = ?",
            (new.size, schema.tree_checksum(new), new.inode),
        )
        connection.execute("INSERT OR REPLACE INTO content VALUES (?, ?)", (new.content_version, new.data))
        for one in (old, new):
            header.rows_sum = schema.xor(header.rows_sum, schema.tree_checksum(one))
        schema.write_header(connection, header)
        connection.execute("COMMIT")
    assert load(path)[0].snapshot.entries != durable.snapshot.entries


def raise_the_counter(path: Path) -> None:
    """In pmxcfs, this would make the node's database win."""
    with closing(schema.connect(path)) as connection:
        header = schema.read_header(connection)
        header.version += 1000
        schema.write_header(connection, header)


def test_a_forged_store_with_valid_checksums_is_outvoted(nodes: list[Node]) -> None:
    alpha, _, gamma = nodes
    for number, damage in enumerate((forge_a_file, raise_the_counter), 1):
        write(alpha, "datacenter.cfg", f"keyboard: true {number}\n")
        wait_until(lambda: one_store(nodes), "all have it")
        gamma.stop()
        damage(path_of(gamma))
        gamma.start()
        wait_until(lambda: bool(quarantine.listed(path_of(gamma))), f"{damage.__name__} is noticed")
        wait_until(lambda: one_store(nodes), "one store again")
        assert {read(node, "datacenter.cfg") for node in nodes} == {f"keyboard: true {number}\n"}
        assert "differ from the majority's" in quarantine.listed(path_of(gamma))[0].reason
        shutil.rmtree(quarantine.folder_of(path_of(gamma)))


def test_a_scrub_detects_corruption_and_the_node_resynchronizes(nodes: list[Node]) -> None:
    alpha, _, gamma = nodes
    write(alpha, "datacenter.cfg", "keyboard: unmistakable\n")
    wait_until(lambda: one_store(nodes), "all have it")
    assert gamma.client.call(StoreHealth(scrub=True))["scrub"]["findings"] == []
    corrupt_word(gamma, b"unmistakable")
    found = gamma.client.call(StoreHealth(scrub=True))["scrub"]["findings"]
    assert len(found) == 1
    wait_until(lambda: bool(quarantine.listed(path_of(gamma))) and one_store(nodes), "one store again")
    assert quarantine.listed(path_of(gamma))[0].reason == found[0]
    assert {read(node, "datacenter.cfg") for node in nodes} == {"keyboard: unmistakable\n"}
    assert gamma.client.call(StoreHealth(scrub=True))["scrub"]["findings"] == []


def corrupt_word(node: Node, word: bytes) -> None:
    """In the store's file or in its write-ahead log, wherever it is."""
    for name in ("store.db", "store.db-wal"):
        path = node.state / name
        content = path.read_bytes()
        for place in (found.start() for found in re.finditer(re.escape(word), content)):
            with path.open("r+b") as file:
                file.seek(place)
                file.write(bytes(len(word)))
