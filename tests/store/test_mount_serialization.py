"""The kernel serializes some changes, which therefore never share a flush."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.store.mounted import Mounted, mounted
from tests.waiting import wait_until

PATIENCE_S = 20.0
ACTS: dict[str, Callable[[Path], object]] = {
    "rename": lambda file: file.rename(file.with_suffix(".new")),
    "make": lambda file: os.close(os.open(file.with_suffix(".new"), os.O_CREAT | os.O_EXCL | os.O_WRONLY)),
    "remove": lambda file: file.unlink(),
    "overwrite": lambda file: file.write_bytes(b"newer"),
}


@pytest.fixture(scope="module")
def mount(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Mounted]:
    with mounted(tmp_path_factory.mktemp("turns") / "mount") as mount:
        yield mount


@pytest.mark.parametrize(("act", "at_once"), [("rename", 2), ("make", 2), ("remove", 2), ("overwrite", 3)])
def test_name_changes_in_one_directory_are_serialized_and_writes_are_not(
    mount: Mounted, act: str, at_once: int
) -> None:
    files = [mount.path / f"{act}-{folder}" / name for folder, name in (("one", "a"), ("one", "b"), ("other", "c"))]
    for file in files:
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(b"content")
    mount.changes()
    mount.command("hold", True)
    try:
        threads = [threading.Thread(target=ACTS[act], args=(file,), daemon=True) for file in files]
        threads[0].start()
        await_waiting(mount, 1)
        for thread in threads[1:]:
            thread.start()
        await_waiting(mount, at_once)
    finally:
        mount.command("hold", False)
    for thread in threads:
        thread.join(PATIENCE_S)
    assert len(mount.changes()) == 3


def await_waiting(mount: Mounted, count: int) -> None:
    """Wait until exactly this many proposals are pending."""
    wait_until(lambda: mount.command("waiting") >= count, f"{count} changes are pending")
    assert mount.command("waiting") == count
