"""What high availability would do in a simulated failure, for the Failure Simulator and the Summary's map."""

from __future__ import annotations

from typing import Any

from cluster.control.availability_requests import SimulateFailure
from cluster.control.what_if_requests import Simulation
from cluster.model import ClusterState
from datacenter import gateway


async def fates(request: Any, cluster: ClusterState, result: Simulation) -> list[dict[str, Any]]:
    """HA treats a node that cannot write like one that is offline."""
    lost = [*result["off"], *(node for side in result["sides"] if not side["writable"] for node in side["nodes"])]
    if cluster.availability is None or not lost:
        return []
    cut_off = tuple(result["ceph"]["cut_off"]) if "ceph" in result else ()
    return [dict(each) for each in await gateway.call(SimulateFailure(lost, request.quire_user.username, cut_off))]
