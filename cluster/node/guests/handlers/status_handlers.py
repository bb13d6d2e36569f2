"""Handlers for guest lists and usage."""

from __future__ import annotations

import time
from dataclasses import dataclass, replace
from itertools import chain
from typing import cast

from cluster.control import guest_requests as requests
from cluster.errors import InvalidInput
from cluster.guests.keys import Kind
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.availability.report import Report
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.status import listing
from cluster.node.guests.status.details import VmDetails, pressure
from cluster.node.guests.status.inventory import Inventory, visible
from cluster.node.guests.status.rows import GuestRows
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
    rows: GuestRows
    rights: Rights
    start_rule: StartRule
    details: VmDetails

    @handles(requests.Guests, require.active_user)
    async def list_guests(self, request: requests.Guests) -> list[requests.GuestStatus]:
        state, rows = self.publisher.state, []
        nodes = {each.name: each for each in state.nodes} if state is not None else {}
        if own := nodes.get(self.files.node):  # the published state may lag behind a task that has just ended
            nodes[own.name] = replace(own, machines=self.watcher.states())
        held, pools_of, ha_state = self.rights.of(request.user), self.rights.pools(), self.ha.guest_states()
        for row in self.rows.select(nodes, time.time(), request.vmid, request.node, request.type):
            path = f"/vms/{row['vmid']}"
            if "VM.Audit" not in held(path):
                continue
            for pool in pools_of.get(path, ()):
                if "Pool.Audit" in held(f"/pool/{pool}"):
                    row = row | {"pool": pool}
            if hastate := ha_state(row["vmid"]):
                row = row | {"hastate": hastate}
            rows.append(row)
        return rows

    @handles(requests.VmStatusDetails, require.active_user)
    async def list_details(self, request: requests.VmStatusDetails) -> list[requests.VmDetailsRow]:
        selected = filter(None, [self.watcher.state(request.vmid)]) if request.vmid else self.watcher.states()
        held = self.rights.of(request.user)
        states = {each.guest_id: each for each in selected if "VM.Audit" in held(f"/vms/{each.guest_id}")}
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
        own = await self.list_guests(requests.Guests(request.user, node=self.files.node))
        stopped = (row for row in own if row["status"] == "stopped" and not row["template"] and not row.get("lock"))
        return [row for row in stopped if not self.start_rule.refusal(row["vmid"])]

    @handles(requests.GuestInventory, require.active_user)
    async def list_inventory(self, request: requests.GuestInventory) -> list[requests.InventoryRow]:
        rows = self.inventory.one(request.vmid, time.time()) if request.vmid else self.inventory.all(time.time())
        if request.node:
            rows = [row for row in rows if row["node"] == request.node]
        reported = dict(chain.from_iterable(card.guest_addresses for card in self.board.cards.values()))
        return visible(rows, reported, self.rights.of(request.user))

    @handles(requests.GuestUsage, require.on_guest("VM.Audit"))
    async def get_usage(self, request: requests.GuestUsage) -> list[dict[str, float]]:
        if request.frame not in FRAMES:
            raise InvalidInput(f"There is no timeframe {request.frame[:20]!r}.")
        return self.usage.rows(request.vmid, request.frame, maximum=request.maximum)
