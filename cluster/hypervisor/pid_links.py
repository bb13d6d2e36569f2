"""Provides `/run/qemu-server/ID.pid`, from which scripts for Proxmox VE read a VM's process ID.

Each is a symbolic link to libvirt's PID file, so it cannot name another process after the VM has stopped, even if the
daemon was not running then.
"""

from __future__ import annotations

import contextlib
import logging
import os
import threading
from collections.abc import Mapping
from pathlib import Path

log = logging.getLogger(__name__)


class PidLinks:
    """Links in `folder` to the files in `source`. Without a folder, it does nothing."""

    def __init__(self, folder: Path | None, source: Path) -> None:
        self._folder, self._source, self._lock = folder, source, threading.Lock()

    def update(self, domains: Mapping[int, str]) -> None:
        """`domains` are names by VM ID. Adds the links of those that are running, and deletes dangling links."""
        if self._folder is None:
            return
        try:
            with self._lock:
                self._folder.mkdir(parents=True, exist_ok=True)
                for link in self._folder.glob("*.pid"):
                    if link.is_symlink() and not link.exists():
                        link.unlink()
                for guest_id, name in domains.items():
                    if (file := self._source / f"{name}.pid").exists():
                        with contextlib.suppress(FileExistsError):
                            os.symlink(file, self._folder / f"{guest_id}.pid")
        except OSError as error:
            log.warning("Cannot update the PID files in %s: %s", self._folder, error)
