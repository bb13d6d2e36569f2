"""The journal of a workflow in progress: enough to roll it back after `kill -9`. `resume.py` reads it at startup.

The file is replaced atomically and is readable only by root, because it can contain an undo token."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Literal, TypeVar

import msgspec

from cluster import codec
from cluster.errors import Unavailable

T = TypeVar("T")


class Record(msgspec.Struct, forbid_unknown_fields=True):
    """`begun` lists the started steps in order. `facts` is all that the rollback may use.

    In state `begun` the workflow must be rolled back. In `complete` only finishing steps are left. In `remainder` it is
    rolled back locally, and another node still has to be notified."""

    workflow: str
    upid: str
    user: str
    facts: dict[str, str] = {}
    begun: list[str] = []
    state: Literal["begun", "complete", "remainder"] = "begun"
    version: int = 1


class Journal:
    def __init__(self, path: Path) -> None:
        self._path = path

    def read(self) -> Record | None:
        return read_record(self._path, Record, "an unfinished workflow")

    def write(self, record: Record) -> None:
        replace_durably(self._path, codec.to_json(record))

    def clear(self) -> None:
        try:
            self._path.unlink(missing_ok=True)
            _sync_folder(self._path.parent)
        except OSError as error:
            raise Unavailable(f"{self._path} cannot be removed: {error.strerror}.") from error


def read_record(path: Path, kind: type[T], subject: str) -> T | None:
    """None if the file does not exist. Raises Unavailable."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise Unavailable(f"The record of {subject}, {path}, cannot be read.") from error


def replace_durably(path: Path, data: bytes) -> None:
    """Write a file of mode 0600 so that after a crash it is either the old or the new one. Raises Unavailable."""
    temporary = path.with_name(path.name + ".new")
    try:
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        with os.fdopen(descriptor, "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
        _sync_folder(path.parent)
    except OSError as error:
        raise Unavailable(f"{path} cannot be written: {error.strerror}.") from error


def _sync_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
