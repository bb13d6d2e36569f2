"""The recorded releases (`pack.py`)."""

from __future__ import annotations

import contextlib
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

from demo.visitor import ROOT

HERE = Path(__file__).parent
COMMITS = {"0.1.0": "a90391a", "0.2.0": "f2a1d4b", "0.3.0": "4f571e9", "0.4.0": "3499784"}
VERSION = "0.4.0"
RELEASES = sorted(path.name.removesuffix(".interface.xz") for path in HERE.glob("*.interface.xz"))


def recorded(kind: str) -> list[str]:
    """The releases with a sample of this kind."""
    return [each for each in RELEASES if (HERE / f"{each}.{kind}.txz").exists()]


def unpack(name: str, folder: Path) -> None:
    with tarfile.open(HERE / name) as packed:
        packed.extraction_filter = getattr(tarfile, "data_filter", None)  # Debian 12's Python has none
        packed.extractall(folder)


@contextlib.contextmanager
def release_before(version: str = VERSION) -> Iterator[Path]:
    """A checkout of an earlier release, which runs with today's packages."""
    with tempfile.TemporaryDirectory(prefix="quire-before") as folder:
        unpack(f"{version}.tar.xz", Path(folder))
        Path(folder, ".venv").symlink_to(ROOT / ".venv")
        yield Path(folder)


def without_new_fields(now, then):
    if isinstance(now, dict) and isinstance(then, dict):
        return {key: without_new_fields(value, then[key]) for key, value in now.items() if key in then}
    if isinstance(now, list) and isinstance(then, list) and len(now) == len(then):
        return list(map(without_new_fields, now, then))
    return now
