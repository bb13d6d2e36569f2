"""What the nodes and Ceph report before an operation is planned."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass

from msgspec import Struct

from cluster.ceph import locating
from cluster.ceph.disks import Disk, LocalOsd
from cluster.ceph.maps import Daemon, Maps


class NodeFacts(Struct, frozen=True, kw_only=True):
    """With an `error`, the node was not surveyed."""

    name: str
    error: str = ""
    is_online: bool = True
    is_witness: bool = False
    is_outdated: bool = False  # its release of Quire knows nothing of Ceph
    version: str = ""  # of Ceph, installed or available
    is_installed: bool = False
    fsid: str = ""
    daemons: tuple[Daemon, ...] = ()
    addresses: tuple[str, ...] = ()  # with prefix lengths
    links: tuple[str, ...] = ()  # corosync's addresses
    shared: tuple[str, ...] = ()  # the addresses on the NICs of corosync's only link
    disks: tuple[Disk, ...] = ()
    osds: tuple[LocalOsd, ...] = ()
    memory: int = 0
    clock_s: tuple[float, float] = (0.0, 0.0)  # its clock is ahead by at least and at most this much


@dataclass(frozen=True, kw_only=True)
class Survey:
    """`recorded` has the node of each daemon; see `locating.nodes_of`. Before a deployment, `maps` is empty."""

    local: str
    nodes: dict[str, NodeFacts]
    maps: Maps
    recorded: dict[Daemon, str]
    network: str = ""
    cluster_network: str = ""
    has_qdevice: bool = False
    storages: tuple[tuple[str, str], ...] = ()  # each node with each enabled storage on this Ceph cluster

    def daemons_on(self, node: str) -> set[Daemon]:
        return locating.daemons_on(node, self.maps, self.recorded)

    def members(self) -> list[str]:
        return [name for name in self.nodes if self.daemons_on(name)]

    def has(self, node: str, kind: str) -> bool:
        return any(each.kind == kind for each in self.daemons_on(node))


def disk_id(node: str, disk: Disk) -> str:
    return f"{node}:{hashlib.sha256(repr((disk.path, disk.identity, disk.size)).encode()).hexdigest()[:16]}"
