"""Lists the files that a mount covers, through a descriptor that was opened before mounting."""

from __future__ import annotations

import os
import threading
from pathlib import Path


class HiddenFiles:
    """Thread-safe and blocking."""

    def __init__(self, path: Path) -> None:
        """Raises OSError."""
        self._lock = threading.Lock()
        self._directory: int | None = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)

    def names(self) -> tuple[str, ...]:
        with self._lock:
            return tuple(sorted(os.listdir(self._directory))) if self._directory is not None else ()

    def close(self) -> None:
        with self._lock:
            directory, self._directory = self._directory, None
            if directory is not None:
                os.close(directory)
