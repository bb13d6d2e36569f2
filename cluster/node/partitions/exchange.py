"""Exchanges link reports and probes on all links of corosync.conf."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable

from cluster.corosync.conf import Document
from cluster.membership.partitions import reports
from cluster.membership.partitions.connectivity import Connectivity
from cluster.node.partitions.sockets import LinkSockets, routes

RETRY_S = 5.0

log = logging.getLogger(__name__)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Exchange:
    def __init__(self, key: Callable[[], bytes]) -> None:
        self._key = key
        self._sockets: list[LinkSockets] = []
        self._document: Document | None = None
        self._problem, self._retry_at_s = "", 0.0

    async def configure(self, document: Document, node_id: int) -> None:
        if document is self._document and not (self._problem and time.monotonic() > self._retry_at_s):
            return
        self.close()
        problem, found = "", []
        try:
            found = await routes(document, node_id)
        except OSError as error:
            problem = f"A link's host name cannot be resolved: {error}"
        for route in found:
            try:
                self._sockets.append(LinkSockets(route))
            except OSError as error:
                problem = f"{route.address}, UDP port {route.report_port}: {error}"
        if problem and problem != self._problem:
            log.warning("Partial partitions may go undetected. %s", problem)
        self._document, self._problem, self._retry_at_s = document, problem, time.monotonic() + RETRY_S

    def receive(self, links: Connectivity) -> None:
        if datagrams := {datagram for each in self._sockets for datagram in each.received_reports()}:
            key = self._key()
            links.on_reports(report for each in datagrams for report in reports.decode(each, key))
        for each in self._sockets:
            for peer in each.probed_by():
                links.on_probe(peer, each.link)

    def send(self, links: Connectivity) -> None:
        if outgoing := links.outgoing():
            datagram = reports.encode(outgoing, self._key())
            for each in self._sockets:
                each.send(datagram)

    def close(self) -> None:
        self._document = None
        while self._sockets:
            self._sockets.pop().close()
