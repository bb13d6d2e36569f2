"""Carries one stream of disk data between two nodes over mutual TLS, as an unprivileged process at each end.

The first input line is a `Job`, and the process exits when its input ends. It reports in lines of a word and a text:
`listening PORT`, `refused REASON`, `connected`, `sent BYTES` and `failed REASON`. The source listens, and reads nothing
from its stream until the daemon has answered `connected` with a line. The streams have their own end markers.
"""

from __future__ import annotations

import collections
import contextlib
import hmac
import itertools
import os
import queue
import select
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import NoReturn

import msgspec

from cluster.control.migration_tls import Credentials, peer_names

PORTS = range(60000, 60051)
ACCEPTED = b"+"
CONNECT_S, HANDSHAKE_S, REPORT_S, BURST_S = 3.0, 10.0, 0.2, 0.05
HANDSHAKES_MAX, REFUSALS_REPORTED = 32, 5
BLOCK_BYTES, NOBODY = 1 << 20, 65534


class Job(msgspec.Struct, frozen=True):
    """`stream` is an inherited socket, and `node` the name of the other end. The target is given the source's `port`.
    `limit` is in bytes per second; 0 for none. `connections` is for `live_relay.py`."""

    credentials: Credentials
    local: str
    remote: str
    node: str
    ticket: str
    stream: int
    port: int = 0
    limit: int = 0
    connections: int = 1


def tcp_socket(address: str) -> socket.socket:
    """With keepalives, so that the receiver notices a dead link within 20 s."""
    made = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option, value in ((socket.TCP_KEEPIDLE, 5), (socket.TCP_KEEPINTVL, 5), (socket.TCP_KEEPCNT, 3)):
        made.setsockopt(socket.IPPROTO_TCP, option, value)
    made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return made


def listening(address: str, port: int) -> socket.socket:
    with contextlib.ExitStack() as on_failure:
        made = on_failure.enter_context(tcp_socket(address))
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        made.bind((address, port))
        made.listen()
        on_failure.pop_all()
    return made


def reason_of(error: OSError) -> str:
    if isinstance(error, ssl.SSLEOFError):  # OpenSSL reports a reset like this too
        return "Connection closed"
    if isinstance(error, ssl.SSLError):
        return f"TLS error ({str(error.reason or 'connection closed').replace('_', ' ').lower()})"
    if isinstance(error, TimeoutError):
        return "Connection timed out"
    return os.strerror(error.errno) if error.errno else str(error) or "Connection closed"


def report(word: str, text: object = "") -> None:
    with contextlib.suppress(BrokenPipeError):  # the input has ended as well
        os.write(1, f"{word} {text}\n".encode())


class Gate:
    """Admits the target. Handshakes run concurrently, so that no other client can delay or end the transfer."""

    def __init__(self, job: Job, context: ssl.SSLContext) -> None:
        self._job, self._context, self._refusals = job, context, itertools.count()
        self._admitted: queue.SimpleQueue[ssl.SSLSocket] = queue.SimpleQueue()

    @contextlib.contextmanager
    def listening(self) -> Iterator[Callable[[], ssl.SSLSocket]]:
        """Yields a function that waits for the next admitted connection."""
        with self._listen() as listener:
            threading.Thread(target=self._accept, args=(listener,), daemon=True).start()
            yield self._admitted.get
            listener.shutdown(socket.SHUT_RDWR)

    def _listen(self) -> socket.socket:
        for port in PORTS:
            try:
                listener = listening(self._job.local, port)
            except OSError:
                if port == PORTS[-1]:
                    raise
            else:
                break
        report("listening", port)
        return listener

    def _accept(self, listener: socket.socket) -> None:
        recent: collections.deque[ssl.SSLSocket] = collections.deque()
        while listener.fileno() >= 0:
            with contextlib.suppress(OSError):
                plain, (address, *_) = listener.accept()
                if address != self._job.remote:
                    plain.close()
                    self._refuse(address, f"not the address of {self._job.node}")
                    continue
                plain.settimeout(HANDSHAKE_S)
                recent.append(self._context.wrap_socket(plain, server_side=True, do_handshake_on_connect=False))
                threading.Thread(target=self._verify, args=(recent[-1],), daemon=True).start()
                if len(recent) > HANDSHAKES_MAX and (oldest := recent.popleft()).version() is None:
                    socket.socket.shutdown(oldest, socket.SHUT_RDWR)  # its thread still uses the TLS state

    def _verify(self, connection: ssl.SSLSocket) -> None:
        ticket = self._job.ticket.encode()
        try:
            connection.do_handshake()
            if peer_names(connection) != [self._job.node]:
                raise PermissionError(f"the certificate is not that of {self._job.node}")
            if not hmac.compare_digest(connection.recv(len(ticket)), ticket):
                raise PermissionError("wrong ticket")
        except OSError as error:
            self._refuse(self._job.remote, reason_of(error))
            connection.close()
        else:
            self._admitted.put(connection)

    def _refuse(self, address: str, reason: str) -> None:
        if next(self._refusals) < REFUSALS_REPORTED:
            report("refused", f"{address}: {reason}")


