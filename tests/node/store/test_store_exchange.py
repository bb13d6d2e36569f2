"""Import and export of config.db, through the command line and a real daemon."""

from __future__ import annotations

import asyncio
import gzip
import re
import sqlite3
import subprocess
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pyotp
import pytest

from cluster.control.access_requests import UserShow
from cluster.control.session_requests import Login
from cluster.errors import InvalidInput
from cluster.replica.operations import Mkdir, Remove, Rename, Touch, Write
from cluster.store.dump import DATABASE, unpack
from tests.cli.node import Ran, pvecm
from tests.node.alone import CHEAP, Alone, alone
from tests.node.store.databases import TABLE, make

SECRET = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
ROOT = (0, 0, 12, 1, 1700000000, 8, "__version__", None)
# Rows in no order of parents: a child may come before its directory.
GOOD: list[tuple[Any, ...]] = [
    ROOT,
    (2, 9, 3, 1, 1699999999, 8, "100.conf", b"memory: 512\n"),
    (4, 0, 5, 2, 1700000000, 8, "binär \u2713", bytes(range(256))),
    (6, 0, 6, 1, 4294967295, 4, "nodes", None),
    (7, 0, 12, 3, 0, 8, "empty", None),
    (8, 6, 8, 1, 5, 4, "alpha", b""),
    (9, 8, 9, 1, 5, 4, "qemu-server", None),
]


def dump(path: Path) -> list[tuple[Any, ...]]:
    """All rows, normalized."""
    with closing(sqlite3.connect(path)) as connection:
        connection.text_factory = bytes
        rows = connection.execute("SELECT inode, parent, version, writer, mtime, type, name, data FROM tree")
        return sorted((*row[:7], row[7] or None) for row in rows)


def as_text(path: Path) -> bytes:
    return subprocess.run(["sqlite3", path, ".dump"], capture_output=True, check=True, timeout=30).stdout


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as started:
        yield started


async def store(node: Alone, *words: str | Path) -> Ran:
    return await pvecm("store", *map(str, words), socket=node.daemon.options.socket)


async def test_import_and_export_preserve_every_row(node: Alone, tmp_path: Path) -> None:
    source, target = make(tmp_path / "config.db", GOOD), tmp_path / "out.db"
    assert (await store(node, "import", source)).code == 0
    # The node adds its own keys at once; without them the tables are equal.
    assert (await store(node, "export", target)).code == 0
    imported = {row[0]: row for row in dump(source)[1:]}
    exported = {row[0]: row for row in dump(target)[1:]}
    assert {inode: exported[inode] for inode in imported} == imported
    assert all(inode > 12 for inode in exported.keys() - imported.keys())


async def test_an_import_shows_how_recent_a_copy_without_its_write_ahead_log_is(node: Alone, tmp_path: Path) -> None:
    source, copy, backup = make(tmp_path / "config.db", GOOD), tmp_path / "copy.db", tmp_path / "backup.db"
    with closing(sqlite3.connect(source, isolation_level=None)) as running:
        running.execute("PRAGMA journal_mode = WAL")
        running.execute("UPDATE tree SET mtime = mtime + 86400 WHERE inode = 0")
        for command in (["cp", source, copy], ["sqlite3", source, f".backup '{backup}'"]):
            await asyncio.to_thread(subprocess.run, command, check=True, timeout=30)
    for words, day in (((copy, "--dry-run"), 14), ((backup,), 15)):
        ran = await pvecm("store", "import", *map(str, words), socket=node.daemon.options.socket, TZ="UTC")
        assert f"Last change in the file: 2023-11-{day} 22:13:20" in ran.out + ran.err


async def test_an_edited_tree_is_transferred_to_another_node_unchanged(node: Alone, tmp_path: Path) -> None:
    await node.change(Mkdir("a"), Write("a/b", b"1"), Write("c", b"\0\xff"), Touch("c", 7))
    await node.change(Rename("c", "a/d"), Write("e", b""), Remove("a/b"))
    first, second = tmp_path / "first.db", tmp_path / "second.db"
    assert (await store(node, "export", first)).code == 0
    async with alone(tmp_path / "beta") as other:
        assert (await store(other, "import", first)).code == 0
        assert (await store(other, "export", second)).code == 0
        assert (await store(other, "verify")).code == 0
    assert dump(first) == dump(second)


