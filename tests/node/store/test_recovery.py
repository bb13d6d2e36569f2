"""A failed store is reopened with exponential backoff, or immediately when space is freed."""

from __future__ import annotations

import errno
from pathlib import Path

import pytest

from cluster.errors import Unavailable
from cluster.node.store import recovery
from cluster.node.store.recovery import TRY_FIRST_S, Recovery
from cluster.replica.replica import Phase


class FailedReplica:
    phase, reason = Phase.FAILED, "Writing the store failed."

    def __init__(self, failed_errno: int) -> None:
        self.failed_errno = failed_errno


class PresentDisk:
    def missing(self) -> str:
        return ""


class FailedStore:
    """A store that failed, and cannot be opened again while `works` is False."""

    is_open, works, damage = True, True, ""

    def __init__(self, folder: Path, failed_errno: int) -> None:
        self.path, self.replica, self.disk = folder / "store.db", FailedReplica(failed_errno), PresentDisk()
        self.tries = 0

    async def reopen(self) -> None:
        self.tries += 1
        if not self.works:
            raise Unavailable("not yet")


class Clock:
    now_s = 1000.0

    def __call__(self) -> float:
        return self.now_s


def watching(local_store: FailedStore, clock: Clock) -> Recovery:
    return Recovery(local_store, lambda: False, lambda trouble: None, clock)  # type: ignore[arg-type]


async def test_freed_space_triggers_an_immediate_retry(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    local_store, space = FailedStore(tmp_path, errno.ENOSPC), [False]
    monkeypatch.setattr(recovery, "has_space", lambda folder: space[0])
    watch = watching(local_store, Clock())
    for _ in range(3):
        await watch.check()
    assert (local_store.tries, "is full" in watch.trouble) == (0, True)
    space[0] = True
    await watch.check()
    assert (local_store.tries, watch.trouble) == (1, "")


async def test_repeated_failures_back_off(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recovery, "has_space", lambda folder: True)
    local_store, clock = FailedStore(tmp_path, errno.ENOSPC), Clock()
    local_store.works = False
    watch = watching(local_store, clock)
    tried_at_s = []
    for _ in range(40):
        before = local_store.tries
        await watch.check()
        if local_store.tries > before:
            tried_at_s.append(clock.now_s - 1000.0)
        clock.now_s += TRY_FIRST_S / 2
    assert tried_at_s == [1.0, 3.0, 7.0, 15.0]


async def test_freed_space_does_not_affect_other_errors(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    local_store, space = FailedStore(tmp_path, errno.EIO), [False]
    monkeypatch.setattr(recovery, "has_space", lambda folder: space[0])
    watch = watching(local_store, Clock())
    await watch.check()
    space[0] = True
    await watch.check()
    assert local_store.tries == 0


async def test_the_probes_errno_replaces_the_first_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refused(folder: str) -> None:
        raise OSError(errno.EROFS, "Read-only file system")

    local_store, clock = FailedStore(tmp_path, errno.EIO), Clock()
    monkeypatch.setattr(recovery, "probe", refused)
    watch = watching(local_store, clock)
    await watch.check()
    assert "remount the disk" not in watch.trouble
    clock.now_s += TRY_FIRST_S
    await watch.check()
    assert "remount the disk" in watch.trouble
    assert local_store.tries == 0
