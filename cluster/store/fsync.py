"""Flushes files and directories by path. Never use it on an open database: the close would release SQLite's locks."""

import os
from pathlib import Path


def fsync(*paths: Path) -> None:
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
