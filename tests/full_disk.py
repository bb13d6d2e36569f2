"""A small file system that a test can fill, with data or with files."""

from __future__ import annotations

import contextlib
import itertools
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

SHORTAGES = ["space", "inodes"]


@contextlib.contextmanager
def small_disk(path: Path, size: str) -> Iterator[Path]:
    if os.geteuid() != 0:
        pytest.skip("needs root, to mount a small disk")
    path.mkdir()
    options = f"size={size},nr_inodes=400,mode=750"
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "small", str(path)], check=True, timeout=10)
    try:
        yield path
    finally:
        subprocess.run(["umount", "-l", str(path)], check=True, timeout=10)


def fill(folder: Path, shortage: str = "space") -> None:
    """May be repeated, to take what was freed since."""
    ballast = folder / "ballast"
    with contextlib.suppress(OSError):
        ballast.mkdir(exist_ok=True)
        if shortage == "inodes":
            for number in itertools.count():
                (ballast / str(number)).touch()
        with open(ballast / "data", "ab", buffering=0) as file:
            while True:
                file.write(bytes(1 << 20))


def free(folder: Path) -> None:
    shutil.rmtree(folder / "ballast")
