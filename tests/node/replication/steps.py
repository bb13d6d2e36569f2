"""Fixtures and steps that several replication tests share."""

import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import patch

import pytest

from cluster.errors import TaskFailed
from cluster.node.replication.run import Run as SyncRun
from tests.node.replication.hall import CopyHall


async def fail_before_commit(hall: CopyHall) -> None:
    write(hall.disk("beta"), 0, b"never committed")
    with patch.object(SyncRun, "_committing", side_effect=TaskFailed("no quorum")):
        assert (await hall.later())["error"] == "no quorum"


@pytest.fixture
async def hall(tmp_path: Path) -> AsyncIterator[CopyHall]:
    made = CopyHall(tmp_path)
    yield made
    await made.rest()


@pytest.fixture
async def copied(hall: CopyHall) -> CopyHall:
    """The stopped machine 100 on alpha has a copy on beta."""
    await hall.alpha.make(runs=False)
    await hall.add()
    assert "error" not in await hall.later()
    return hall


def write(path: Path, offset: int, data: bytes) -> bytes:
    """→ all of it."""
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(data)
    return path.read_bytes()


def qemu(*words: object) -> None:
    subprocess.run([str(word) for word in words], check=True, capture_output=True, timeout=60)
