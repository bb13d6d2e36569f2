"""Handlers that list and change the addresses in IPAM."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control import sdn_requests as requests
from cluster.errors import wrong_field
from cluster.message import Message
from cluster.network.sdn import edits, reservations
from cluster.network.sdn.applied import applied, resolve
from cluster.network.sdn.files import IPAM
from cluster.network.sdn.identifiers import acl_path
from cluster.network.sdn.ipam import Ipam, allocations
from cluster.network.sdn.model import Vnet
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.config.address_changes import stored_guest
from cluster.node.guests.config.files import Store
from cluster.node.sdn import permissions, rows
from cluster.node.sdn.changes import Files, SdnChanges


def _may_change(rights: Rights, request: requests.IpamChange) -> None:
    rights.demand(request.user, acl_path(request.zone, request.vnet), permissions.ALLOCATE)


@dataclass(frozen=True)
class IpamHandlers:
    store: Store
    changes: SdnChanges
    rights: Rights

    @handles(requests.IpamList, require.active_user)
    async def list_addresses(self, request: requests.IpamList) -> list[requests.IpamRow]:
        config = self.changes.pending()
        sdn = resolve(config)
        sdn.vnets.update(
            {name: each for name, each in applied(self.store.tree.read).vnets.items() if name not in sdn.vnets}
        )
        return [
            row
            for row in rows.ipam_rows(sdn, allocations(self.store.tree.read))
            if permissions.may_read(self.rights, request.user, acl_path(row["zone"], row["vnet"]))
        ]

    @handles(requests.IpamChange, _may_change)
    async def change(self, request: requests.IpamChange) -> None:
        def make() -> Files:
            tree, vnet = self.store.tree, self._vnet(request)
            ipam, wanted = Ipam(tree.read(IPAM) or b""), reservations.located(vnet, request.ip, request.mac)
            ipam.check_readable()
            own = reservations.owner_of(ipam, vnet, wanted) if request.action == "update" else None
            if own and request.vmid not in (0, own.guest_id):
                raise wrong_field("vmid", Message("is not the guest that has this MAC address"))
            if request.action == "delete":
                reservations.release(ipam, wanted)
            elif own:
                reservations.move(ipam, own, wanted, stored_guest(tree, own.guest_id))
            else:
                reservations.reserve(ipam, wanted)
            return dict(ipam.files())

        await self.changes.commit(make, request.user)

    def _vnet(self, request: requests.IpamChange) -> Vnet:
        """The pending definition, so that addresses can be reserved before a subnet is applied."""
        config = self.changes.pending()
        edits.existing(config, "vnets", request.vnet)
        vnet = resolve(config).vnets.get(request.vnet)
        if vnet is None or vnet.zone.name != request.zone:
            raise wrong_field("zone", Message("must be the zone of VNet {vnet}", vnet=request.vnet))
        return vnet
