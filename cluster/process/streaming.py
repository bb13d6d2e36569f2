"""Runs a program while a worker streams its input or output. Blocking; the daemon limits the worker's time."""

from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from typing import Any

from cluster.errors import TaskFailed
from cluster.process.base import not_installed


@contextlib.contextmanager
def running(command: Sequence[str], *, is_needed_whole: bool = True, **streams: Any) -> Iterator[Any]:
    """Yields the process, which has exited afterwards. Raises TaskFailed with the end of its error output."""
    with tempfile.TemporaryFile() as stderr:
        try:
            process = subprocess.Popen(command, **{"stdin": subprocess.DEVNULL, "stderr": stderr, **streams})
        except FileNotFoundError:
            raise TaskFailed(not_installed(command[0]).message) from None
        with process:
            try:
                yield process
            except BaseException:
                process.kill()
                raise
            if not is_needed_whole:
                process.kill()
        if process.returncode and is_needed_whole:
            stderr.seek(max(stderr.seek(0, os.SEEK_END) - 2000, 0))
            lines = stderr.read().decode(errors="replace").strip().splitlines()
            raise TaskFailed(" ".join(lines[-3:]) or f"{command[0]} failed.")
