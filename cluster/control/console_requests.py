"""Requests about guest consoles and node shells. Any node handles them for any guest or node."""

from __future__ import annotations

from cluster.control.line import Line
from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.secret import Secret


class TerminalOffer(TaskStarted):
    port: int
    ticket: str


class ConsoleOffer(TerminalOffer):
    cert: str


class OfferConsole(Request[ConsoleOffer], tag="console.offer"):
    """Open a console that waits ten seconds for `TakeConsole`: a serial port with `text`, otherwise the display.

    With `vnc_password`, a VNC client can take the display on the port itself, at `address` or else the node's.
    Raises NotFound, Conflict (no such device), NotRunning, PeerError."""

    vmid: int
    text: bool = False
    serial: str = ""
    user: str = "root@pam"
    vnc_password: Secret | None = None
    address: str = ""


class TakeConsole(Request[Line], tag="console.take"):
    """Raises Unauthenticated, NotFound."""

    vmid: int
    port: int
    ticket: Secret
    user: str = "root@pam"


class OpenConsole(Request[Line], tag="console.open"):
    """Open a console without a ticket. Raises like `OfferConsole`."""

    vmid: int
    text: bool = False
    serial: str = ""
    user: str = "root@pam"


class OpenShell(Request[Line], tag="shell.open"):
    """Input has the framing of `cluster/guests/terminal.py`, without the greeting."""

    node: str
    user: str = "root@pam"


class OfferShell(Request[TerminalOffer], tag="shell.offer"):
    """Open a shell that waits ten seconds for `TakeShell`."""

    node: str
    user: str = "root@pam"


class TakeShell(Request[Line], tag="shell.take"):
    node: str
    port: int
    ticket: Secret
    user: str = "root@pam"


class PeerLine(Request[Line], tag="peer.line"):
    """A stream for another node, which proves its membership. `body` is the encoded request."""

    node_id: int
    proof: Secret
    body: bytes
