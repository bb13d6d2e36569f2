"""The QEMU process of an outgoing migration, for what libvirt's API does not offer.

Reasons: docs/decisions/guests.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import fcntl
import ipaddress
import logging
import os
import re
import signal
import socket
import struct
import termios
from collections.abc import Collection, Iterator
from pathlib import Path

import psutil

from cluster.hypervisor import library
from cluster.process.descriptors import open_process, signal_process

STATE_FOLDER = Path("/run/libvirt/qemu")
CONFIRMED = re.compile(rb"<job [^>]*async='migration out' phase='confirm3'")
POLL_S = 0.002
SO_SNDBUFFORCE, SO_MAX_PACING_RATE = 32, 47
UNSENT_BYTES_MAX = 512 << 20  # the kernel doubles it

log = logging.getLogger(__name__)


class MigratingQemu:
    """Raises OSError or ValueError if libvirt runs no domain of this name."""

    def __init__(self, name: str) -> None:
        self._status = STATE_FOLDER / f"{name}.xml"
        self._pid = int((STATE_FOLDER / f"{name}.pid").read_bytes())
        self._pidfd = open_process(self._pid)

    def close(self) -> None:
        os.close(self._pidfd)

    async def kill_when_confirmed(self) -> None:
        """Returns once libvirt has recorded that the target holds the VM. It then never resumes this process, but
        takes at least 200 ms to report that.

        Never returns for a VM on RBD. Its QEMU must release the images' locks, or the guest's writes wait for 30 s."""
        while not self._may_be_killed():  # noqa: ASYNC110 (libvirt sends no event)
            await asyncio.sleep(POLL_S)
        with contextlib.suppress(ProcessLookupError):
            signal_process(self._pidfd, signal.SIGKILL)

    def disconnect(self, address: str, ports: Collection[int]) -> None:
        """Shut down QEMU's connections to these ports. A QEMU that writes to a dead host cannot cancel its migration,
        and stays paused until TCP gives up."""
        with self.connections(address, ports) as connections:
            for connection in connections:
                with contextlib.suppress(OSError):  # already reset
                    connection.shutdown(socket.SHUT_RDWR)

    def unblock(self, address: str, ports: Collection[int]) -> None:
        """Let QEMU's writes to these ports succeed although nobody reads them. Unsent data is dropped on close."""
        with self.connections(address, ports) as connections:
            for connection in connections:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                with contextlib.suppress(PermissionError):  # in a user namespace
                    connection.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, UNSENT_BYTES_MAX)

    @contextlib.contextmanager
    def connections(self, address: str, ports: Collection[int]) -> Iterator[list[socket.socket]]:
        """Duplicates of QEMU's sockets that are connected to these ports."""
        with contextlib.ExitStack() as afterwards:
            found = []
            try:
                for each in psutil.Process(self._pid).net_connections("tcp"):
                    if _is_peer(each.raddr, address, ports) and (connection := self._duplicate(each.fd)):
                        afterwards.enter_context(connection)
                        with contextlib.suppress(OSError):  # QEMU may have reused the number meanwhile
                            if connection.family != socket.AF_UNIX and connection.getpeername()[1] in ports:
                                found.append(connection)
            except psutil.NoSuchProcess:
                log.debug("QEMU %d has exited.", self._pid)
            except (psutil.AccessDenied, PermissionError) as error:
                log.warning("Cannot access the migration connections of QEMU %d: %s", self._pid, error)
            yield found

    def _duplicate(self, descriptor: int) -> socket.socket | None:
        """None if QEMU has closed it."""
        lib = library.load()
        if (copy := lib.main.pidfd_getfd(self._pidfd, descriptor, 0)) < 0:
            if lib.ffi.errno in (errno.EPERM, errno.EACCES):
                raise PermissionError(lib.ffi.errno, os.strerror(lib.ffi.errno))
            return None
        try:
            return socket.socket(fileno=copy)
        except OSError:
            os.close(copy)
            return None

    def _may_be_killed(self) -> bool:
        try:
            status = self._status.read_bytes()
        except OSError:
            return False
        job, _, definition = status.partition(b"<domain ")  # the definition may contain any metadata
        return bool(CONFIRMED.search(job)) and b"protocol='rbd'" not in definition


def has_backlog(connection: socket.socket) -> bool:
    return any(fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4)))


def pace(connection: socket.socket, rate: int) -> None:
    """Have the kernel limit the connection to `rate` bytes per second."""
    connection.setsockopt(socket.SOL_SOCKET, SO_MAX_PACING_RATE, struct.pack("L", rate))


def _is_peer(peer: tuple[str, int] | tuple[()], address: str, ports: Collection[int]) -> bool:
    return len(peer) == 2 and peer[1] in ports and ipaddress.ip_address(peer[0]) == ipaddress.ip_address(address)
