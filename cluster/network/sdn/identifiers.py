"""The IDs of subnets and port forwards, and the ACL paths of zones and VNets."""

from __future__ import annotations

import re
from typing import Literal

from cluster.network.sdn.values import PORT_MAX, InvalidValueError, Network, network_of

HOST_ZONE = "localnetwork"  # stands for the bridges of the hosts in ACL paths


def subnet_id(zone: str, network: Network) -> str:
    return f"{zone}-{network.network_address}-{network.prefixlen}"


def network_in(name: str) -> Network | None:
    """The network in a subnet ID such as `lab-10.0.0.0-24`."""
    try:
        return network_of(name.partition("-")[2].replace("-", "/"))
    except InvalidValueError:
        return None


def forward_id(protocol: str, port: int) -> str:
    return f"{protocol}-{port}"


def port_in(name: str) -> tuple[Literal["tcp", "udp"], int] | None:
    """The protocol and the node's port in a port forward ID such as `tcp-8080`."""
    match = re.fullmatch("(tcp|udp)-([1-9][0-9]{0,4})", name)
    if match is None or int(match[2]) > PORT_MAX:
        return None
    return "tcp" if match[1] == "tcp" else "udp", int(match[2])


def acl_path(zone: str, vnet: str = "") -> str:
    return f"/sdn/zones/{zone}/{vnet}".removesuffix("/")
