"""Queries and downloads a URL, resuming after interruptions. It blocks, so run it in a thread.

Every connection, including redirects, goes through `connection.py`, which refuses this host's services and cloud
metadata addresses. Size and time are limited.
"""

from __future__ import annotations

import http.client
import re
import socket
import ssl
import string
import time
from collections.abc import Callable
from dataclasses import dataclass
from email.message import Message as Headers
from typing import Any, BinaryIO
from urllib.error import HTTPError, URLError
from urllib.parse import quote, unquote, urljoin, urlsplit
from urllib.request import (
    AbstractHTTPHandler,
    HTTPDefaultErrorHandler,
    HTTPErrorProcessor,
    HTTPRedirectHandler,
    OpenerDirector,
    Request,
    proxy_bypass,
)

from cluster.errors import InvalidInput, Unavailable
from cluster.formats.download_urls import check_url, url_fault
from cluster.message import Message
from cluster.node.outgoing.connection import Barred, Resolve, check_proxied, open_line
from cluster.node.outgoing.proxy import Proxy
from cluster.tls_client import certificate_problem, client_context

LOOK_S, FILE_S = 30.0, 6 * 3600.0
BREAKS_MAX = 10  # of the line, one after another without a byte between
PIECE_BYTES = 1 << 20
AGENT = "Quire"
_RANGE = re.compile(r"bytes ([0-9]+)-")


@dataclass(frozen=True, slots=True)
class About:
    """`size` is None where the server does not say."""

    name: str
    media_type: str
    size: int | None


class _Refused(Unavailable):
    """The server answered, with something else than the file."""


@dataclass(frozen=True, slots=True)
class WebFiles:
    """`local`: also from this host itself."""

    local: bool = False
    resolve: Resolve = socket.getaddrinfo
    proxy: Proxy | None = None

    def look(self, url: str, verify: bool = True) -> About:
        """Raises InvalidInput, and Unavailable with the server's answer."""
        opener = self._opener(verify)
        try:
            answer = _opened(opener, url, "HEAD")
        except _Refused:
            answer = _opened(opener, url, "GET")  # some servers know no HEAD; the file is not read
        with answer:
            return _about(answer)

    def fetch(
        self, url: str, file: BinaryIO, bytes_max: int, verify: bool, on_progress: Callable[[int, int | None], None]
    ) -> int:
        """→ the file's size. `on_progress` hears how much has come and how much there is, and ends it by raising.
        Raises what `look` does."""
        opener, ends_s = self._opener(verify), time.monotonic() + FILE_S
        done, breaks, mark = 0, 0, ""
        while True:
            came = 0
            try:
                with _opened(opener, url, "GET", done, mark) as answer:
                    if done and not _goes_on(answer, done):
                        file.seek(0)
                        file.truncate()
                        done = 0
                    size = _length(answer, done)
                    mark = _mark(answer)
                    if size is not None and size > bytes_max:
                        raise _too_large(size, bytes_max)
                    while piece := answer.read(PIECE_BYTES):
                        file.write(piece)
                        done, came = done + len(piece), came + len(piece)
                        if done > bytes_max:
                            raise _too_large(done, bytes_max)
                        if time.monotonic() > ends_s:
                            raise Unavailable(f"The download timed out after {FILE_S / 3600:g} hours.")
                        on_progress(done, size)
                    if size is None or done >= size:
                        return done
            except (OSError, http.client.HTTPException) as error:
                reason = str(error) or type(error).__name__
            else:
                reason = "the connection was closed"
            breaks = 0 if came else breaks + 1
            if breaks > BREAKS_MAX or not (done or came):
                raise Unavailable(
                    Message("The download failed after {size} bytes: {reason}.", size=done, reason=reason)
                )

    def _opener(self, verify: bool) -> OpenerDirector:
        """Only what is needed: no proxies of the environment, no files, no FTP."""
        secure = client_context(verify=verify)
        opener = OpenerDirector()
        opener.addheaders = [("User-Agent", AGENT)]
        for handler in (
            _Lines(self, secure), _Redirects(), HTTPDefaultErrorHandler(), HTTPErrorProcessor(),
        ):  # fmt: skip
            opener.add_handler(handler)
        return opener


