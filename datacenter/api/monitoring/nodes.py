"""/nodes: the nodes of the cluster, and a node's figures and version.

Figures travel between nodes, so any node tells any node's history; the rest is asked on the node itself.
"""

from __future__ import annotations

from typing import Any

from msgspec import UNSET, UnsetType, field

from cluster.control.status_requests import NodeFacts, Version
from cluster.control.store_requests import StoreHealth
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.monitoring.figures import status_figures
from datacenter.api.monitoring.snapshot import cluster_state, node_state
from datacenter.api.monitoring.status import NodeRow, node_rows
from datacenter.api.monitoring.version import VersionRow, version
from datacenter.api.permission import NODE_AUDIT, SIGNED_IN
from datacenter.api.types import Flag, NodeName


class NodeParameters(Parameters, kw_only=True):
    node: NodeName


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
    hvm: str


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
    os_release: str | UnsetType = field(default=UNSET, name="os-release")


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
    return {key: value for key, value in (await version(call, NoParameters())).items() if key != "console"}


async def status(_call: Call, asked: NodeParameters) -> dict[str, Any]:
    known = await gateway.call(Version())
    row = status_figures(await node_state(asked.node)) | {"ksm": {"shared": 0}}
    row["pveversion"] = f"pve-manager/{known['version']}/{known['repoid']}"
    row |= await gateway.call(NodeFacts())
    row["cpuinfo"] |= {"hvm": "1" if row["cpuinfo"]["hvm"] else ""}
    return row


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
        "GET", "/nodes/{node}/store",
        "Get the status of a node's configuration store replica: problems, last scrub and quarantined copies.", store,
        NODE_AUDIT, NodeParameters, StoreCopy, on_node=True,
    ),
)  # fmt: skip
