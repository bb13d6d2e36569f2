"""Opens guest consoles and shells."""

import contextlib
import socket
from collections.abc import Iterator
from urllib.parse import urlencode, urlsplit

from demo.visitor import TRUSTING, Visited
from tests.datacenter.websocket_line import CLOSE, WebSocketLine

BINARY, REFUSED, NOT_ALLOWED, ENDED = 0x2, 4400, 4403, 4410


@contextlib.contextmanager
def opened(node: Visited, path: str, cookie: str, timeout_s: float = 20, **headers: str) -> Iterator[WebSocketLine]:
    where = urlsplit(node.url)
    with TRUSTING.wrap_socket(socket.create_connection((where.hostname, where.port), timeout=timeout_s)) as line:
        yield WebSocketLine(line, path, cookie, **headers)


@contextlib.contextmanager
def shell(node: Visited, name: str, timeout_s: float = 20) -> Iterator[WebSocketLine]:
    """The shell of the node `name`, as an API client opens it."""
    offer = node.post(f"/nodes/{name}/termproxy")
    query = urlencode({"port": offer["port"], "vncticket": offer["ticket"]})
    with opened(node, f"/api2/json/nodes/{name}/vncwebsocket?{query}", node.headers["Cookie"], timeout_s) as line:
        line.send(f"{offer['user']}:{offer['ticket']}\n".encode())
        assert line.receive() == (BINARY, b"OK")
        yield line


def heard(line: WebSocketLine, what: bytes) -> bytes:
    found = b""
    while what not in found:
        kind, data = line.receive()
        assert kind != CLOSE, (found, data)
        found += data
    return found
