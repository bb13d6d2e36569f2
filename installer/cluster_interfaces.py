"""Runs the first boot's checks of `[[cluster.interface]]` against the server's NICs, before any write. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.corosync import names as corosync_names
from cluster.first_boot import network
from cluster.first_boot.section import ClusterSection
from cluster.network.host import topology
from installer.model import Nic
from installer.network_choice import HostNetwork, describe
from installer.table import refuse


def checked(cluster: ClusterSection, host: HostNetwork, nics: Sequence[Nic]) -> ClusterSection:
    """Returns the section with the names that the NICs have after pinning. Raises InvalidInput."""
    listed = {each.name for each in cluster.interfaces}
    names = {nic.name: name for nic in nics if (name := host.pinned.get(nic.mac)) and name not in listed}
    wanted = network.renamed(cluster.interfaces, names)
    bridge = network.management_bridge(host.port, host.addressing.cidr, host.addressing.gateway)
    if reason := network.refusal(bridge, {host.pinned.get(nic.mac, nic.name): nic.mac for nic in nics}, wanted):
        listing = "\n".join(f"  {describe(nic)}" for nic in nics)
        refuse("cluster.interface", f"{reason} Correct or remove the interface in the answer file.\n\n{listing}")
    return replace(cluster, interfaces=wanted)


def warnings(cluster: ClusterSection, host: HostNetwork) -> list[str]:
    """Not errors, because DHCP, a script or the administrator may add the address later."""
    held = {host.address, *topology.holders({each.name: each for each in cluster.interfaces})}
    return [
        f"No interface has {link.address}, the address of cluster.link{link.number}. The node may stay standalone."
        for link in corosync_names.links(cluster.links)
        if corosync_names.is_literal(link.address) and link.address not in held
    ]
