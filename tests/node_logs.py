"""The logs of demo nodes, for the report of a failed test. They are deleted with the demo."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

LINES = 60
QEMU_LINES = 5

_running: set[Path] = set()  # the state directories of this process's demos
_saved: list[tuple[str, str]] = []


@contextlib.contextmanager
def reported(state: Path) -> Iterator[None]:
    """A demo that the test itself started is gone when pytest writes the report, so an error saves its logs."""
    _running.add(state)
    try:
        yield
    except BaseException:
        _saved.extend(_sections_of(state))
        raise
    finally:
        _running.remove(state)


def take_sections(*, failed: bool) -> list[tuple[str, str]]:
    """Called for every report, so that an expected error leaves nothing for the next test."""
    saved = _saved.copy()
    _saved.clear()
    if not failed:
        return []
    return saved + [section for state in sorted(_running) for section in _sections_of(state)]


def _sections_of(state: Path) -> Iterator[tuple[str, str]]:
    for log in sorted(state.glob("lab/*/private/var/log/libvirt/qemu/*.log")):
        yield f"End of the log of {log.stem} on {log.parents[5].name}", end_of(log, QEMU_LINES)
    for log in sorted(state.glob("*/node.log")):
        yield f"End of the log of {log.parent.name}", end_of(log, LINES)


def end_of(log: Path, lines: int) -> str:
    return "\n".join(log.read_text(errors="replace").splitlines()[-lines:])
