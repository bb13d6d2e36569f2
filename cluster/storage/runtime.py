"""Private files in a node's runtime directory, through which programs receive a storage's secrets."""

from __future__ import annotations

import contextlib
import os
import tempfile
from collections.abc import Collection
from pathlib import Path


def make_directory(path: Path) -> None:
    """QEMU's user passes through it to reach a device."""
    for each in (path.parent, path):
        each.mkdir(mode=0o711, parents=True, exist_ok=True)


def write_private(path: Path, text: str) -> None:
    """Other workers may be reading the file."""
    with contextlib.suppress(FileNotFoundError):
        if path.read_text() == text:
            return
    make_directory(path.parent)
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        file.write(text)
    os.replace(file.name, path)


def remove_credentials(runtime: Path, keep: Collection[str]) -> None:
    """Those of all other storages."""
    for file in runtime.iterdir():
        if file.suffix in (".conf", ".key", ".cred") and file.stem not in keep:
            file.unlink(missing_ok=True)
