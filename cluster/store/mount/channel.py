"""The FUSE device: mounts it with fusermount3, reads requests, and writes replies and notifications."""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import select
import socket
from pathlib import Path

from cluster.errors import Unavailable
from cluster.process import blocking
from cluster.store.mount import protocol

MOUNT_OPTIONS = "allow_other,default_permissions,nosuid,nodev,fsname=quire"
MOUNT_TIMEOUT_S = 10.0
INIT_TIMEOUT_S = 5.0
BACKGROUND_MAX = 64
CAPABILITIES = (
    protocol.ASYNC_READ | protocol.ATOMIC_O_TRUNC | protocol.BIG_WRITES | protocol.AUTO_INVAL_DATA
    | protocol.DO_READDIRPLUS | protocol.READDIRPLUS_AUTO | protocol.PARALLEL_DIROPS | protocol.HANDLE_KILLPRIV
    | protocol.MAX_PAGES | protocol.CACHE_SYMLINKS | protocol.NO_OPENDIR_SUPPORT
)  # fmt: skip
# Waking the thread costs several times as much as a reply, so it polls for about 30 us before it sleeps.
POLLS = 24
# The request was interrupted, or the file system was unmounted.
IGNORED_ERRORS = (errno.ENOENT, errno.ENODEV, errno.EBADF, errno.ENOTCONN, errno.ECONNABORTED, errno.EPERM)

log = logging.getLogger(__name__)


class Channel:
    """Only one thread may call `receive`. The other methods are thread-safe."""

    def __init__(self, device: int) -> None:
        os.set_blocking(device, False)
        self._device = device
        self._wakeup = os.eventfd(0)
        self._poll = select.poll()
        self._poll.register(device, select.POLLIN)
        self._poll.register(self._wakeup, select.POLLIN)
        self._buffer = bytearray(protocol.REQUEST_BYTES_MAX)
        self._buffers = [self._buffer]
        self._received = memoryview(self._buffer)

    def receive(self, polls: int = POLLS) -> memoryview | None:
        """The next request, valid until the following call. None after `interrupt` or an unmount."""
        while True:
            try:
                return self._received[: os.readv(self._device, self._buffers)]
            except BlockingIOError:
                if polls > 0:
                    polls -= 1
                elif any(fd == self._wakeup for fd, _ in self._poll.poll()):
                    return None
            except OSError as error:
                if error.errno not in (errno.EINTR, errno.ENOENT):
                    return None

    def reply(self, unique: int, body: bytes = b"", failure: int = 0) -> None:
        header = protocol.OUT_HEADER.pack(protocol.OUT_HEADER.size + len(body), -failure, unique)
        self.send(header + body)

    def notify(self, code: int, body: bytes) -> None:
        """May block on a process that awaits a reply, so calling it from the request thread would deadlock."""
        self.send(protocol.OUT_HEADER.pack(protocol.OUT_HEADER.size + len(body), code, 0) + body)

    def send(self, packet: bytes) -> None:
        try:
            os.write(self._device, packet)
        except OSError as error:
            if error.errno not in IGNORED_ERRORS:
                log.warning("The kernel refused a reply or notification: %s.", error)

    def handshake(self) -> None:
        """Negotiate the protocol version. Raises Unavailable."""
        if not self._poll.poll(INIT_TIMEOUT_S * 1000):
            raise Unavailable(f"The kernel did not initialize the file system within {INIT_TIMEOUT_S:.0f} s.")
        received = self.receive(0)
        if received is None:
            raise Unavailable("The kernel unmounted the file system before it was initialized.")
        request = protocol.parse(received)
        major, minor, readahead, flags = protocol.INIT_IN.unpack_from(request.body)
        if request.opcode != protocol.INIT or major != protocol.MAJOR or minor < protocol.MINOR_MIN:
            self.reply(request.unique, failure=errno.EPROTO)
            raise Unavailable(f"The kernel has FUSE {major}.{minor}, but 7.{protocol.MINOR_MIN} is required.")
        minor = min(minor, protocol.MINOR)
        self.reply(
            request.unique,
            protocol.INIT_OUT.pack(
                protocol.MAJOR, minor, readahead, flags & CAPABILITIES, BACKGROUND_MAX, BACKGROUND_MAX * 3 // 4,
                protocol.WRITE_BYTES_MAX, 1, protocol.PAGES_MAX, 0, 0,
            ),
        )  # fmt: skip

    def interrupt(self) -> None:
        """Make `receive` return None."""
        os.eventfd_write(self._wakeup, 1)

    def close(self) -> None:
        """Pending requests then fail."""
        os.close(self._device)
        os.close(self._wakeup)


def mount(path: Path) -> Channel:
    """Raises Unavailable."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        environment = {**os.environ, "_FUSE_COMMFD": str(theirs.fileno())}
        command = ("fusermount3", "-o", MOUNT_OPTIONS, "--", str(path))
        result = blocking.run(*command, timeout_s=MOUNT_TIMEOUT_S, environment=environment, pass_fds=[theirs.fileno()])
        ours.setblocking(False)
        devices: list[int] = []
        with contextlib.suppress(BlockingIOError):
            _, devices, _, _ = socket.recv_fds(ours, 1, 1)
    if result.status or not devices:
        raise Unavailable(result.stderr or "fusermount3 did not return a device")
    return Channel(devices[0])
