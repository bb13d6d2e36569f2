"""Real Ceph on a demo with `--ceph-disks`, through the API, as tests and benchmarks use it."""

from __future__ import annotations

from typing import Any

from demo.machines import COUNTER, Machine
from demo.visitor import Visit, Visited, eventually
from lab.hosts import LINKS_NETWORK

LINK, POOL, SOON_S = 1, "ceph", 400.0
NETWORK = f"{LINKS_NETWORK}.{LINK}.0/24"
OPERATION, SUMMARY = "/cluster/ceph/operation", "/cluster/ceph/summary"


def empty_disks(node: Visited) -> dict[str, list[dict[str, Any]]]:
    """Of every node."""
    nodes = node.get("/cluster/ceph/candidates")["nodes"]
    return {each["node"]: [disk for disk in each["disks"] if not disk["obstacle"]] for each in nodes}


def begin_deployment(node: Visited, network: str = NETWORK, **more: object) -> None:
    """On the first empty disk of each node."""
    disks = ",".join(each[0]["id"] for each in empty_disks(node).values())
    node.post("/cluster/ceph/deploy", network=network, disks=disks, pool=POOL, **more)


def finish_operation(node: Visited) -> None:
    try:
        eventually("the operation ends", lambda: node.get(OPERATION)["state"] != "running", SOON_S, pause_s=0.3)
    finally:
        progress = node.get(OPERATION)
        steps = [(each["node"], each["step"], each["message"]) for each in progress["nodes"]]
        assert progress["state"] == "done", (progress["state"], progress["message"], steps)


def await_storage(visit: Visit) -> None:
    def is_active() -> bool:
        return all(node.get(f"/nodes/{name}/storage/{POOL}/status")["active"] for name, node in visit.nodes.items())

    eventually("every node has the storage", is_active, SOON_S)


def counter_on_ceph(visit: Visit, vmid: int, *disk_options: str) -> Machine:
    """The guest never flushes, so its disk has no cache: a number that it has printed is on Ceph."""
    disk = ",".join((f"{POOL}:0", f"import-from={COUNTER}", "cache=directsync", *disk_options))
    return Machine(visit.first, vmid).create(scsi0=disk)
