"""Publishes the answers to challenges while an order runs: on port 80, by RFC 2136, or through a hook. Blocking."""

from __future__ import annotations

import contextlib
import os
import re
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator, Mapping
from http.server import BaseHTTPRequestHandler
from subprocess import DEVNULL

import dns.exception
import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.rdatatype
import dns.tsig
import dns.update

from cluster.errors import TaskFailed, Unavailable
from cluster.message import Message
from cluster.process import blocking

HTTP_PORT, CLIENTS_MAX = 80, 64
CLIENT_S, DNS_S, HOOK_S, TTL_S = 5.0, 15.0, 300.0, 60
KEY_FILE_BYTES_MAX = 8192
_PROXY_VARIABLES = ("http_proxy", "https_proxy", "no_proxy")


class _Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    address_family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET

    def server_bind(self) -> None:
        if self.address_family == socket.AF_INET6:
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        super().server_bind()

    def verify_request(self, request: object, client_address: object) -> bool:
        return threading.active_count() < CLIENTS_MAX

    def handle_error(self, request: object, client_address: object) -> None:
        """Anyone can connect to this port, and the CA reports its own failures."""


@contextlib.contextmanager
def served(answers: Mapping[str, str]) -> Iterator[None]:
    """`answers` are by URL path."""

    class Handler(BaseHTTPRequestHandler):
        timeout = CLIENT_S

        def do_GET(self) -> None:
            body = answers.get(self.path, "").encode()
            self.send_response_only(200 if body else 404)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None:
            return

    try:
        server = _Server(("", HTTP_PORT), Handler)
    except OSError as error:
        raise TaskFailed(
            Message("Port 80 is not available: {reason}. Free it, or use a DNS plugin.", reason=error.strerror)
        ) from None
    with server:
        threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


@contextlib.contextmanager
def published(
    api: str, variables: Mapping[str, str], name: str, value: str, warn: Callable[[str], None]
) -> Iterator[None]:
    """A TXT record. Other records of that name stay."""
    change = _run_hook if api == "hook" else _update
    change(variables, "add", name, value)
    try:
        yield
    finally:
        try:
            change(variables, "remove", name, value)
        except TaskFailed as error:
            warn(f"The TXT record {name} was not removed. {error.message}")


def _run_hook(variables: Mapping[str, str], action: str, name: str, value: str) -> None:
    variables = {**{key: os.environ[key] for key in _PROXY_VARIABLES if key in os.environ}, **variables}
    environment = {"PATH": os.environ.get("PATH", os.defpath), **variables}
    try:
        ran = blocking.run(
            variables["HOOK"], action, name, value, timeout_s=HOOK_S, environment=environment, stdout=DEVNULL
        )
    except Unavailable as error:
        raise TaskFailed(Message("The DNS hook failed: {reason}", reason=error.message)) from None
    if ran.status:
        reason = ran.last_error
        for secret in sorted(
            (text for key, text in variables.items() if key != "HOOK" and text), key=len, reverse=True
        ):
            reason = reason.replace(secret, "***")
        raise TaskFailed(Message("The DNS hook failed: {reason}", reason=reason[:300] or f"status {ran.status}"))


def _update(variables: Mapping[str, str], action: str, name: str, value: str) -> None:
    server, port = variables["NSUPDATE_SERVER"], int(variables.get("NSUPDATE_SERVER_PORT", 53))

    def send(message: dns.message.Message) -> dns.message.Message:
        with socket.create_connection((server.strip("[]"), port), DNS_S) as connection:
            connection.setblocking(False)
            if key := _tsig_key(variables):  # it may also select the server's view
                message.use_tsig(key)
            response = dns.query.tcp(message, server, DNS_S, sock=connection)
        if response.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
            raise ValueError(dns.rcode.to_text(response.rcode()))
        return response

    try:
        record = dns.name.from_text(name)
        update = dns.update.UpdateMessage(variables.get("NSUPDATE_ZONE") or _zone_of(record, send))
        if action == "add":
            update.add(record, TTL_S, "TXT", value)
        else:
            update.delete(record, "TXT", value)
        send(update)
    except (OSError, EOFError, ValueError, dns.exception.DNSException) as error:
        raise TaskFailed(
            Message(
                "The DNS update of {name} on {server} failed: {reason}. Check the server, zone and key.",
                name=name,
                server=server,
                reason=str(error).rstrip("."),
            )
        ) from None


def _zone_of(record: dns.name.Name, send: Callable[[dns.message.Message], dns.message.Message]) -> dns.name.Name:
    response = send(dns.message.make_query(record, "SOA"))
    for each in (*response.answer, *response.authority):
        if each.rdtype == dns.rdatatype.SOA:
            return each.name
    raise ValueError("the server has no such zone")


def _tsig_key(variables: Mapping[str, str]) -> dns.tsig.Key | None:
    name, secret, algorithm = (variables.get(f"NSUPDATE_KEY_{each}", "") for each in ("NAME", "SECRET", "ALGORITHM"))
    if path := variables.get("NSUPDATE_KEY"):
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            text = re.sub(r"(?m)^\s*(#|//).*", "", file.read(KEY_FILE_BYTES_MAX))
        found = dict(re.findall(r'(key|secret|algorithm)\s+"?([^\s";{]+)', text))
        if len(found) < 3:
            raise ValueError(f"{path} is not a TSIG key file")
        name, secret, algorithm = found["key"], found["secret"], found["algorithm"]
    chosen = dns.tsig.HMAC_MD5 if algorithm.lower() == "hmac-md5" else algorithm.lower() or dns.tsig.HMAC_SHA256
    return dns.tsig.Key(name, secret, chosen) if name else None
