"""When the initramfs is rebuilt. A shell command stands in for update-initramfs."""

import asyncio
import fcntl
import os
from pathlib import Path

import pytest

from cluster.errors import Unavailable
from cluster.node.host import apt, initramfs
from tests.waiting import until


@pytest.fixture
def rule(tmp_path, monkeypatch):
    """A file that is newer than the initramfs."""
    monkeypatch.setattr(initramfs, "BOOT", tmp_path)
    monkeypatch.setattr(initramfs, "COMMAND", ("sh", "-c", f"echo built >>{tmp_path}/initrd.img-6.12"))
    monkeypatch.setattr(initramfs, "BOOTED", ("true",))
    monkeypatch.setattr(apt, "LOCKS", (tmp_path / "lock",))
    for age, name in enumerate(("initrd.img-6.12", "rule"), 1):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (age, age))
    return tmp_path / "rule"


async def test_it_is_rebuilt_once_and_not_while_apt_runs(rule, tmp_path):
    image = tmp_path / "initrd.img-6.12"
    with apt.LOCKS[0].open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        rebuilding, inode = asyncio.create_task(initramfs.include([rule])), os.fstat(lock.fileno()).st_ino

        def is_waiting():
            return any("->" in each and f":{inode} " in each for each in Path("/proc/locks").read_text().splitlines())

        await until(is_waiting)
        assert image.read_text() == ""
    assert [await rebuilding, await initramfs.include([rule])] == [True, False]
    assert image.read_text() == "built\n"


async def test_a_host_without_an_initramfs_gets_none(rule, tmp_path):
    (tmp_path / "initrd.img-6.12").unlink()
    assert not await initramfs.include([rule])


@pytest.mark.parametrize(("script", "error"), [("echo No space >&2; exit 1", "No space"), ("true", "changed nothing")])
async def test_a_failure_is_reported(rule, monkeypatch, script, error):
    monkeypatch.setattr(initramfs, "COMMAND", ("sh", "-c", script))
    with pytest.raises(Unavailable, match=error):
        await initramfs.include([rule])
