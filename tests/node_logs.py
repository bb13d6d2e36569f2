"""The logs of running demo nodes, for the report of a failed test. They are deleted with the demo."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

LINES = 60
QEMU_LINES = 5

demos: set[Path] = set()  # the state directories of this process's running demos


def sections() -> Iterator[tuple[str, str]]:
    for log in sorted(log for state in demos for log in state.glob("*/node.log")):
        yield f"End of the log of {log.parent.name}", end_of(log, LINES)
    for log in sorted(log for state in demos for log in state.glob("lab/*/private/var/log/libvirt/qemu/*.log")):
        yield f"End of the log of {log.stem} on {log.parents[5].name}", end_of(log, QEMU_LINES)


def end_of(log: Path, lines: int) -> str:
    return "\n".join(log.read_text(errors="replace").splitlines()[-lines:])
