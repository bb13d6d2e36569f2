"""The QEMU process on either node of a migration, for what libvirt's API does not offer.

Reasons: docs/decisions/guests.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import signal
from pathlib import Path

from cluster.process.descriptors import open_process, signal_process

STATE_FOLDER = Path("/run/libvirt/qemu")
CONFIRMED = re.compile(rb"<job [^>]*async='migration out' phase='confirm3'")
INCOMING = re.compile(rb"<job [^>]*async='migration in'")
POLL_S = 0.002


class MigratingQemu:
    """Raises OSError or ValueError if libvirt runs no domain of this name."""

    def __init__(self, name: str) -> None:
        self._status = STATE_FOLDER / f"{name}.xml"
        self._pidfd = open_process(int((STATE_FOLDER / f"{name}.pid").read_bytes()))

    def close(self) -> None:
        os.close(self._pidfd)

    async def kill_when_confirmed(self) -> None:
        """Returns once libvirt has recorded that the target holds the VM. It then never resumes this process, but
        takes at least 200 ms to report that.

        Never returns for a VM on RBD. Its QEMU must release the images' locks, or the guest's writes wait for 30 s."""
        while not self._may_be_killed():  # noqa: ASYNC110 (libvirt sends no event)
            await asyncio.sleep(POLL_S)
        self._kill()

    def kill_if_incoming(self) -> None:
        """Spares a VM that runs here, or has arrived. libvirt itself would wait ten seconds for a QEMU that hangs."""
        if INCOMING.search(self._read_status()[0]):
            self._kill()

    def _kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            signal_process(self._pidfd, signal.SIGKILL)

    def _may_be_killed(self) -> bool:
        job, definition = self._read_status()
        return bool(CONFIRMED.search(job)) and b"protocol='rbd'" not in definition

    def _read_status(self) -> tuple[bytes, bytes]:
        """Returns the job apart from the definition, which may contain any metadata."""
        try:
            job, _, definition = self._status.read_bytes().partition(b"<domain ")
        except OSError:
            return b"", b""
        return job, definition
