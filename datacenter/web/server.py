"""Starts and gracefully stops an HTTPS server for an ASGI application, on the caller's event loop."""

from __future__ import annotations

import asyncio
import logging
import resource
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from cluster.deadline import within
from cluster.errors import Unavailable
from datacenter.web.compression import Application, compression_middleware

logger = logging.getLogger(__name__)

BACKLOG = 128
OPEN_FILES_WANTED = 8192
RESPONSE_TIMEOUT_S = 300  # the slowest request is a joining node's download of the store's history
DRAIN_TIMEOUT_S = 5.0
CLOSE_TIMEOUT_S = 1.0


def prepare() -> None:
    """Import Twisted and daphne (see `reactor.py`). Call it early: it blocks the loop for half a second."""
    from datacenter.web import reactor

    reactor.install()
    from datacenter.web import serving, tls, tls_or_redirect  # noqa: F401


@dataclass
class WebServer:
    application: Application
    address: str
    port: int
    certificate: Path
    key: Path
    _listener: Any = field(default=None, init=False)
    _serving: Any = field(default=None, init=False)

    async def start(self) -> None:
        """Raises `Unavailable` if the certificate is unusable or the port cannot be bound."""
        prepare()
        from twisted.internet import reactor as running_reactor
        from twisted.internet.error import CannotListenError
        from twisted.protocols.tls import TLSMemoryBIOFactory

        from datacenter.web.serving import Serving
        from datacenter.web.tls import CertificateFiles
        from datacenter.web.tls_or_redirect import TlsOrRedirectFactory

        _raise_open_files_limit()
        certificates = CertificateFiles(self.certificate, self.key)
        self._serving = Serving(compression_middleware(self.application), RESPONSE_TIMEOUT_S)
        tls = TLSMemoryBIOFactory(certificates, False, self._serving.http_factory)
        try:
            self._listener = running_reactor.listenTCP(
                self.port, TlsOrRedirectFactory(tls), backlog=BACKLOG, interface=self.address
            )
        except CannotListenError as error:
            raise Unavailable(f"cannot listen on {self.address} port {self.port}: {error.socketError}") from None

    async def stop(self, drain_s: float = DRAIN_TIMEOUT_S) -> None:
        """Stop accepting connections, give running requests `drain_s` to finish, and close. Never raises."""
        if self._listener is None:
            return
        listener, self._listener = self._listener, None
        await _wait_closed(listener.stopListening())
        serving = self._serving
        serving.refuse_more()
        await _drain(serving.running_requests(), drain_s)
        serving.close()
        await serving.closed(CLOSE_TIMEOUT_S)


async def _wait_closed(deferred: Any) -> None:
    if deferred is None:
        return
    try:
        await within(deferred.asFuture(asyncio.get_running_loop()), CLOSE_TIMEOUT_S)
    except Exception as error:
        logger.warning("the listening socket did not close cleanly: %s", error)


async def _drain(running: list[asyncio.Future[Any]], timeout_s: float) -> None:
    if not running:
        return
    _, late = await asyncio.wait(running, timeout=timeout_s)
    if late:
        logger.warning("%d requests were still running after %.0f s and are cut off", len(late), timeout_s)


def _raise_open_files_limit() -> None:
    """With the usual soft limit of 1024, `CONNECTIONS_MAX` sockets would leave too few descriptors for files."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = OPEN_FILES_WANTED if hard == resource.RLIM_INFINITY else min(OPEN_FILES_WANTED, hard)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
