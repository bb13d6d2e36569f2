"""What high availability would do in a simulated failure, for the Failure Simulator and the Summary's map."""

from __future__ import annotations

from typing import Any

from cluster import codec
from cluster.control.what_if_requests import Simulation
from cluster.message import Message
from cluster.model import ClusterState
from datacenter.api import internal_call


async def fates(request: Any, cluster: ClusterState, result: Simulation) -> list[dict[str, Any]]:
    """HA treats a node that cannot write like one that is offline."""
    lost = [*result["off"], *(node for side in result["sides"] if not side["writable"] for node in side["nodes"])]
    if cluster.availability is None or not lost:
        return []
    rows = await internal_call.ask(request, "GET", "/cluster/ha/what-if", {"off": ",".join(lost)})
    ceph = result.get("ceph")
    blocked = {str(each["vmid"]) for each in ceph["guests"]} if ceph and ceph["level"] == "bad" else set()
    stuck = {"target": "", "copy_s": 0, "reason": Message("The guest's Ceph storage would be unavailable.")}
    return [
        each | stuck if each["target"] and each["sid"].partition(":")[2] in blocked else each
        for each in codec.to_builtins(rows)
    ]
