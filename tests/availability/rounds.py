"""The inputs of a master's round on the nodes a, b and c."""

from msgspec.structs import replace

from cluster.availability.inputs import Guest, Host, Inputs
from cluster.availability.master import decide
from cluster.availability.resources import Resource
from cluster.availability.status import ACTIVE, AgentStatus, Service, Status

VM = "vm:100"
RUNNING = Service("started", "a", "uid", running=1)


def situation(service=RUNNING, guest=None, resource=None, hosts=None, agent=None, others=None, sid=VM, **more):
    """The guest `sid` and the `agent` are on a. The `others` run."""
    hosts, guests = dict.fromkeys("abc", Host()) | (hosts or {}), {sid: Guest("a", **guest or {}), **(others or {})}
    services = {each: replace(RUNNING, node=one.node) for each, one in guests.items()} | {sid: service}
    agents = dict.fromkeys(hosts, AgentStatus(ACTIVE, "active", guards=tuple(guests), lease_s=12, watchdog_s=4))
    agents["a"] = replace(agents["a"], **agent or {})
    resources = dict.fromkeys(guests, Resource(**resource or {}))
    return Inputs("b", 1000, Status(service_status=services), hosts, guests, resources, agents, **more)


def decided(sid=VM, **options):
    """The guest's next state, and its target or else its node."""
    service = decide(situation(sid=sid, **options)).status.service_status[sid]
    return f"{service.state} {service.target or service.node}"
