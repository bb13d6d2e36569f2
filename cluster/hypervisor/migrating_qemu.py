"""The QEMU process of an outgoing migration, for two things that libvirt's API does not offer.

Reasons: docs/decisions/guests.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import ipaddress
import logging
import os
import re
import signal
import socket
from collections.abc import Collection
from pathlib import Path

import psutil

from cluster.hypervisor import library

STATE_FOLDER = Path("/run/libvirt/qemu")
CONFIRMED = re.compile(rb"<job [^>]*async='migration out' phase='confirm3'")
POLL_S = 0.002

log = logging.getLogger(__name__)


class MigratingQemu:
    """Raises OSError or ValueError if libvirt runs no domain of this name."""

    def __init__(self, name: str) -> None:
        self._status = STATE_FOLDER / f"{name}.xml"
        self._pid = int((STATE_FOLDER / f"{name}.pid").read_bytes())
        self._pidfd = os.pidfd_open(self._pid)

    def close(self) -> None:
        os.close(self._pidfd)

    async def kill_when_confirmed(self) -> None:
        """Returns once libvirt has recorded that the target holds the VM. It then never resumes this process, but
        takes at least 200 ms to report that."""
        while not self._is_confirmed():  # noqa: ASYNC110 (libvirt sends no event)
            await asyncio.sleep(POLL_S)
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(self._pidfd, signal.SIGKILL)

    def disconnect(self, address: str, ports: Collection[int]) -> None:
        """Shut down QEMU's connections to these ports. A QEMU that writes to a dead host cannot cancel its migration,
        and stays paused until TCP gives up."""
        try:
            for each in psutil.Process(self._pid).net_connections("tcp"):
                peer = each.raddr
                if peer and peer.port in ports and ipaddress.ip_address(peer.ip) == ipaddress.ip_address(address):
                    self._shut_down(each.fd, peer.port)
        except psutil.NoSuchProcess:
            return
        except (psutil.AccessDenied, PermissionError) as error:
            log.warning("Cannot close the migration connections of QEMU %d: %s", self._pid, error)

    def _shut_down(self, descriptor: int, port: int) -> None:
        lib = library.load()
        if (copy := lib.main.pidfd_getfd(self._pidfd, descriptor, 0)) < 0:
            if lib.ffi.errno in (errno.EPERM, errno.EACCES):
                raise PermissionError(lib.ffi.errno, os.strerror(lib.ffi.errno))
            return  # QEMU has closed it
        try:
            connection = socket.socket(fileno=copy)
        except OSError:  # QEMU has reused the number
            os.close(copy)
            return
        with connection, contextlib.suppress(OSError):
            if connection.family != socket.AF_UNIX and connection.getpeername()[1] == port:
                connection.shutdown(socket.SHUT_RDWR)

    def _is_confirmed(self) -> bool:
        try:
            status = self._status.read_bytes()
        except OSError:
            return False
        return bool(CONFIRMED.search(status.partition(b"<domain ")[0]))  # the definition may contain any metadata