class _Lines(AbstractHTTPHandler):
    """HTTP and HTTPS over checked connections. Hosts in the daemon's `no_proxy` variable bypass the proxy."""

    def __init__(self, web: WebFiles, secure: ssl.SSLContext) -> None:
        super().__init__()
        self._web, self._secure = web, secure

    def http_open(self, request: Request) -> Any:
        if proxy := self._proxy_for(request):
            request.selector = f"http://{request.host}{request.selector or '/'}"
            for name, value in proxy.headers().items():
                request.add_unredirected_header(name, value)  # after a redirect to HTTPS, the server would get it
        return self.do_open(self._kind(http.client.HTTP_PORT, None, proxy), request)

    def https_open(self, request: Request) -> Any:
        try:
            return self.do_open(self._kind(http.client.HTTPS_PORT, self._secure, self._proxy_for(request)), request)
        except URLError as error:
            if problem := certificate_problem(error, str(urlsplit(request.full_url).hostname)):  # may be a redirect's
                raise Unavailable(problem) from None
            raise

    http_request = https_request = AbstractHTTPHandler.do_request_

    def _proxy_for(self, request: Request) -> Proxy | None:
        return None if proxy_bypass(request.host) else self._web.proxy

    def _kind(self, port: int, secure: ssl.SSLContext | None, proxy: Proxy | None) -> Any:
        local, resolve = self._web.local, self._web.resolve

        class Line(http.client.HTTPConnection):
            default_port = port

            def connect(self) -> None:
                if proxy is None:
                    self.sock = open_line(self.host, self.port, local, secure, resolve)
                    return
                check_proxied(self.host, local, resolve)
                self.sock = proxy.tunnel(self.host, self.port, secure, resolve) if secure else proxy.connect(resolve)

        return Line


class _Redirects(HTTPRedirectHandler):
    def http_error_302(self, req: Request, fp: Any, code: int, msg: str, headers: Any) -> Any:
        """Checks the location before urllib does, whose errors quote it."""
        location = quote(headers.get("Location", headers.get("URI", "")), safe=string.punctuation)
        try:
            fault = url_fault(urljoin(req.full_url, location))
        except ValueError:
            fault = url_fault(location)
        if fault:
            fp.close()
            raise _Refused(f"The redirect from {req.host} {fault}.")
        return super().http_error_302(req, fp, code, msg, headers)

    http_error_301 = http_error_303 = http_error_307 = http_error_308 = http_error_302

    def redirect_request(self, req: Request, fp: Any, code: int, msg: str, headers: Any, newurl: str) -> Request | None:
        if req.type == "https" and urlsplit(newurl).scheme.lower() != "https":
            raise _Refused(Message("{host} redirects to an unencrypted URL.", host=req.host))
        return super().redirect_request(req, fp, code, msg, headers, newurl)


def _opened(opener: OpenerDirector, url: str, method: str, start: int = 0, mark: str = "") -> Any:
    check_url(url)
    request = Request(url, method=method)
    if start and mark:
        request.add_header("Range", f"bytes={start}-")
        request.add_header("If-Range", mark)
    host = urlsplit(url).hostname
    try:
        answer = opener.open(request, timeout=LOOK_S)
    except HTTPError as error:
        error.close()
        raise _Refused(f"{host} answered {error.code} {_plain(str(error.reason))}".strip()) from None
    except URLError as error:
        if isinstance(error.reason, Barred):
            reason = Message(
                "Downloads from {address} ({host}) are not allowed.", address=error.reason.address, host=host
            )
            raise InvalidInput(reason, fields={"url": reason}) from None
        raise Unavailable(
            Message("Cannot connect to {host}: {reason}.", host=host, reason=_plain(str(error.reason)))
        ) from None
    except (OSError, http.client.HTTPException, ValueError) as error:
        raise Unavailable(
            Message("Cannot connect to {host}: {reason}.", host=host, reason=_plain(str(error) or type(error).__name__))
        ) from None
    return answer


def _about(answer: Any) -> About:
    """The name is the server's, or the last part of the address that answered."""
    headers = Headers()
    headers["Content-Disposition"] = answer.headers.get("Content-Disposition", "attachment")
    name = headers.get_filename() or unquote(urlsplit(answer.url).path)
    media_type = answer.headers.get_content_type() if "Content-Type" in answer.headers else "application/octet-stream"
    return About(re.split(r"[/\\]", name)[-1], media_type, _length(answer, 0))


def _length(answer: Any, before: int) -> int | None:
    """Of the whole file, of which `before` bytes are here already."""
    length = answer.headers.get("Content-Length", "")
    return before + int(length) if length.isdecimal() else None


def _goes_on(answer: Any, start: int) -> bool:
    found = _RANGE.match(answer.headers.get("Content-Range", ""))
    return answer.status == http.client.PARTIAL_CONTENT and found is not None and int(found[1]) == start


def _mark(answer: Any) -> str:
    """By which the server knows that it is still the same file."""
    tag = str(answer.headers.get("ETag", ""))
    return tag if tag.startswith('"') else str(answer.headers.get("Last-Modified", ""))


def _too_large(size: int, bytes_max: int) -> Unavailable:
    return Unavailable(
        Message(
            "The file needs at least {size} GiB, but only {free} GiB are free.", size=_gib(size), free=_gib(bytes_max)
        )
    )


def _gib(size: int) -> str:
    return f"{size / (1 << 30):.1f}"


def _plain(text: str) -> str:
    return "".join(char if char.isprintable() else " " for char in text)[:300].strip(" .")
