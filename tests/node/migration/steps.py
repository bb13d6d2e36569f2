"""Steps and checks that several migration tests share."""

from cluster.availability import resources, rules, status
from cluster.availability.status import ACTIVE, AgentStatus, Service, Status
from cluster.hypervisor.base import Run
from cluster.replica.operations import Mkdir, Write
from tests.node.migration.hall import ROOT, Hall, Node

DISK = "local/images/100/vm-100-disk-0.raw"


def is_settled(hall: Hall, run: Run | None = Run.RUNNING) -> str:
    """→ the owner."""
    found = hall.alpha.files.find(100)
    assert "lock" not in found.config.main and not found.config.special
    assert hall.images() == {f"{found.node}/{DISK}": True}
    assert hall.machines() == ({found.node: run} if run else {})
    assert not any(node.migration.leftovers.of(100) or node.hypervisor.migrator.marked for node in hall.nodes.values())
    return found.node


TOGETHER = "resource-affinity: web-near\n\taffinity positive\n\tresources vm:100,vm:101\n"


async def write(hall: Hall, path: str, data: bytes) -> None:
    await hall.store.propose([Mkdir(path.rpartition("/")[0], parents=True), Write(path, data)], ROOT)


async def protect(hall: Hall, rule: str, *nodes: Node, **more) -> None:
    """Start VM 100, 101 and so on, one on each of `nodes`, as HA guests."""
    for guest_id, node in enumerate(nodes, 100):
        await node.make(guest_id)
    services = {
        f"vm:{each}": Service("started", node.name, str(each), running=1) for each, node in enumerate(nodes, 100)
    }
    now = Status("alpha", node_status=dict.fromkeys(hall.nodes, "online"), service_status=services, **more)
    await write(hall, status.PATH, status.render(now))
    await write(hall, resources.PATH, "".join(f"vm: {sid[3:]}\n\tstate started\n\n" for sid in services).encode())
    await write(hall, rules.PATH, rule.encode())
    for name in hall.nodes:
        await write(hall, status.agent_path(name), status.render(AgentStatus(ACTIVE, "active")))
