"""`pvecm store export` and `import`: convert the store to and from a Proxmox VE config.db.

The file passes through the daemon's exchange directory, which only root can open. The source of an import can be a
database that is in use, or a gzipped SQL dump.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flag, flags, option
from cluster.cli.output import format_revision, format_time, present, show_plan
from cluster.control.blocking import BlockingClient
from cluster.errors import Conflict, InvalidInput, Unavailable

if TYPE_CHECKING:
    from cluster.control.store_requests import ExchangeFolder, Exported, Imported

COMMANDS = Commands(common=(DRY_RUN, FORMAT))
EXCHANGE_S = 120.0
FORCE = flag("force", "Replace the store even if this node has already been configured")
IDENTITY = option("identity", "File with the private age or SSH key of an encrypted configuration backup")


@COMMANDS.add(
    "store export",
    "Export the store as a config.db that Proxmox VE can open.",
    argument("file", "Output file, which must not exist"),
)
def export(values: Values, daemon: BlockingClient) -> int:
    target = values["file"]
    if os.path.lexists(target):
        raise Conflict(f"{target} already exists.")
    if values.get("dry-run"):
        return show_plan({"steps": [f"Export the store to {target}."]}, values)
    exported: Exported = daemon.call({"method": "store.export"}, EXCHANGE_S)
    try:
        _copy(exported["file"], target)
    except OSError as error:
        raise Unavailable(f"Cannot write {target}: {error.strerror}.") from None
    finally:
        with suppress(OSError):
            os.unlink(exported["file"])
    entries, revision = exported["entries"], exported["revision"]
    summary = f"Exported {entries} entries at revision {format_revision(revision)}."
    present({"file": target, "entries": entries, "revision": revision}, values, [summary])
    return 0


@COMMANDS.add(
    "store import",
    "Back up a standalone node's store and replace it with a config.db.",
    argument("file", "A config.db from Proxmox VE or 'pvecm store export', or a .sql.gz backup of one"),
    IDENTITY,
    FORCE,
)
def import_(values: Values, daemon: BlockingClient) -> int:
    source = os.path.abspath(values["file"])
    request = {"method": "store.import", "name": stage(source, values, daemon), **flags(values, "force", "dry-run")}
    imported: Imported = daemon.call(request, EXCHANGE_S)
    size = f"{imported['entries']} entries ({imported['bytes']} bytes)"
    # A plain copy of a database in use lacks the changes in its -wal file, and only its age shows that.
    age = f"Last change in the file: {format_time(imported['time']) if imported['time'] else 'unknown'}."
    if values.get("dry-run"):
        steps = ["Back up this node's store.", f"Replace the store with {source}: {size}. {age}"]
        return show_plan({"steps": steps, "warnings": imported["notes"]}, values)
    lines = [f"Imported {size}.", f"Backup of the previous store: {imported['backup']}", *imported["notes"], age]
    present(imported, values, lines)
    return 0


def stage(source: str, values: Values, daemon: BlockingClient) -> str:
    """Copy a database to the exchange directory, and return its name there. Raises InvalidInput."""
    if not os.path.isfile(source):
        raise InvalidInput(f"File not found: {source}")
    exchange: ExchangeFolder = daemon.call({"method": "store.exchange"})
    name = f"import-{os.getpid()}.db"
    with _decrypted(source, values.get("identity")) as plain:
        _copy_database(plain, os.path.join(exchange["folder"], name))
    return name


@contextmanager
def _decrypted(source: str, identity: str | None) -> Iterator[str]:
    """A path to the plain content, which stays in memory."""
    from cluster.backup import age

    try:
        is_encrypted = age.is_encrypted(source)
    except OSError as error:
        raise InvalidInput(f"Cannot read {source}: {error.strerror}.") from None
    if is_encrypted and not identity:
        raise InvalidInput(f"{source} is encrypted. Specify the file with its private key with --identity.")
    if identity and not is_encrypted:
        raise InvalidInput(f"{source} is not encrypted. Omit --identity, or specify another backup.")
    if not identity:
        yield source
        return
    from cluster.process.descriptors import memory_file

    with open(memory_file("backup"), "wb") as file:
        file.write(age.decrypt(source, identity))
        file.flush()
        yield f"/proc/self/fd/{file.fileno()}"


def _copy(source: str, target: str) -> None:
    import shutil

    with open(source, "rb") as data, open(os.open(target, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "wb") as out:
        shutil.copyfileobj(data, out)
        out.flush()
        os.fsync(out.fileno())


def _copy_database(source: str, target: str) -> None:
    """Take a consistent copy, even of a database that is in use. Raises InvalidInput."""
    import sqlite3
    from pathlib import Path

    from cluster.store import dump

    try:
        os.close(os.open(target, os.O_CREAT | os.O_TRUNC | os.O_WRONLY, 0o600))
        if dump.unpack(Path(source), Path(target)):
            return
        uri = f"{Path(source).as_uri()}?mode=ro"
        with closing(sqlite3.connect(uri, uri=True)) as old, closing(sqlite3.connect(target)) as new:
            old.backup(new)
    except (OSError, sqlite3.Error, InvalidInput) as error:
        with suppress(OSError):
            os.unlink(target)
        if isinstance(error, InvalidInput):
            raise
        raise InvalidInput(f"Cannot read {source} as a config.db: {error}.") from None
