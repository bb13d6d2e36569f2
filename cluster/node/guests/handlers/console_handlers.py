"""Handlers for guest consoles: with a ticket for API clients, or opened directly for the web UI."""

from __future__ import annotations

import time
from dataclasses import dataclass
from functools import partial

from cluster.control import console_requests as requests
from cluster.control.conversation import credential
from cluster.control.line import Line
from cluster.errors import Unauthenticated
from cluster.node.access import require
from cluster.node.access.callers import Callers
from cluster.node.access.keys import Keys
from cluster.node.access.rights import Rights
from cluster.node.certificates.served import ServedCertificate
from cluster.node.dispatch import handles
from cluster.node.guests.console.consoles import Consoles
from cluster.node.guests.console.vnc_port import VncPort
from cluster.secret import Secret


@dataclass(frozen=True)
class ConsoleHandlers:
    consoles: Consoles
    keys: Keys
    served: ServedCertificate
    rights: Rights
    callers: Callers
    address: str

    def _is_allowed(self, request: requests.OfferConsole, by: Secret | None) -> bool:
        try:
            user = self.callers.who(by) if by else request.user
        except Unauthenticated:
            return False
        return self.rights.may(user, f"/vms/{request.vmid}", "VM.Console")

    @handles(requests.OfferConsole, require.on_guest("VM.Console"))
    async def offer(self, request: requests.OfferConsole) -> requests.ConsoleOffer:
        if request.vnc_password is None:
            port, upid = await self.consoles.offer(request.vmid, request.user, text=request.text, device=request.serial)
        else:
            is_allowed = partial(self._is_allowed, request, credential.get())
            vnc = VncPort(request.address or self.address, request.vnc_password, is_allowed)
            port, upid = await self.consoles.offer_on_port(request.vmid, request.user, vnc)
        ticket = self.keys.tickets().issue_console(request.user, f"/vms/{request.vmid}:{port}", time.time())
        return {"port": port, "ticket": ticket, "upid": upid, "cert": self.served.certificate.read_text()}

    @handles(requests.TakeConsole, require.on_guest("VM.Console"))
    async def take(self, request: requests.TakeConsole) -> Line:
        ticket = request.ticket.reveal()
        self.keys.tickets().verify_console(ticket, request.user, f"/vms/{request.vmid}:{request.port}", time.time())
        return self.consoles.take(request.port, request.vmid, request.user, ticket)

    @handles(requests.OpenConsole, require.on_guest("VM.Console"))
    async def open(self, request: requests.OpenConsole) -> Line:
        return await self.consoles.open(request.vmid, request.user, text=request.text, device=request.serial)