async def test_the_export_has_the_format_of_pmxcfs(node: Alone, tmp_path: Path) -> None:
    await store(node, "export", tmp_path / "out.db")
    assert (tmp_path / "out.db").stat().st_mode & 0o777 == 0o600
    make(tmp_path / "model.db", GOOD)
    connections = (sqlite3.connect(tmp_path / name) for name in ("out.db", "model.db"))
    with closing(next(connections)) as ours, closing(next(connections)) as model:
        for pragma in ("table_info(tree)", "journal_mode", "page_size", "user_version", "application_id", "encoding"):
            wanted = model.execute(f"PRAGMA {pragma}").fetchall()
            assert ours.execute(f"PRAGMA {pragma}").fetchall() == wanted, pragma
        assert ours.execute("SELECT name, type FROM tree WHERE inode = 0").fetchone() == ("__version__", 8)
        assert ours.execute("SELECT count(*) FROM sqlite_master").fetchone() == (1,)
        with pytest.raises(sqlite3.IntegrityError):
            ours.execute("INSERT INTO tree VALUES (1, 'x', 1, 1, 1, 4, 'n', NULL)")


def without(name: str) -> list[tuple[Any, ...]]:
    return [row for row in GOOD if row[6] != name]


WRONG = {
    "no name": ([*GOOD, (10, 0, 10, 1, 1, 8, "", b"x")], "has no name"),
    "a third type": ([*GOOD, (10, 0, 10, 1, 1, 10, "link", b"x")], "neither a file nor a directory"),
    "a directory with content": ([*GOOD, (10, 0, 10, 1, 1, 4, "d", b"x")], "a directory with content"),
    "a root of another name": ([(*ROOT[:6], "root", None), *GOOD[1:]], "not named __version__"),
    "a file as a parent": ([*GOOD, (10, 7, 10, 1, 1, 8, "x", b"x")], "not a directory"),
    "a parent that is missing": ([*GOOD, (10, 99, 10, 1, 1, 8, "x", b"x")], "not a directory"),
    "two of one name": ([*GOOD, (10, 0, 10, 1, 1, 8, "empty", b"x")], "two entries named empty"),
    "a guest twice": (
        [*GOOD, (10, 8, 10, 1, 1, 4, "lxc", None), (11, 10, 11, 1, 1, 8, "100.conf", b"")],
        "uest 100 is",
    ),
    "a file in place of guests": ([*without("100.conf")[:-1], (9, 8, 9, 1, 5, 8, "qemu-server", b"")], "must be a dir"),
    "a file in place of containers": ([*GOOD, (10, 8, 10, 1, 1, 8, "lxc", b"")], "nodes/alpha/lxc is a file"),
    "a file in place of old containers": ([*GOOD, (10, 8, 10, 1, 1, 8, "openvz", b"")], "nodes/alpha/openvz is a file"),
    "a negative version": ([*GOOD, (10, 0, -1, 1, 1, 8, "x", b"x")], "negative number"),
    "a slash in a name": ([*GOOD, (10, 0, 10, 1, 1, 8, "a/b", b"x")], "invalid name"),
    "a name of 256 bytes": ([*GOOD, (10, 0, 10, 1, 1, 8, "n" * 256, b"x")], "invalid name"),
    "a name that is not UTF-8": ([*GOOD, (10, 0, 10, 1, 1, 8, b"\xff\xfe", b"x")], "not UTF-8"),
    "a file beyond 1 MiB": ([*GOOD, (10, 0, 10, 1, 1, 8, "big", bytes((1 << 20) + 1))], "larger than 1048576"),
    "a circle": ([*GOOD, (10, 11, 10, 1, 1, 4, "x", None), (11, 10, 11, 1, 1, 4, "y", None)], "contain each other"),
}


@pytest.mark.parametrize("what", WRONG)
async def test_an_invalid_database_is_refused_with_the_reason(what: str, tmp_path: Path, node: Alone) -> None:
    rows, reason = WRONG[what]
    before = (await store(node, "verify")).out
    ran = await store(node, "import", make(tmp_path / "config.db", rows))
    assert ran.code != 0 and reason in ran.err
    assert (await store(node, "verify")).out == before
    assert list((tmp_path / "alpha/exchange").iterdir()) == []


@pytest.mark.parametrize("column", range(1, 6))
async def test_a_text_where_a_number_should_be_is_refused(column: int, tmp_path: Path, node: Alone) -> None:
    row = (10, 0, 10, 1, 1, 8, "x", b"x")
    lax = TABLE.replace("CHECK(typeof", "CHECK(1 OR typeof")
    source = make(tmp_path / "config.db", [*GOOD, (*row[:column], "ten", *row[column + 1 :])], lax)
    ran = await store(node, "import", source)
    assert ran.code != 0 and "inode 10 has a non-numeric value" in ran.err


