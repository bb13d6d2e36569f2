"""Runs the managers' command-line tools, and writes their temporary files."""

from __future__ import annotations

import os
from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.storage.subprocesses import SILENT, Subprocesses

TIMEOUT_S = 60.0


async def run(*command: str) -> str:
    """Its output, untranslated. Raises Unavailable."""
    environment = {"PATH": os.environ.get("PATH", os.defpath), "LC_ALL": "C.UTF-8"}
    try:
        ran = await Subprocesses().run(*command, timeout_s=TIMEOUT_S, environment=environment)
    except Unavailable as error:
        if error.message != SILENT:
            raise
        raise Unavailable(Message("{command} timed out.", command=" ".join(command))) from None
    if ran.status:
        reason = " ".join(ran.trouble.split())
        raise Unavailable(Message("{command} failed: {reason}", command=" ".join(command), reason=reason))
    return ran.output.decode(errors="surrogateescape")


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
