"""Handlers for guest lists and usage."""

from __future__ import annotations

import time
from dataclasses import dataclass, replace
from functools import partial
from typing import cast

from cluster.access.names import ROOT
from cluster.control import guest_requests as requests
from cluster.errors import InvalidInput
from cluster.guests.keys import Kind
from cluster.node.access import require
from cluster.node.access.directory import Directory
from cluster.node.access.rights import Rights
from cluster.node.availability.report import Report
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.status import listing
from cluster.node.guests.status.details import VmDetails, pressure
from cluster.node.guests.status.inventory import Inventory, visible
from cluster.node.guests.status.usage_history import UsageHistory
from cluster.node.guests.status.watch import GuestWatch
from cluster.node.metrics.archive import FRAMES
from cluster.node.status.board import Board
from cluster.node.status.publisher import Publisher


@dataclass(frozen=True)
class GuestStatusHandlers:
    files: GuestFiles
    inventory: Inventory
    usage: UsageHistory
    watcher: GuestWatch
    publisher: Publisher
    board: Board
    ha: Report
    directory: Directory
    rights: Rights
    start_rule: StartRule
    details: VmDetails

    @handles(requests.Guests, require.active_user)
    async def list_guests(self, request: requests.Guests) -> list[requests.GuestStatus]:
        state, now_s, rows = self.publisher.state, time.time(), []
        nodes = {each.name: each for each in state.nodes} if state is not None else {}
        if own := nodes.get(self.files.node):  # the published state may lag behind a task that has just ended
            nodes[own.name] = replace(own, machines=self.watcher.states())
        pools = {
            guest: name
            for name, pool in self.directory.users().pools.items()
            if self.rights.may(request.user, f"/pool/{name}", "Pool.Audit")
            for guest in pool.guests
        }
        for guest_id, (node, kind) in self.files.ids().items():
            if not self.rights.may(request.user, f"/vms/{guest_id}", "VM.Audit"):
                continue
            row = listing.row(guest_id, nodes.get(node), kind, self.files.settings(guest_id), now_s)
            row["node"] = node
            if pool_name := pools.get(str(guest_id)):
                row["pool"] = pool_name
            if ha_state := self.ha.of_guest(guest_id).get("hastate"):
                row["hastate"] = ha_state
            if guest_id in self.files.adopted(kind):
                row["adopted"] = 1
            rows.append(row)
        return rows

    @handles(requests.VmStatusDetails, require.active_user)
    async def list_details(self, request: requests.VmStatusDetails) -> list[requests.VmDetailsRow]:
        states = {
            each.guest_id: each
            for each in self.watcher.states()
            if request.vmid in (0, each.guest_id) and self.rights.may(request.user, f"/vms/{each.guest_id}", "VM.Audit")
        }
        vms, containers = (
            {guest_id: state.pid for guest_id, state in states.items() if self.files.kind(guest_id) is kind}
            for kind in (Kind.MACHINE, Kind.CONTAINER)
        )
        found = await self.details.read(vms)
        rows = [
            {"vmid": guest_id, **fields}
            | listing.balloon_fields(states[guest_id], fields.get("balloon", 0), self.files.settings(guest_id))
            for guest_id, fields in found.items()
        ]
        rows += [{"vmid": guest_id, **pressure(pid)} for guest_id, pid in containers.items()]
        return cast(list[requests.VmDetailsRow], rows)

    @handles(requests.StartableGuests, require.active_user)
    async def list_startable(self, request: requests.StartableGuests) -> list[requests.GuestStatus]:
        own = (row for row in await self.list_guests(requests.Guests(request.user)) if row["node"] == self.files.node)
        stopped = (row for row in own if row["status"] == "stopped" and not row["template"] and not row.get("lock"))
        return [row for row in stopped if not self.start_rule.refusal(row["vmid"])]

    @handles(requests.GuestInventory, require.active_user)
    async def list_inventory(self, request: requests.GuestInventory) -> list[requests.InventoryRow]:
        rows = self.inventory.one(request.vmid, time.time()) if request.vmid else self.inventory.all(time.time())
        if request.node:
            rows = [row for row in rows if row["node"] == request.node]
        reported = {vmid: found for card in self.board.cards.values() for vmid, found in card.guest_addresses}
        if request.user == ROOT:  # has the same privileges on every path
            held = self.rights.held(ROOT, "/")
            return visible(rows, reported, lambda _path: held)
        return visible(rows, reported, partial(self.rights.held, request.user))

    @handles(requests.GuestUsage, require.on_guest("VM.Audit"))
    async def get_usage(self, request: requests.GuestUsage) -> list[dict[str, float]]:
        if request.frame not in FRAMES:
            raise InvalidInput(f"There is no timeframe {request.frame[:20]!r}.")
        return self.usage.rows(request.vmid, request.frame, maximum=request.maximum)