@pytest.mark.parametrize("root", [(), ((0, 0, 0, 0, 0, 8, "__version__", None),)])
async def test_without_a_version_the_counter_begins_where_the_entries_are(
    root: tuple[tuple[Any, ...], ...], tmp_path: Path, node: Alone
) -> None:
    """pmxcfs starts at 1, but new inodes are taken from the version and must not collide."""
    source = make(tmp_path / "config.db", [*root, *GOOD[1:]])
    assert (await store(node, "import", source)).code == 0
    assert (await store(node, "export", tmp_path / "out.db")).code == 0
    exported = {row[0]: row for row in dump(tmp_path / "out.db")}
    assert exported[0][2] >= 9 and exported[2][7] == b"memory: 512\n"


async def test_a_root_as_a_cluster_sync_leaves_it_is_a_root(tmp_path: Path, node: Alone) -> None:
    source = make(tmp_path / "config.db", [(*ROOT[:5], 4, *ROOT[6:]), *GOOD[1:]])
    assert (await store(node, "import", source)).code == 0


async def test_a_damaged_database_is_refused(tmp_path: Path, node: Alone) -> None:
    source = make(tmp_path / "config.db", [*GOOD, (20, 0, 20, 1, 1, 8, "big", bytes(100_000))])
    with source.open("r+b") as file:
        file.truncate(source.stat().st_size // 2)
    ran = await store(node, "import", source)
    assert ran.code != 0 and "config.db" in ran.err
    assert (await store(node, "verify")).code == 0


async def test_a_proxmox_ve_backup_is_recognized_by_its_content(node: Alone, tmp_path: Path) -> None:
    """`sqlite3 config.db .dump | gzip`, the text alone, and the database packed."""
    odd = [(20, 0, 12, 1, 1, 8, "it's; an\nodd name", b"'\n;"), (21, 0, 12, 1, 1, 8, "large", bytes(1 << 20))]
    source = make(tmp_path / "config.db", [*GOOD, *odd])
    text, database = as_text(source), source.read_bytes()
    ways = {"config-1700000000.sql.gz": gzip.compress(text, 1), "text.db": text, "packed": gzip.compress(database)}
    for name, data in ways.items():
        (tmp_path / name).write_bytes(data)
        done = await store(node, "import", tmp_path / name, "--force")
        assert (done.code, done.err) == (0, ""), name
        assert (await store(node, "export", tmp_path / f"{name}.out")).code == 0
        assert set(dump(source)[1:]) <= set(dump(tmp_path / f"{name}.out")), name


HEAD = f"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n{TABLE};\nINSERT INTO tree VALUES(7,0,1,1,1,8,'a',X'00');\n"
BAD_TEXTS = {
    "truncated": (HEAD, "is truncated"),
    "of a damaged database": (f"{HEAD}ROLLBACK; -- due to errors\n", "was damaged when it was dumped"),
    "another table": (
        "BEGIN;\nCREATE TABLE other(a);\nCOMMIT;\n",
        "not a config.db, in line 2: not authorized",
    ),
    "another file": (f"{HEAD}ATTACH '/tmp/x' AS x;\nCOMMIT;\n", "in line 12: not authorized"),
    "work without end": (
        f"{HEAD}INSERT INTO tree WITH RECURSIVE n(i) AS (SELECT 9 UNION ALL SELECT i+1 FROM n)"
        " SELECT i,0,1,1,1,8,'n'||i,NULL FROM n;\nCOMMIT;\n",
        "in line 12: not authorized",
    ),
    "a line too long": (
        f"{HEAD}INSERT INTO tree VALUES(9,0,1,1,1,8,'b',X'{'00' * (2 << 20)}');\n",
        "larger than the store's limit",
    ),
    "not UTF-8": (f"{HEAD}INSERT INTO tree VALUES(9,0,1,1,1,8,'\udcff',NULL);\nCOMMIT;\n", "not UTF-8, in line 12"),
}


@pytest.mark.parametrize("what", BAD_TEXTS)
def test_a_text_that_is_not_a_whole_config_db_is_refused_with_the_reason(what: str, tmp_path: Path) -> None:
    text, reason = BAD_TEXTS[what]
    (tmp_path / "text").write_bytes(text.encode(errors="surrogateescape"))
    with pytest.raises(InvalidInput, match=re.escape(reason)):
        unpack(tmp_path / "text", tmp_path / "made")


def test_oversized_or_truncated_gzip_files_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.store.dump.UNPACKED_BYTES_MAX", 1 << 20)
    packed = {
        "database": (gzip.compress(DATABASE + bytes(2 << 20)), "larger than the store's limit"),
        "text": (gzip.compress(HEAD.encode() + b"\n" * (1 << 20)), "larger than the store's limit"),
        "truncated": (gzip.compress(HEAD.encode())[:-9], "damaged or truncated"),
        "something else": (gzip.compress(b"a letter"), "neither a database nor an SQL dump"),
    }
    for what, (data, reason) in packed.items():
        (tmp_path / "packed").write_bytes(data)
        with pytest.raises(InvalidInput, match=reason):
            unpack(tmp_path / "packed", tmp_path / f"{what}.db")


async def test_other_files_are_refused(node: Alone, tmp_path: Path) -> None:
    (tmp_path / "text").write_text("not a database at all, but long enough to be looked at" * 40)
    assert "not a database" in (await store(node, "import", tmp_path / "text")).err
    make(tmp_path / "other.db", [], "CREATE TABLE tree (a, b, c, d, e, f, g, h)")
    assert "not a config.db" in (await store(node, "import", tmp_path / "other.db")).err
    assert "File not found" in (await store(node, "import", tmp_path / "none")).err


async def test_an_existing_configuration_needs_force_and_is_backed_up(node: Alone, tmp_path: Path) -> None:
    await node.write("mine.cfg", "mine\n")
    source = make(tmp_path / "config.db", GOOD)
    refused = await store(node, "import", source)
    assert refused.code != 0 and "--force" in refused.err
    assert (await store(node, "read", "mine.cfg")).out == "mine\n"
    done = await store(node, "import", source, "--force")
    assert done.code == 0 and (await store(node, "read", "mine.cfg")).code != 0
    kept = Path(done.out.splitlines()[1].partition(": ")[2])
    assert kept.is_file() and kept.parent == tmp_path / "alpha/backup"


async def test_invalid_utf_8_is_reported_with_its_line_and_blocks_no_login(node: Alone, tmp_path: Path) -> None:
    users = b"user:root@pam:1:0::::::\nuser:alice@pve:1:0:M\xfcller:::::\nuser:j\xfcrgen@pve:1:0::::::\n"
    hashed, said = CHEAP.hash("correct horse").encode(), b64encode(b'{"keys":"v2-%s","config":{}}' % SECRET.encode())
    rows = [
        (10, 0, 10, 1, 1, 8, "user.cfg", users), (11, 0, 11, 1, 1, 4, "priv", None),
        (12, 11, 12, 1, 1, 8, "shadow.cfg", b"alice:%s:\nj\xfcrgen:%s:\n" % (hashed, hashed)),
        (13, 11, 13, 1, 1, 8, "tfa.cfg", b"j\xfcrgen@pve:oath:" + said),
    ]  # fmt: skip
    done = await store(node, "import", make(tmp_path / "config.db", [*GOOD, *rows]))
    assert "user.cfg has bytes that are not UTF-8 text in line 2, 3." in done.out
    assert "user.cfg" in (await store(node, "ls")).out
    await node.has_keys()
    assert "cap" in await node.ask(Login("alice@pve", "correct horse"))
    half = await node.ask(Login("jürgen@pve", "correct horse"))
    code = pyotp.TOTP(SECRET).now()
    assert half["NeedTFA"] == 1 and "cap" in await node.ask(Login("jürgen@pve", f"totp:{code}", ticket=half["ticket"]))
    assert (await node.ask(UserShow("root@pam", "alice@pve")))["firstname"] == "Müller"


async def test_an_imported_corosync_conf_is_renamed(node: Alone, tmp_path: Path) -> None:
    source = make(tmp_path / "config.db", [*GOOD, (10, 0, 10, 1, 1, 8, "corosync.conf", b"totem {\n}\n")])
    done = await store(node, "import", source)
    assert "corosync.conf.imported" in done.out
    assert (await store(node, "read", "corosync.conf.imported")).out == "totem {\n}\n"
    assert not node.daemon.local_store.clustered and node.daemon.local_store.replica.writable


async def test_an_open_database_is_imported_with_its_wal(node: Alone, tmp_path: Path) -> None:
    source = make(tmp_path / "config.db", [ROOT])
    with closing(sqlite3.connect(source)) as other:
        other.execute("PRAGMA journal_mode = WAL")
        other.executemany("INSERT INTO tree VALUES (?, ?, ?, ?, ?, ?, ?, ?)", GOOD[1:])
        other.commit()
        assert (await store(node, "import", source)).code == 0
    assert "512" in (await store(node, "read", "nodes/alpha/qemu-server/100.conf")).out


async def test_an_export_never_overwrites_a_file(node: Alone, tmp_path: Path) -> None:
    (tmp_path / "there").write_text("precious")
    assert (await store(node, "export", tmp_path / "there")).code != 0
    assert (tmp_path / "there").read_text() == "precious"
