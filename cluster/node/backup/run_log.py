"""One guest's part of a backup task, with the log that is stored beside its backup and on the node."""

from __future__ import annotations

import contextlib
import time
from dataclasses import dataclass, field
from pathlib import Path

from cluster.node.guests.tasks import Task
from cluster.node.tasks.log import one_safe_line


def timestamp() -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S")


@dataclass
class RunLog:
    """A task whose progress spans `share` from `before`. Its lines have the levels that monitoring plugins parse."""

    task: Task
    before: float = 0
    share: float = 1
    lines: list[str] = field(default_factory=list)
    file: Path | None = None

    @property
    def upid(self) -> str:
        return self.task.upid

    @property
    def user(self) -> str:
        return self.task.user

    def copy_to(self, file: Path) -> None:
        """Replaces the file, which then grows with the log. A full disk must not stop a backup to another one."""
        try:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.touch(0o640)
            file.write_text("".join(f"{line}\n" for line in self.lines), encoding="utf-8")
            self.file = file
        except OSError as error:
            self.log(f"Cannot write {file}: {error.strerror}")

    def close(self) -> list[str]:
        """Later lines go only to the task."""
        self.file = None
        return [*self.lines]

    def log(self, line: str) -> None:
        self._keep("INFO", line)
        self.task.log(f"INFO: {line}")

    def warn(self, line: str) -> None:
        self._keep("WARN", line)
        self.task.warn(line)

    def error(self, line: str) -> None:
        self._keep("ERROR", line)
        self.task.log(f"ERROR: {line}")

    def step(self, name: str, fraction: float) -> None:
        self.task.step(name, self.before + self.share * fraction)

    def _keep(self, level: str, line: str) -> None:
        self.lines.append(f"{timestamp()} {level}: {one_safe_line(line)}")
        if self.file is not None:
            with contextlib.suppress(OSError), self.file.open("a", encoding="utf-8") as file:
                file.write(f"{self.lines[-1]}\n")
