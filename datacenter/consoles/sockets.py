"""The sockets of consoles: a page's, `vncwebsocket` of the API for programs, and the one that other nodes open.

A page and a node first hear one message, JSON: an empty object once the console is open, else the error, and then its
bytes. Programs come with the port and the ticket that they were told, and hear bytes alone.
"""

from __future__ import annotations

import asyncio
import base64
import binascii
import re
from collections.abc import Callable
from functools import partial
from typing import Any
from urllib.parse import parse_qs

from django.utils import translation

from cluster import codec
from cluster.control.console_requests import OpenConsole, OpenShell, PeerLine, TakeConsole, TakeShell
from cluster.control.line import Line, join
from cluster.control.request import Request
from cluster.errors import InvalidInput, QuireError
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.permission import Permission, perm
from datacenter.consoles.socket_line import Receive, Send, SocketLine
from datacenter.consoles.viewer import let_in, until_not_allowed
from datacenter.language.middleware import known
from datacenter.language.translation import translate

PROGRAMS_PATH = re.compile(r"/api2/(?:json|extjs)/nodes/[^/]+/(?:qemu|lxc)/([1-9][0-9]{2,8})/vncwebsocket/?")
PAGES_PATH = re.compile(r"/consoles/([1-9][0-9]{2,8})/(screen|text)")
PROGRAMS_SHELL_PATH = re.compile(r"/api2/(?:json|extjs)/nodes/([A-Za-z0-9-]{1,63})/vncwebsocket/?")
PAGES_SHELL_PATH = re.compile(r"/shells/([A-Za-z0-9-]{1,63})")
PEER_PATH = "/peer/line"
SUBPROTOCOL = "binary"
GREETING = b"OK"  # of a terminal that a program has opened
REFUSED, NOT_ALLOWED, ENDED = 4400, 4403, 4410  # close codes; static/console/line.js knows them
PORT = re.compile(r"[0-9]{1,5}")
NODE_ID = re.compile(r"[1-9][0-9]{0,9}")

Scope = dict[str, Any]
Opening = Callable[..., Request[Line]]  # takes `user`


async def route(scope: Scope, receive: Receive, send: Send) -> bool:
    """Whether the path was a console's."""
    path = scope["path"]
    if found := PROGRAMS_PATH.fullmatch(path):
        taking = partial(TakeConsole, int(found[1]), *_port_and_ticket(scope))
        await for_program(scope, receive, send, perm(f"/vms/{found[1]}", "VM.Console"), taking)
    elif found := PAGES_PATH.fullmatch(path):
        opening = partial(OpenConsole, int(found[1]), text=found[2] == "text")
        await for_page(scope, receive, send, perm(f"/vms/{found[1]}", "VM.Console"), opening)
    elif found := PROGRAMS_SHELL_PATH.fullmatch(path):
        taking_shell = partial(TakeShell, found[1], *_port_and_ticket(scope))
        await for_program(scope, receive, send, perm(f"/nodes/{found[1]}", "Sys.Console"), taking_shell)
    elif found := PAGES_SHELL_PATH.fullmatch(path):
        await for_page(scope, receive, send, perm(f"/nodes/{found[1]}", "Sys.Console"), partial(OpenShell, found[1]))
    elif path == PEER_PATH:
        await for_peer(scope, receive, send)
    else:
        return False
    return True


async def for_program(scope: Scope, receive: Receive, send: Send, needed: Permission, opening: Opening) -> None:
    await receive()  # the request to connect
    try:
        user = await let_in(scope["headers"], needed, programs=True)
    except QuireError:
        await send({"type": "websocket.close"})  # to a stranger, before it opens
        return
    spoken = SUBPROTOCOL if SUBPROTOCOL in scope.get("subprotocols", ()) else None
    await send({"type": "websocket.accept", "subprotocol": spoken})
    try:
        line = await gateway.line(opening(user=user))
    except QuireError as error:
        await send({"type": "websocket.close", "code": REFUSED, "reason": error.message})
        return
    await _carry_while_allowed(scope, receive, send, line, needed, programs=True)


