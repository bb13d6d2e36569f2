"""Directories that are built once per machine and shared by all test runs."""

from __future__ import annotations

import fcntl
import hashlib
import shutil
from collections.abc import Callable
from pathlib import Path

from lab.cloud_image import CACHE

HOSTS = CACHE / "hosts"


def digest(*inputs: Path | str) -> str:
    """A short name for these texts and the contents of these files and directories."""
    total = hashlib.sha256()
    for each in inputs:
        if isinstance(each, str):
            total.update(each.encode())
            continue
        for file in sorted(each.rglob("*")) if each.is_dir() else [each]:
            if file.is_file() and file.suffix != ".pyc":
                total.update(file.name.encode() + file.read_bytes())
    return total.hexdigest()[:12]


def cached(folder: Path, build: Callable[[Path], None]) -> Path:
    """`folder`, once `build` has filled it. It is built in place, because disk images refer to each other by path."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with folder.with_name(f"{folder.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            shutil.rmtree(folder, ignore_errors=True)  # left by a build that failed
            folder.mkdir()
            build(folder)
            (folder / "complete").touch()
    return folder


def prune_siblings(folder: Path) -> None:
    """Keep `folder` and the sibling that was used before it, which another run may still need."""
    (folder / "complete").touch()
    for marker in sorted(folder.parent.glob("*/complete"), key=lambda each: each.stat().st_mtime)[:-2]:
        marker.unlink(missing_ok=True)
        shutil.rmtree(marker.parent, ignore_errors=True)