def connect(job: Job, context: ssl.SSLContext) -> ssl.SSLSocket:
    """The target's side of `Gate`."""
    plain = tcp_socket(job.remote)
    plain.bind((job.local, 0))
    plain.settimeout(CONNECT_S)
    plain.connect((job.remote, job.port))
    plain.settimeout(HANDSHAKE_S)
    connection = context.wrap_socket(plain, server_hostname=job.node.encode())
    connection.sendall(job.ticket.encode())
    if connection.recv(1) != ACCEPTED:
        raise ConnectionError
    return connection


def read_job() -> tuple[Job, ssl.SSLContext]:
    """Also drops the privileges of the process."""
    job = msgspec.json.decode(sys.stdin.buffer.readline(), type=Job)
    context = job.credentials.client_context() if job.port else job.credentials.server_context()
    if os.geteuid() == 0:
        with contextlib.suppress(OSError):  # a user namespace may map no other user
            os.setgroups([])
            os.setresgid(NOBODY, NOBODY, NOBODY)
            os.setresuid(NOBODY, NOBODY, NOBODY)
    return job, context


class _Relay:
    def __init__(self, job: Job, context: ssl.SSLContext) -> None:
        self._job, self._context, self._stream = job, context, socket.socket(fileno=job.stream)
        self._may_send, self._sent = threading.Event(), 0

    def run(self) -> NoReturn:
        threading.Thread(target=self._transfer, daemon=True).start()
        reported, has_input = 0, True
        while has_input:
            if select.select([0], [], [], REPORT_S)[0] and (has_input := bool(os.read(0, 1))):
                self._may_send.set()
            if (sent := self._sent) > reported:
                report("sent", sent - reported)
                reported = sent
        os._exit(0)

    def _transfer(self) -> None:
        try:
            self._receive() if self._job.port else self._send()
        except OSError as error:
            report("failed", reason_of(error))

    def _send(self) -> None:
        limit = self._job.limit
        with Gate(self._job, self._context).listening() as admit:
            connection = admit()
        with connection:
            report("connected")
            self._may_send.wait()
            connection.settimeout(None)
            connection.sendall(ACCEPTED)
            block, due_s = memoryview(bytearray(min(BLOCK_BYTES, limit // 10 + 1) if limit else BLOCK_BYTES)), 0.0
            while size := self._stream.recv_into(block):
                if limit:
                    due_s = max(due_s, time.monotonic() - BURST_S) + size / limit
                    time.sleep(max(due_s - time.monotonic(), 0))
                self._sent += size
                connection.sendall(block[:size])

    def _receive(self) -> NoReturn:
        connection = connect(self._job, self._context)
        report("connected")
        connection.settimeout(None)
        block = memoryview(bytearray(BLOCK_BYTES))
        while size := connection.recv_into(block):
            self._stream.sendall(block[:size])
        raise ConnectionError


if __name__ == "__main__":
    _Relay(*read_job()).run()
