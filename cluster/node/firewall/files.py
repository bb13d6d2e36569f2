"""The firewalls' files as they hold now. Each is named by its place in the permissions: /, /nodes/alpha, /vms/100."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from cluster.errors import NotFound
from cluster.firewall.file import FirewallFile, parse
from cluster.firewall.filters import Filters, Network
from cluster.firewall.nics import Nic, nics_of
from cluster.firewall.options import Level
from cluster.formats.bounds import is_whole
from cluster.guests.keys import Kind
from cluster.network.sdn.applied import applied
from cluster.network.sdn.ipam import allocations
from cluster.node.firewall.environment import services
from cluster.node.firewall.trials import Trials
from cluster.node.guests.config.files import GuestFiles, Store, firewall_path

CLUSTER = "/"
_PLACE = r"/|/nodes/[A-Za-z0-9-]{1,63}|/vms/[1-9][0-9]{2,8}"


def level_of(place: str) -> Level:
    if not re.fullmatch(_PLACE, place):
        raise NotFound("There is no such firewall.")
    return "cluster" if place == CLUSTER else "node" if place.startswith("/nodes/") else "guest"


def path_of(place: str) -> str:
    if level_of(place) == "guest":
        return firewall_path(guest_of(place))
    return "firewall/cluster.fw" if place == CLUSTER else f"{place[1:]}/host.fw"


def guest_of(place: str) -> int:
    return int(place.removeprefix("/vms/"))


class FirewallFiles:
    """`network` takes a node's name."""

    def __init__(self, store: Store, guests: GuestFiles, trials: Trials, network: Callable[[str], Network]) -> None:
        self.store, self.guests, self.trials, self.network = store, guests, trials, network
        self._ipam = guests.cached(self._addresses_by_mac)

    def text(self, place: str) -> bytes:
        return self.trials.text(path_of(place))

    def read(self, place: str) -> FirewallFile:
        """Raises NotFound for a guest or a node that there is not."""
        if level_of(place) == "guest":
            self.guests.settings(guest_of(place))
        elif place != CLUSTER and self.store.tree.find(place[1:]) is None:
            raise NotFound("There is no such firewall.")
        return parse(self.text(place))

    def places(self) -> list[str]:
        """Those that have a file."""
        nodes = (f"/nodes/{each.name}" for each in self.store.tree.listing("nodes") or ())
        names = (each.name.removesuffix(".fw") for each in self.store.tree.listing("firewall") or ())
        guests = sorted(int(each) for each in names if is_whole(each))
        every = (CLUSTER, *nodes, *(f"/vms/{each}" for each in dict.fromkeys(guests) if self.guests.kind(each)))
        return [each for each in every if re.fullmatch(_PLACE, each) and self.store.tree.find(path_of(each))]

    def nics(self, guest_id: int) -> tuple[Nic, ...]:
        """With their addresses from IPAM. The VNet of a VLAN zone is a VLAN bridge."""
        vnets, found = applied(self.store.tree.read).vnets, []
        for nic in nics_of(guest_id, self.guests.kind(guest_id) or Kind.MACHINE, self.guests.settings(guest_id)):
            vnet = vnets.get(nic.bridge)
            allocated = self._ipam().get((vnet.zone.name, nic.mac), []) if vnet else []
            vlan_bridge = nic.bridge if vnet and vnet.zone.type == "vlan" else nic.vlan_bridge
            found.append(
                nic._replace(addresses=tuple(dict.fromkeys((*nic.addresses, *allocated))), vlan_bridge=vlan_bridge)
            )
        return tuple(found)

    def _addresses_by_mac(self) -> dict[tuple[str, str], list[str]]:
        """By zone and MAC address."""
        found: dict[tuple[str, str], list[str]] = {}
        for each in allocations(self.store.tree.read):
            if each.mac:
                found.setdefault((each.zone, each.mac.lower()), []).append(each.address)
        return found

    def filters(self, node: str = "", instead: Mapping[str, FirewallFile] | None = None) -> Filters:
        """Of this node unless another is named; `instead` are files as they would be."""
        node = node or self.guests.node
        cluster, own = ((instead or {}).get(each) or parse(self.text(each)) for each in (CLUSTER, f"/nodes/{node}"))
        return Filters(cluster, own, self.network(node), services())
