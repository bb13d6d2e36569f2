"""Carries the memory and the mirrored disks of one live migration, as an unprivileged process on each node.

It starts, connects and reports like `relay.py`, but has `Job.connections` two-way connections. These are made before
QEMU needs them. The daemon passes each of QEMU's sockets through `Job.stream`, with the number of its connection as one
byte. The target reports `wanted NUMBER` when the source has received one. Any failure ends the process.
"""

from __future__ import annotations

import contextlib
import os
import select
import socket
import ssl
import struct
import threading
import time
from collections.abc import Mapping
from typing import NoReturn

from cluster.control.link_watch import LinkWatch
from cluster.control.relay import ACCEPTED, BURST_S, REPORT_S, Gate, Job, connect, read_job, reason_of, report

BLOCK_BYTES, RECORD_BYTES = 256 << 10, 16 << 10
OPENED = b">"
_WOULD_BLOCK = (ssl.SSLWantReadError, ssl.SSLWantWriteError, BlockingIOError)


class _Budget:
    """The bandwidth that all streams share. `limit` is in bytes per second; 0 for none."""

    def __init__(self, limit: int) -> None:
        self._limit, self._due_s, self.spent = limit, 0.0, 0
        self.block_bytes = min(BLOCK_BYTES, int(limit * BURST_S) + 1) if limit else BLOCK_BYTES

    def spend(self, size: int) -> None:
        self.spent += size
        if self._limit:
            self._due_s = max(self._due_s, time.monotonic() - BURST_S) + size / self._limit

    def wait_s(self) -> float:
        return max(self._due_s - time.monotonic(), 0.0)


class _Stream:
    """One TLS connection and its socket to QEMU. Neither blocks, because a TLS session cannot be shared by threads."""

    def __init__(self, number: int, remote: ssl.SSLSocket, budget: _Budget, *, is_target: bool) -> None:
        self._number, self._remote, self._budget, self._is_target = number, remote, budget, is_target
        self._local: socket.socket | None = None
        self._out_block, self._in_block = memoryview(bytearray(budget.block_bytes)), memoryview(bytearray(BLOCK_BYTES))
        self._outgoing = self._incoming = memoryview(b"")
        self._awaits_opening = is_target
        self._has_ended = self._is_draining = self.is_closed = False
        self._link = LinkWatch(remote, peer_probes=True)
        remote.setblocking(False)

    def attach(self, local: socket.socket) -> None:
        if self.is_closed:
            local.close()
            return
        local.setblocking(False)
        local.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BLOCK_BYTES)
        self._local = local
        if not self._is_target:
            self._outgoing = memoryview(OPENED)  # with NBD, the target's QEMU sends first

    def register(self, poll: select.poll, *, may_read: bool) -> None:
        is_sending, is_delivering = bool(self._outgoing) and not self._has_ended, bool(self._incoming)
        may_read = may_read and not is_sending and not self._has_ended
        remote = (0 if is_delivering else select.POLLIN) | (select.POLLOUT if is_sending else 0)
        local = (select.POLLIN if may_read else 0) | (select.POLLOUT if is_delivering else 0)
        for each, events in ((self._remote, remote), (self._local, local)):
            if each is not None and events:
                poll.register(each, events)

    def advance(self, events: Mapping[int, int], *, may_read: bool) -> None:
        """Moves at most one block in each direction. Raises OSError if the connection has failed."""
        remote = events.get(self._remote.fileno(), 0)
        local = events.get(self._local.fileno(), 0) if self._local else 0
        if self._is_draining:
            if remote:
                self._drain()
            return
        if remote & ~select.POLLOUT and not self._incoming:
            self._receive()
        if self._incoming and self._local and (remote or local):
            self._deliver(self._local)
        if self._has_ended:
            if not self._incoming:
                self._close()
            return
        if local & ~select.POLLOUT and may_read and not self._outgoing and self._local:
            self._read(self._local)
        if self._outgoing and (remote or local):
            self._send()

    def check_link(self) -> None:
        """Raises TimeoutError."""
        if self._link.is_silent() and not (self._is_draining or self._has_ended):
            raise TimeoutError

    def reset(self) -> None:
        """Has the kernel discard unsent data when the process exits."""
        self._remote.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def _receive(self) -> None:
        """Reads only whole records, because the kernel reports no event for a remainder that OpenSSL has buffered."""
        block, size, receive = self._in_block, 0, self._remote.recv_into
        with contextlib.suppress(*_WOULD_BLOCK):
            while size <= BLOCK_BYTES - RECORD_BYTES and not self._has_ended:
                received = receive(block[size:], RECORD_BYTES)
                size, self._has_ended = size + received, not received
        self._incoming = block[:size]
        if size and self._awaits_opening:
            self._awaits_opening, self._incoming = False, block[len(OPENED) : size]
            report("wanted", self._number)

    def _deliver(self, local: socket.socket) -> None:
        try:
            self._incoming = self._incoming[local.send(self._incoming) :]
        except BlockingIOError:
            return
        except ConnectionError:  # `_read` still forwards what QEMU wrote before it closed the socket
            self._incoming = memoryview(b"")

    def _read(self, local: socket.socket) -> None:
        try:
            size = local.recv_into(self._out_block)
        except BlockingIOError:
            return
        except ConnectionError:
            size = 0
        self._outgoing = self._out_block[:size]
        self._budget.spend(size)
        if not size:
            local.close()
            self._local, self._incoming, self._is_draining = None, memoryview(b""), True
            with contextlib.suppress(OSError):
                socket.socket.shutdown(self._remote, socket.SHUT_WR)

    def _send(self) -> None:
        """OpenSSL writes each record separately, so the cork merges them into large segments."""
        self._remote.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        with contextlib.suppress(*_WOULD_BLOCK):
            while self._outgoing:
                self._outgoing = self._outgoing[self._remote.write(self._outgoing) :]
        self._remote.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)

    def _drain(self) -> None:
        """Closing with unread data would reset the connection, and the other end would lose QEMU's last bytes."""
        try:
            if socket.socket.recv_into(self._remote, self._in_block):
                return
        except BlockingIOError:
            return
        except OSError:
            pass
        self._close()

    def _close(self) -> None:
        for each in (self._remote, self._local):
            if each is not None:
                each.close()
        self._local, self.is_closed = None, True


