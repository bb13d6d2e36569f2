"""The datacenter's `http_proxy`. Messages never quote its URL, which may contain a password."""

from __future__ import annotations

import base64
import http.client
import re
import socket
import ssl
from collections.abc import Callable
from dataclasses import dataclass, field
from urllib.parse import quote, unquote_to_bytes

from cluster.errors import Unavailable
from cluster.formats.key_values import before_comment, read_key_values
from cluster.message import Message
from cluster.node.outgoing.connection import Resolve, open_to_proxy

_URL = re.compile(r"http://(?:(.*)@)?([\w.-]+|\[[0-9a-f:.]+\])(?::([0-9]{1,5}))?(?:/\S*)?", re.ASCII | re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Proxy:
    """An IPv6 `host` is in brackets. `login` is `user:password`."""

    host: str
    port: int
    login: bytes = field(repr=False)

    def headers(self) -> dict[str, str]:
        return {"Proxy-Authorization": f"Basic {base64.b64encode(self.login).decode()}"} if self.login else {}

    def connect(self, resolve: Resolve) -> socket.socket:
        """Raises OSError."""
        try:
            return open_to_proxy(self.host.strip("[]"), self.port, resolve)
        except OSError as error:
            raise OSError(f"the proxy {self.host} is not reachable ({error})") from None

    def tunnel(self, host: str, port: int, secure: ssl.SSLContext, resolve: Resolve) -> socket.socket:
        """A TLS connection to the server. Raises OSError, HTTPException."""
        server = f"[{host}]:{port}" if ":" in host else f"{host.encode('idna').decode()}:{port}"
        headers = "".join(f"{name}: {value}\r\n" for name, value in {"Host": server, **self.headers()}.items())
        with self.connect(resolve) as connection:
            connection.sendall(f"CONNECT {server} HTTP/1.1\r\n{headers}\r\n".encode())
            with http.client.HTTPResponse(connection) as response:
                response.begin()
            if response.status != http.client.OK:
                raise OSError(f"the proxy {self.host} answered {response.status} {response.reason}")
            return secure.wrap_socket(connection, server_hostname=host)  # takes over the descriptor


@dataclass(frozen=True, slots=True)
class ProxyOption:
    """`read` returns a file of the store."""

    read: Callable[[str], bytes | None]

    def current(self) -> Proxy | None:
        """Raises Unavailable rather than bypass a proxy whose URL is invalid."""
        options = read_key_values(self.read("datacenter.cfg") or b"").values
        if not (url := before_comment(options.get("http_proxy", "")).strip()):
            return None
        found = _URL.fullmatch(url)
        if found is None or not 0 < (port := int(found[3] or http.client.HTTP_PORT)) < 1 << 16:
            raise Unavailable(Message("The datacenter option http_proxy must be like http://proxy:3128."))
        return Proxy(found[2], port, unquote_to_bytes(found[1] or ""))

    def environment(self) -> dict[str, str]:
        """For other programs, which disagree on the case of the names. Raises Unavailable."""
        if (proxy := self.current()) is None:
            return {}
        login = f"{quote(proxy.login, safe=':')}@" if proxy.login else ""
        names = ("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY")
        return dict.fromkeys(names, f"http://{login}{proxy.host}:{proxy.port}")
