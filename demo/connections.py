"""HTTPS requests to the nodes of a demo. A TLS handshake costs more than most requests, so it can be shared."""

from __future__ import annotations

import contextlib
import http.client
import ssl
import threading
import time
import urllib.error
import urllib.parse
from collections.abc import Mapping
from dataclasses import dataclass

# A connection to a host that lost power looks open and stays silent, so only one that just answered is reused.
REUSE_S = 0.5

TRUSTING = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TRUSTING.check_hostname = False
TRUSTING.verify_mode = ssl.CERT_NONE

_idle: dict[str, tuple[http.client.HTTPSConnection, float]] = {}  # by URL, with the time of its last answer
_idle_lock = threading.Lock()


@dataclass(frozen=True)
class Answer:
    status: int
    reason: str
    body: bytes


def request(
    url: str, method: str, path: str, body: bytes | None, headers: Mapping[str, str], *, keep: bool, timeout_s: float
) -> Answer:
    """Raises URLError if the node cannot be reached. Only a GET reuses a connection: it is safe to send again."""

    def exchange(connection: http.client.HTTPSConnection) -> Answer:
        try:
            connection.request(method, path, body, dict(headers))
            response = connection.getresponse()
            answer = Answer(response.status, response.reason, response.read())
        except BaseException:
            connection.close()
            raise
        if keep:
            _keep(url, connection)
        else:
            connection.close()
        return answer

    if method == "GET" and (recent := _take(url)):
        with contextlib.suppress(ConnectionError, ssl.SSLError):  # the node has closed it since
            return exchange(recent)
    connection = http.client.HTTPSConnection(urllib.parse.urlsplit(url).netloc, context=TRUSTING, timeout=timeout_s)
    try:
        connection.connect()
    except OSError as error:
        connection.close()
        raise urllib.error.URLError(error) from error
    return exchange(connection)


def close_idle(for_s: float = 0.0) -> None:
    """A node that stops waits a second for its clients to close their connections."""
    with _idle_lock:
        for url in [each for each, (_, answered_s) in _idle.items() if time.monotonic() - answered_s >= for_s]:
            _idle.pop(url)[0].close()


def _take(url: str) -> http.client.HTTPSConnection | None:
    close_idle(REUSE_S)
    with _idle_lock:
        return _idle.pop(url)[0] if url in _idle else None


def _keep(url: str, connection: http.client.HTTPSConnection) -> None:
    with _idle_lock:
        if url in _idle:
            _idle[url][0].close()
        _idle[url] = connection, time.monotonic()
