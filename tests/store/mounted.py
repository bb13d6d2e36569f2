"""A real mount for tests, served by another process.

A hung FUSE server blocks all its clients, so a watchdog kills it and aborts the connection before the test times out.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).resolve().parents[2]
CONNECTIONS = Path("/sys/fs/fuse/connections")
PATIENCE_S = 40.0


READER = "import sys\nfor line in sys.stdin: print(open(line[:-1], 'rb').read().hex(), flush=True)"


class Mounted:
    """`path` is the mount point; `ask` gives the server a command."""

    def __init__(self, path: Path, server: subprocess.Popen[str]) -> None:
        self.path, self.server = path, server

    def command(self, *command: Any) -> Any:
        assert self.server.stdin is not None and self.server.stdout is not None
        self.server.stdin.write(json.dumps(command) + "\n")
        self.server.stdin.flush()
        line = self.server.stdout.readline()
        assert line, "the server of the mount has ended"
        return json.loads(line)

    def content(self, path: str) -> bytes | None:
        """The committed content, bypassing the kernel."""
        data = self.command("read", path)
        return None if data is None else data.encode("latin-1")

    def put(self, path: str, data: bytes) -> None:
        """A change made by another node."""
        self.command("write", path, data.decode("latin-1"))

    def changes(self) -> list[list[str]]:
        """The operations of each change proposed since the last call."""
        return [operations for _, operations in self.command("proposed")]

    @contextlib.contextmanager
    def other_reader(self) -> Iterator[Callable[[Path], bytes]]:
        """Read from another process. It starts first, because a later child would inherit and flush open files."""
        with subprocess.Popen(
            [sys.executable, "-c", READER], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as reader:

            def read(path: Path) -> bytes:
                assert reader.stdin is not None and reader.stdout is not None
                print(path, file=reader.stdin, flush=True)
                return bytes.fromhex(reader.stdout.readline())

            yield read
            reader.communicate(timeout=10)

    def reset(self) -> None:
        """Reset the server's injected faults for the next test."""
        self.command("hold", False)
        self.command("late", False)
        self.command("fail", "")
        self.command("writable", True)
        self.command("proposed")
        self.command("requests")

    def run(self, *argv: str, **options: Any) -> subprocess.CompletedProcess[str]:
        """Run a program in the mount."""
        ran = subprocess.run(
            argv, cwd=options.pop("cwd", self.path), capture_output=True, text=True, timeout=30, **options
        )
        assert ran.returncode == 0, f"{argv[0]} ended with {ran.returncode}: {ran.stdout}{ran.stderr}"
        return ran


@contextlib.contextmanager
def mounted(path: Path) -> Iterator[Mounted]:
    if os.geteuid():
        pytest.skip("needs root, who owns the mount's files")
    path.mkdir(parents=True, exist_ok=True)
    server = start(path)
    minor = 0
    watchdog = threading.Timer(PATIENCE_S, lambda: force_unmount(server, path, minor))
    watchdog.daemon = True
    watchdog.start()
    try:
        assert server.stdout is not None
        assert json.loads(server.stdout.readline()) == "mounted"
        minor = os.minor(os.stat(path).st_dev)
        yield Mounted(path, server)
        with contextlib.suppress(BrokenPipeError):
            server.communicate(timeout=10)
    finally:
        watchdog.cancel()
        force_unmount(server, path, minor)


def start(path: Path) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-m", "tests.store.mount_server", str(path)],
        cwd=ROOT,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )


def force_unmount(server: subprocess.Popen[str], path: Path, minor: int) -> None:
    """Escalate until the mount is gone. Each step is harmless if an earlier one succeeded."""
    if server.poll() is None:
        server.kill()
        with contextlib.suppress(subprocess.TimeoutExpired):
            server.wait(5)
    if server.poll() is None and minor:
        with contextlib.suppress(OSError):
            (CONNECTIONS / str(minor) / "abort").write_text("1")
    subprocess.run(["umount", "-l", str(path)], capture_output=True, timeout=10)
    server.wait(5)
    for pipe in (server.stdin, server.stdout):
        if pipe is not None:
            with contextlib.suppress(BrokenPipeError):
                pipe.close()


def errno_of(call: Callable[[], object]) -> int:
    """The error a call fails with; 0 when it succeeds."""
    try:
        call()
    except OSError as error:
        assert error.errno is not None
        return error.errno
    return 0
