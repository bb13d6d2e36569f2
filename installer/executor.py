"""Executes the steps of a plan, and stops at the first failure."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from cluster.errors import Unavailable
from installer import programs
from installer.actions import Command, File, Step


def execute(steps: Sequence[Step], root: Path, report: Callable[[str], None]) -> None:
    """Raises Unavailable and OSError."""
    for number, step in enumerate(steps, 1):
        report(f"[{number}/{len(steps)}] {step.title}")
        started_s = time.monotonic()
        for action in step.actions:
            if isinstance(action, File):
                write(action, root)
            else:
                _run(action, report)
        report(f"      done in {time.monotonic() - started_s:.1f} s")


def write(file: File, root: Path) -> None:
    path = root / file.path.lstrip("/")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)  # a symbolic link could lead out of `root`
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, file.mode), "wb") as output:
        output.write(file.content.encode() if isinstance(file.content, str) else file.content)


def _run(command: Command, report: Callable[[str], None]) -> None:
    try:
        programs.run(*command.words, given=command.given, timeout_s=programs.COPY_S)
    except Unavailable as error:
        if not command.warning:
            raise
        report(f"Warning: {command.warning} ({error.message})")
