"""Runs the first boot's checks of `[[cluster.interface]]` against the server's NICs, before any write. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.errors import QuireError
from cluster.first_boot import network
from cluster.first_boot.section import ClusterSection
from cluster.network.host import topology, usage
from cluster.network.host.model import Addressing, Interface, Layout
from installer.model import Nic
from installer.network_choice import HostNetwork, describe
from installer.table import refuse


def checked(cluster: ClusterSection, host: HostNetwork, nics: Sequence[Nic]) -> ClusterSection:
    """Returns the section with the names that the NICs have after pinning. Raises InvalidInput."""
    listed = {each.name for each in cluster.interfaces}
    names = {nic.name: name for nic in nics if (name := host.pinned.get(nic.mac)) and name not in listed}
    wanted = network.renamed(cluster.interfaces, names)
    try:
        change = network.change_to(_installed(host, nics), wanted)
        reasons = [each.reason for each in usage.problems(change, usage.Usage(node_address=host.address))]
    except QuireError as error:
        reasons = [error.message]
    if reasons:
        listing = "\n".join(f"  {describe(nic)}" for nic in nics)
        refuse("cluster.interface", f"{reasons[0]} Correct or remove the interface in the answer file.\n\n{listing}")
    return replace(cluster, interfaces=wanted)


def _installed(host: HostNetwork, nics: Sequence[Nic]) -> Layout:
    ports = [Interface(name=host.pinned.get(nic.mac, nic.name), type="eth", mac=nic.mac) for nic in nics]
    bridge = topology.with_addressing(
        Interface(name="vmbr0", type="bridge", ports=(host.port,), mac=host.nic.mac),
        "ipv6" if ":" in host.address else "ipv4",
        Addressing(method="static", addresses=(host.addressing.cidr,), gateway=host.addressing.gateway),
    )
    return {each.name: each for each in (*ports, bridge)}
