"""The master's inputs as they would be after guests were changed or added to HA. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from cluster.availability.inputs import Guest, Inputs
from cluster.availability.resources import Resource
from cluster.availability.status import ACTIVE, Service
from cluster.availability.timing import WATCHDOG_S


def with_running(inputs: Inputs, guests: Mapping[str, Guest]) -> Inputs:
    """The guests run under their nodes' leases.

    A node opens its watchdog only when it acquires a lease, so one without a lease is assumed to have a watchdog."""
    agents = {name: inputs.agent(name) for name in inputs.hosts} | inputs.agents
    resources, services = dict(inputs.resources), dict(inputs.status.service_status)
    for sid, guest in guests.items():
        agent = agents.get(guest.node, inputs.agent(guest.node))
        watchdog_s = agent.watchdog_s if agent.is_active else WATCHDOG_S
        agents[guest.node] = replace(agent, state=ACTIVE, watchdog_s=watchdog_s, guards=(*agent.guards, sid))
        resources[sid] = replace(resources.get(sid, Resource()), state="started")
        services[sid] = Service("started", guest.node, running=1)
    status = replace(inputs.status, service_status=services)
    return replace(inputs, guests={**inputs.guests, **guests}, resources=resources, agents=agents, status=status)


def with_memory_taken(inputs: Inputs, taken: Mapping[str, int]) -> Inputs:
    """`taken` has bytes by node. A negative amount is released."""
    hosts = {
        name: replace(host, memory_free=max(host.memory_free - size, 0), memory_used=max(host.memory_used + size, 0))
        for name, size in taken.items()
        if (host := inputs.hosts.get(name)) and host.memory_free is not None
    }
    return replace(inputs, hosts=inputs.hosts | hosts)