async def for_page(scope: Scope, receive: Receive, send: Send, needed: Permission, opening: Opening) -> None:
    await receive()
    await send({"type": "websocket.accept"})  # only an accepted socket can tell the page why it closes
    asked = parse_qs(scope["query_string"].decode("latin-1"))
    translation.activate(known(asked.get("language", [""])[0]))
    try:
        user = await let_in(scope["headers"], needed, programs=False)
        line = await gateway.line(opening(user=user))
    except QuireError as error:
        await _refuse(send, error, f"{translate(error.message).rstrip('.')}.")
        return
    await _open(send)
    await _carry_while_allowed(scope, receive, send, line, needed, programs=False)


async def for_peer(scope: Scope, receive: Receive, send: Send) -> None:
    """For another node, which proves to the daemon that it is one."""
    await receive()
    try:
        asked = _asked(scope["headers"])
    except InvalidInput:
        await send({"type": "websocket.close"})
        return
    await send({"type": "websocket.accept"})
    try:
        line = await gateway.line(asked)
    except QuireError as error:
        await _refuse(send, error, error.message)
        return
    await _open(send)
    await _carry(scope, receive, send, line)


async def _open(send: Send) -> None:
    await send({"type": "websocket.send", "text": "{}"})


async def _refuse(send: Send, error: QuireError, sentence: str) -> None:
    refusal = codec.to_json({"code": error.code, "message": sentence, "fields": error.fields}).decode()
    await send({"type": "websocket.send", "text": refusal})
    await send({"type": "websocket.close", "code": REFUSED})


async def _carry_while_allowed(
    scope: Scope, receive: Receive, send: Send, line: Line, needed: Permission, *, programs: bool
) -> None:
    looking = asyncio.create_task(
        until_not_allowed(scope["headers"], needed, programs=programs), name="check who looks at a console"
    )
    greeting = GREETING if programs else b""
    carrying = asyncio.create_task(_carry(scope, receive, send, line, greeting), name="carry a console")
    try:
        await asyncio.wait((looking, carrying), return_when=asyncio.FIRST_COMPLETED)
        if not carrying.done():
            await send({"type": "websocket.close", "code": NOT_ALLOWED, "reason": "signed out, or no longer allowed"})
    finally:
        looking.cancel()
        carrying.cancel()
        await asyncio.gather(looking, carrying, return_exceptions=True)


async def _carry(scope: Scope, receive: Receive, send: Send, line: Line, greeting: bytes = b"") -> None:
    client = SocketLine(scope, receive, send, greeting)
    await join(line, client)
    if not client.has_left:
        await send({"type": "websocket.close", "code": ENDED, "reason": "the machine has closed its console"})


def _port_and_ticket(scope: Scope) -> tuple[int, Secret]:
    """Not every client encodes the ticket: its `+` then arrives as a blank, of which it has none."""
    asked = {name: values[0] for name, values in parse_qs(scope["query_string"].decode("latin-1")).items()}
    port, ticket = asked.get("port", ""), asked.get("vncticket", "").replace(" ", "+")
    ticket = ticket[max(ticket.find("PVEVNC:"), 0) :]  # a password may stand before it
    return int(port) if PORT.fullmatch(port) else 0, Secret(ticket)


def _asked(headers: list[tuple[bytes, bytes]]) -> PeerLine:
    given = dict(headers)
    node, proof = given.get(b"quire-node", b"").decode("latin-1"), given.get(b"quire-proof", b"").decode("latin-1")
    try:
        body = base64.b64decode(given.get(b"quire-asked", b""), validate=True)
    except binascii.Error:
        body = b""
    if not NODE_ID.fullmatch(node) or not proof or not body:
        raise InvalidInput("A node that asks for this says who it is, and proves it.")
    return PeerLine(int(node), Secret(proof), body)
