"""/nodes: the nodes of the cluster, and a node's figures, version and interfaces.

Figures travel between nodes, so any node tells any node's history; the rest is asked on the node itself.
"""

from __future__ import annotations

from typing import Any, Literal

from msgspec import UNSET, UnsetType, field

from cluster.control.status_requests import Interfaces, NodeFacts, Version
from cluster.control.store_requests import StoreHealth
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.figures import status_figures
from datacenter.api.permission import NODE_AUDIT, SIGNED_IN
from datacenter.api.snapshot import cluster_state, node_state
from datacenter.api.status import NodeRow, node_rows
from datacenter.api.types import Filter, Flag, NodeName
from datacenter.api.version import VersionRow, version


class NodeParameters(Parameters, kw_only=True):
    node: NodeName


class NetworkParameters(NodeParameters, kw_only=True):
    type: Filter | None = None


class ListedNode(NodeRow, kw_only=True):
    ssl_fingerprint: str


class Kernel(Row):
    sysname: str
    release: str
    version: str
    machine: str


class Processor(Row):
    model: str
    vendor: str
    family: str
    mhz: str
    flags: str
    cpus: int
    sockets: int
    cores: int
    user_hz: int
    hvm: Flag


class BootInfo(Row):
    mode: str
    secureboot: Flag | UnsetType = UNSET


class NodeStatus(Row):
    """The node status. Sizes are in bytes and times in seconds. `cpu` and `wait` are fractions from 0 to 1. Load
    averages are strings."""

    uptime: int
    idle: int
    pveversion: str
    kversion: str
    cpuinfo: Processor
    current_kernel: Kernel = field(name="current-kernel")
    boot_info: BootInfo = field(name="boot-info")
    memory: dict[str, int]
    swap: dict[str, int]
    rootfs: dict[str, int]
    ksm: dict[str, int]
    cpu: float | UnsetType = UNSET
    wait: float | UnsetType = UNSET
    loadavg: list[str] | UnsetType = UNSET


class Interface(Row):
    """A network interface. `advice` contains a warning if a cluster link on this interface would share a network with
    other heavy traffic. `exists` marks a physical NIC. `autostart` is present if the host's configuration files specify
    it. `nat` marks a bridge that is private to the node."""

    iface: str
    type: str
    active: Flag
    exists: Flag | UnsetType = UNSET
    autostart: Flag | UnsetType = UNSET
    families: list[Literal["inet", "inet6"]] | UnsetType = UNSET
    method: str | UnsetType = UNSET
    method6: str | UnsetType = UNSET
    gateway: str | UnsetType = UNSET
    gateway6: str | UnsetType = UNSET
    mtu: str | UnsetType = UNSET
    bridge_ports: str | UnsetType = UNSET
    bridge_stp: str | UnsetType = UNSET
    bridge_vlan_aware: Flag | UnsetType = UNSET
    nat: Flag | UnsetType = UNSET
    slaves: str | UnsetType = UNSET
    bond_mode: str | UnsetType = UNSET
    vlan_id: str | UnsetType = field(default=UNSET, name="vlan-id")
    vlan_raw_device: str | UnsetType = field(default=UNSET, name="vlan-raw-device")
    address: str | UnsetType = UNSET
    netmask: str | UnsetType = UNSET
    cidr: str | UnsetType = UNSET
    address6: str | UnsetType = UNSET
    netmask6: str | UnsetType = UNSET
    cidr6: str | UnsetType = UNSET
    comments: str | UnsetType = UNSET
    advice: str | UnsetType = UNSET


class Scrubbed(Row):
    """A scrub of the entire store: its end time (Unix timestamp), its duration in seconds and the problems found."""

    time: float
    took: float
    rows: int
    findings: list[str]


class SetAside(Row):
    """A quarantined copy of the store: its location, the time of quarantine (Unix timestamp), the reason and the size
    in bytes."""

    name: str
    path: str
    time: int
    reason: str
    size: int


class StoreCopy(Row):
    """`trouble` describes a problem with this node's disk or copy of the store, and how to fix it. It is empty if there
    is no problem."""

    trouble: str
    quarantine: list[SetAside]
    scrub: Scrubbed | UnsetType = UNSET


async def store(_call: Call, _asked: NodeParameters) -> dict[str, Any]:
    health = await gateway.call(StoreHealth())
    quarantine = [
        {"name": each.name, "path": each.path, "time": each.time_s, "reason": each.reason, "size": each.bytes}
        for each in health["quarantine"]
    ]
    row: dict[str, Any] = {"trouble": health["trouble"], "quarantine": quarantine}
    if (last := health["scrub"]) is not None:
        row["scrub"] = {
            "time": last["time_s"],
            "took": last["took_s"],
            "rows": last["rows"],
            "findings": last["findings"],
        }
    return row


async def nodes(call: Call, _asked: NoParameters) -> list[dict[str, Any]]:
    fingerprints = {node.name: node.fingerprint for node in (await cluster_state()).nodes}
    return [row | {"ssl_fingerprint": fingerprints.get(row["node"], "")} for row in await node_rows(call)]


async def node_version(call: Call, _asked: NodeParameters) -> dict[str, Any]:
    return await version(call, NoParameters())


async def status(_call: Call, asked: NodeParameters) -> dict[str, Any]:
    known = await gateway.call(Version())
    row = status_figures(await node_state(asked.node)) | {"ksm": {"shared": 0}}
    row["pveversion"] = f"pve-manager/{known['version']}/{known['repoid']}"
    return row | await gateway.call(NodeFacts())


async def network(_call: Call, asked: NetworkParameters) -> list[dict[str, Any]]:
    rows = [interface_row(row) for row in await gateway.call(Interfaces())]
    wanted = {"any_bridge": "bridge", "any_local_bridge": "bridge"}.get(asked.type or "", asked.type)
    return [row for row in rows if wanted in (None, "include_sdn", row["type"])]


def interface_row(row: dict[str, Any]) -> dict[str, Any]:
    """Without empty fields. As in Proxmox VE, booleans are numbers, and the MTU and VLAN ID are strings."""
    row = row | {name: str(row[name]) for name in ("mtu", "vlan-id") if row.get(name) is not None}
    return {
        name: int(value) if isinstance(value, bool) else value for name, value in row.items() if value not in (None, "")
    }


ENDPOINTS = (
    Endpoint("GET", "/nodes", "List the nodes.", nodes, SIGNED_IN, returns=list[ListedNode]),
    Endpoint(
        "GET", "/nodes/{node}/version", "Get the version of a node.", node_version, SIGNED_IN, NodeParameters,
        VersionRow, on_node=True,
    ),
    Endpoint(
        "GET", "/nodes/{node}/status", "Get the status and resource usage of a node.", status, NODE_AUDIT,
        NodeParameters, NodeStatus, on_node=True,
    ),
    Endpoint(
        "GET", "/nodes/{node}/network", "List the network interfaces of a node.", network, SIGNED_IN, NetworkParameters,
        list[Interface], on_node=True,
    ),
    Endpoint(
        "GET", "/nodes/{node}/store",
        "Get the status of a node's configuration store replica: problems, last scrub and quarantined copies.", store,
        NODE_AUDIT, NodeParameters, StoreCopy, on_node=True,
    ),
)  # fmt: skip