class _Relay:
    def __init__(self, job: Job, context: ssl.SSLContext) -> None:
        self._job, self._context, self._daemon = job, context, socket.socket(fileno=job.stream)
        self._budget = _Budget(job.limit)
        self._streams: list[_Stream] = []
        self._reported, self._reporting = 0, threading.Lock()

    def run(self) -> NoReturn:
        threading.Thread(target=self._await_end_of_input, daemon=True).start()
        try:
            for number, each in enumerate(self._connections()):
                self._streams.append(_Stream(number, each, self._budget, is_target=bool(self._job.port)))
            report("connected")
            self._forward()
        except OSError as error:
            self._report_sent()
            report("failed", reason_of(error))
        self._exit()

    def _await_end_of_input(self) -> None:
        while not select.select([0], [], [], REPORT_S)[0]:
            self._report_sent()
        self._exit()

    def _connections(self) -> list[ssl.SSLSocket]:
        """Both ends number them alike, because the target makes the next one only when the last was accepted."""
        if self._job.port:
            return [connect(self._job, self._context) for _ in range(self._job.connections)]
        admitted = []
        with Gate(self._job, self._context).listening() as admit:
            for _ in range(self._job.connections):
                admitted.append(admit())
                admitted[-1].sendall(ACCEPTED)
        return admitted

    def _forward(self) -> NoReturn:
        check_s = 0.0
        while True:
            poll, wait_s = select.poll(), self._budget.wait_s()
            poll.register(self._daemon, select.POLLIN)
            for each in self._open():
                each.register(poll, may_read=not wait_s)
            events = dict(poll.poll(1000 * min(wait_s or REPORT_S, REPORT_S)))
            if self._daemon.fileno() in events:
                self._attach()
            for each in self._open():
                each.advance(events, may_read=not wait_s)
            if time.monotonic() > check_s:
                check_s = time.monotonic() + REPORT_S
                for each in self._open():
                    each.check_link()

    def _open(self) -> list[_Stream]:
        return [each for each in self._streams if not each.is_closed]

    def _attach(self) -> None:
        number, descriptors, _, _ = socket.recv_fds(self._daemon, 1, 1)
        if not descriptors:
            self._exit()
        self._streams[number[0]].attach(socket.socket(fileno=descriptors[0]))

    def _report_sent(self) -> None:
        with self._reporting:
            if (sent := self._budget.spent) > self._reported:
                report("sent", sent - self._reported)
                self._reported = sent

    def _exit(self) -> NoReturn:
        self._report_sent()
        for each in self._open():
            with contextlib.suppress(OSError):  # the other thread has just closed it
                each.reset()
        os._exit(0)


if __name__ == "__main__":
    _Relay(*read_job()).run()
