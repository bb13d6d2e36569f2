"""Requests about consoles of machines: typed as in `requests.py`, whose rules hold here too.

Each node answers for every machine of the cluster. The last three open a line (`client.line`), the others answer.
"""

from __future__ import annotations

from cluster.control.line import Line
from cluster.control.request import Request
from cluster.secret import Secret


class OfferConsole(Request, tag="console.offer"):
    """→ {port, ticket, upid, cert}: a console that waits ten seconds for `TakeConsole`. With `text` a serial port, the
    one named by `serial` if any, else the screen. Raises NotFound, Conflict (the machine has none), NotRunning,
    PeerError."""

    vmid: int
    text: bool = False
    serial: str = ""
    user: str = "root@pam"


class TakeConsole(Request[Line], tag="console.take"):
    """A line: what was offered. Raises Unauthenticated, NotFound."""

    vmid: int
    port: int
    ticket: Secret
    user: str = "root@pam"


class OpenConsole(Request[Line], tag="console.open"):
    """A line, without an offer before it. Raises as `OfferConsole`."""

    vmid: int
    text: bool = False
    serial: str = ""
    user: str = "root@pam"


class PeerLine(Request[Line], tag="peer.line"):
    """A line, for another node of the cluster, which proves that it is one. `body` says what, and for whom."""

    node_id: int
    proof: Secret
    body: bytes
