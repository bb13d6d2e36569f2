"""Handlers for the shell of any node: with a ticket for API clients, or opened directly for the web UI."""

from __future__ import annotations

import time
from dataclasses import dataclass

from cluster.control.console_requests import OfferShell, OpenShell, TakeShell, TerminalOffer
from cluster.control.line import Line
from cluster.node.access import require
from cluster.node.access.keys import Keys
from cluster.node.console_offers import Offer, Offers
from cluster.node.dispatch import handles
from cluster.node.forwarding import Forwarding
from cluster.node.guests.console.terminal_line import TerminalLine
from cluster.node.peer_lines import OpenLine, ShellWanted
from cluster.node.shell.sessions import Shells


@dataclass(frozen=True)
class ShellHandlers:
    shells: Shells
    offers: Offers
    forwarding: Forwarding
    open_line: OpenLine
    keys: Keys

    @handles(OpenShell, require.on_node("Sys.Console"))
    async def open(self, request: OpenShell) -> Line:
        if self.forwarding.locate(request.node).local:
            return await self.shells.open(request.user)
        return await self.open_line(request.node, ShellWanted(request.user))

    @handles(OfferShell, require.on_node("Sys.Console"))
    async def offer(self, request: OfferShell) -> TerminalOffer:
        node, user = self.forwarding.locate(request.node).name, request.user
        port, upid = self.offers.add(Offer(node, user, await self.open(OpenShell(node, user)), text=True))
        ticket = self.keys.tickets().issue_console(user, f"/nodes/{node}:{port}", time.time())
        return {"port": port, "ticket": ticket, "upid": upid}

    @handles(TakeShell, require.on_node("Sys.Console"))
    async def take(self, request: TakeShell) -> Line:
        node, user, ticket = self.forwarding.locate(request.node).name, request.user, request.ticket.reveal()
        self.keys.tickets().verify_console(ticket, user, f"/nodes/{node}:{request.port}", time.time())
        return TerminalLine(self.offers.take(request.port, node, user).line, user, ticket, resizes=True)
