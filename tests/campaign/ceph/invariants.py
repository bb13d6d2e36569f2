"""What must hold after every step, judged by a client of Ceph and by the guest."""

from demo.visitor import eventually
from tests.campaign.ceph.world import POOL, SOON_S
from tests.campaign.world import Violation

PAGE_S = 90.0
PEERING_S, BLOCKED_S = 60.0, 8.0


def can_write(world, *, is_expected):
    """Raises Violation if an acknowledged write is lost."""
    found = world.probe(PEERING_S if is_expected else BLOCKED_S)
    if found["lost"]:
        raise Violation(4, f"acknowledged writes are lost: {found['lost'][:5]}")
    return found["can_write"]


def check_guest(world):
    try:
        world.writer.writes_on(world.guest_node)
    except (AssertionError, OSError, StopIteration) as error:
        raise Violation(1, f"the guest does not write: {error!r}") from error


def check_page(world, facts, *, can_write):
    node = world.hosts[world.pick(world.living)]
    problems = []

    def agrees():
        problems[:] = _disagreements(node.get("/cluster/ceph/summary"), facts, can_write)
        storages = [each for each in node.get("/cluster/resources", type="storage") if each["storage"] == POOL]
        for each in storages if can_write else ():
            if each["node"] in world.living and each["status"] != "available":
                problems.append(f"clients can write, but the storage on {each['node']} is {each['status']}")
        return not problems

    try:
        eventually("the page agrees", agrees, PAGE_S, pause_s=1)
    except AssertionError as error:
        raise Violation(3, f"the page of {node.name} is wrong: {problems or error}") from None


def check_data(world):
    eventually("the pool is readable", lambda: can_write(world, is_expected=True), SOON_S)
    check_guest(world)
    world.writer.verify()


def _disagreements(summary, facts, can_write):
    state, tolerance = summary["state"], (summary["capacity"] or {}).get("tolerance", "")
    errors = [each["code"] for each in summary["checks"] if each["severity"] == "error"]
    if not can_write and state != "error":
        yield f"no client can write, but the state is {state}"
    are_all_active = all("active" in each and "stale" not in each for each in facts.pg_states)  # also Ceph's own pool
    if can_write and are_all_active and (errors or state == "unknown"):
        yield f"clients can write, but the state is {state}: {errors}"
    if state == "ok" and facts.copies() < facts.size:
        yield "it says healthy while copies are missing"
    nodes = {each.node for each in facts.osds}
    survives = can_write and all(
        facts.copies([each.id for each in facts.osds if each.node == node]) >= facts.min_size for node in nodes
    )
    if "stays available" in tolerance and not survives:
        yield f"it promises: {tolerance}"
    shown = [(each["id"], each["host"], each["is_up"], each["is_in"], each["device_class"]) for each in summary["osds"]]
    if shown != (real := [(each.id, each.node, each.is_up, each.is_in, each.device_class) for each in facts.osds]):
        yield f"it lists the OSDs {shown} instead of {real}"
