"""/nodes/{node}/qemu/{vmid}/vncproxy, termproxy, spiceproxy and vncwebsocket.

A client gets a port and a ticket, and opens `vncwebsocket` on the same node with them within seconds
(`datacenter/consoles/sockets.py`). Any node serves any guest. Without `websocket`, a VNC client may use the port.
"""

from __future__ import annotations

import secrets
from typing import Annotated, Any, Literal

import msgspec
from msgspec import UNSET, UnsetType

from cluster.control.console_requests import OfferConsole
from cluster.errors import Conflict, InvalidInput
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.guests.vms import GUEST, OfGuest
from datacenter.api.permission import perm
from datacenter.api.types import Upid, is_address

CONSOLE = perm("/vms/{vmid}", "VM.Console")
PASSWORD_CHARS = 8  # all that VNC's own authentication looks at


class ScreenParameters(OfGuest, kw_only=True):
    """Without `websocket`, the port also accepts one VNC client for ten seconds. That connection is not encrypted."""

    websocket: bool = False
    generate_password: bool = msgspec.field(default=False, name="generate-password")


class TerminalParameters(OfGuest, kw_only=True):
    serial: Literal["serial0", "serial1", "serial2", "serial3"] | None = None


class SpiceParameters(OfGuest, kw_only=True):
    proxy: str | None = None


class SocketParameters(OfGuest, kw_only=True):
    port: Annotated[int, msgspec.Meta(ge=5900, le=5999)]
    vncticket: Annotated[str, msgspec.Meta(max_length=512)]


class Terminal(Row, kw_only=True):
    user: str
    ticket: str
    port: int
    upid: Upid


class Screen(Terminal, kw_only=True):
    cert: str
    password: str | UnsetType = UNSET


class Port(Row, kw_only=True):
    port: str


async def screen(call: Call, params: ScreenParameters) -> Screen:
    password = secrets.token_urlsafe(PASSWORD_CHARS)[:PASSWORD_CHARS]
    vnc_password = None if params.websocket else Secret(password)
    address = call.local_address if is_address(call.local_address) else ""
    found = await gateway.call(OfferConsole(params.vmid, user=call.user, vnc_password=vnc_password, address=address))
    if params.websocket and not params.generate_password:
        return Screen(user=call.user, **found)
    found["ticket"] = f"{password}:{found['ticket']}"  # VNC clients that get the ticket use its first characters
    return Screen(user=call.user, password=password, **found)


async def terminal(call: Call, params: TerminalParameters) -> Terminal:
    found = await gateway.call(OfferConsole(params.vmid, text=True, serial=params.serial or "", user=call.user))
    return Terminal(user=call.user, ticket=found["ticket"], port=found["port"], upid=found["upid"])


async def spice(_call: Call, _params: SpiceParameters) -> Any:
    raise Conflict("no spice port: Quire shows screens by VNC alone, use vncproxy")


async def no_socket(_call: Call, _params: SocketParameters) -> Any:
    raise InvalidInput("this address is opened as a WebSocket: the headers Upgrade and Connection are missing")


ENDPOINTS = (
    Endpoint(
        "POST", f"{GUEST}/vncproxy", "Create a VNC console ticket for a VM.", screen, CONSOLE, ScreenParameters, Screen,
        secret=True,
    ),
    Endpoint("POST", f"{GUEST}/termproxy", "Create a terminal ticket for a VM's serial port.", terminal, CONSOLE,
             TerminalParameters, Terminal, secret=True),
    Endpoint(
        "POST", f"{GUEST}/spiceproxy", "Return an error, because SPICE is not supported. Use `vncproxy` instead.",
        spice, CONSOLE, SpiceParameters,
    ),
    Endpoint("GET", f"{GUEST}/vncwebsocket", "Open the WebSocket for a console ticket.", no_socket, CONSOLE,
             SocketParameters, Port),
)  # fmt: skip
