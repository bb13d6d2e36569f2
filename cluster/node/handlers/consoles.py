"""Requests about consoles: one is offered and then taken, or opened at once; and lines for other nodes."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from cluster.control import console_requests as ask
from cluster.control.conversation import Handler, LineHandler
from cluster.control.line import Line
from cluster.control.proof import ReplayCache, check_proof
from cluster.control.request import Request
from cluster.errors import NotInCluster
from cluster.message import Message
from cluster.node import peer_lines
from cluster.node.access.volumes import demand_read
from cluster.node.replication.messages import CopyCall

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def offer(request: ask.OfferConsole) -> Any:
        port, upid = await node.guests.consoles.offer(
            request.vmid, request.user, text=request.text, device=request.serial
        )
        ticket = node.keys.tickets().issue_console(request.user, _place(request.vmid, port), time.time())
        return {"port": port, "ticket": ticket, "upid": upid, "cert": node.served.certificate.read_text()}

    return {ask.OfferConsole: offer}


def lines(node: Parts) -> dict[type[Request], LineHandler]:
    seen = ReplayCache()

    async def take(request: ask.TakeConsole) -> Line:
        place, ticket = _place(request.vmid, request.port), request.ticket.reveal()
        node.keys.tickets().verify_console(ticket, request.user, place, time.time())
        return node.guests.consoles.take(request.port, request.vmid, request.user, ticket)

    async def opened(request: ask.OpenConsole) -> Line:
        return await node.guests.consoles.open(request.vmid, request.user, text=request.text, device=request.serial)

    async def for_peer(request: ask.PeerLine) -> Line:
        key = node.keys.corosync()
        if not key:
            raise NotInCluster(Message("This node is not in a cluster."))
        check_proof(key, request.proof.reveal(), request.node_id, request.body, time.time(), seen)
        wanted = peer_lines.read(request.body)
        if isinstance(wanted, peer_lines.ImageWanted):
            demand_read(node.access.rights, wanted.user, wanted.volume)
            return await node.peer_images.give(wanted.volume)
        if isinstance(wanted, peer_lines.JobWanted):
            return node.jobs.line_for(wanted)
        if isinstance(wanted, CopyCall):
            return node.replication.line_for(wanted)
        if not isinstance(wanted, peer_lines.ConsoleWanted):
            return node.guests.migration.line_for(wanted)
        node.access.rights.demand(wanted.user, f"/vms/{wanted.guest_id}", "VM.Console")
        return await node.guests.consoles.open_here(wanted.guest_id, text=wanted.text, device=wanted.device)

    return {ask.TakeConsole: take, ask.OpenConsole: opened, ask.PeerLine: for_peer}


def _place(guest_id: int, port: int) -> str:
    return f"/vms/{guest_id}:{port}"
