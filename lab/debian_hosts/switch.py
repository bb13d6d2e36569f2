"""The two networks of the hosts, as bridges in the caller's network namespace, which must be a private one.

`lan` is the network that the hosts know. `service` carries only the test's SSH connections.
"""

from __future__ import annotations

from lab.kernel import ip

NETWORKS = {"lan": "192.0.2", "service": "198.51.100"}


def address(network: str, number: int) -> str:
    return f"{NETWORKS[network]}.1{number}"


def port(network: str, number: int) -> str:
    return f"{network}{number}"


def create() -> None:
    for index, (network, prefix) in enumerate(NETWORKS.items()):
        # A fixed MAC address, because saved hosts remember it.
        ip("link", "add", network, "address", f"52:54:00:00:0{index}:00", "up", "type", "bridge", "mcast_snooping", 0)
        ip("address", "add", f"{prefix}.1/24", "dev", network)


def delete() -> None:
    for network in NETWORKS:
        ip("link", "delete", network)


def plug(cable: str, number: int, network: str = "") -> None:
    """A host's own cables are named after their networks."""
    ip("link", "set", port(cable, number), "master", network or cable, "up")


def unplug(network: str, number: int) -> None:
    """The host keeps its carrier, as when the fault is beyond its switch port."""
    ip("link", "set", port(network, number), "nomaster")
