"""Reads and writes the network managers' files."""

from __future__ import annotations

from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message


def read(path: Path) -> bytes | None:
    """None if there is no such file. Raises Unavailable."""
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None
    except OSError as error:
        raise Unavailable(Message("Cannot read {path}: {reason}.", path=path, reason=error.strerror)) from None


def write(path: Path, data: bytes, mode: int) -> None:
    """A manager never sees a partial file. The modes do not depend on the umask. Raises Unavailable."""
    partial = path.with_name(f".{path.name}~")
    try:
        for folder in reversed([each for each in path.parents if not each.exists()]):
            folder.mkdir()
            folder.chmod(0o755)
        partial.touch(mode)
        partial.chmod(mode)
        partial.write_bytes(data)
        partial.replace(path)
    except OSError as error:
        raise Unavailable(Message("Cannot write {path}: {reason}.", path=path, reason=error.strerror)) from None
