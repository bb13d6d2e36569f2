"""The guests that a user may see, with their status and usage: the one source for lists, maps and guest pages.

Settings come from the daemon and change rarely. Status and usage come from the cluster state, every two seconds.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

import msgspec
from django.utils.translation import gettext_noop as _

from cluster.control.guest_requests import GuestInventory
from cluster.control.status_requests import EVERY_GUEST, Status
from cluster.model import ClusterState, MachineState, NodeState
from datacenter import gateway
from datacenter.live.snapshot import Snapshot, parse_status

STATUS_LABELS = {
    "running": _("Running"),
    "paused": _("Paused"),
    "suspended": _("Suspended"),
    "io-error": _("I/O error"),
    "hibernated": _("Hibernated"),
    "stopped": _("Stopped"),
    "template": _("Template"),
    "unknown": _("Unknown"),
}
HIBERNATED = "suspended"  # the lock of a hibernated VM


class Guest(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """Sizes are in bytes, times in Unix seconds. `cpu` is the share of its own `cpus` that the guest uses."""

    vmid: int
    type: str
    node: str
    name: str
    template: bool = False
    adopted: bool = False
    lock: str = ""
    tags: tuple[str, ...] = ()
    pool: str = ""
    cpus: int = 0
    maxmem: int = 0
    maxdisk: int = 0
    addresses: tuple[str, ...] = ()
    ha: str = ""
    backup_s: int = 0
    backup_status: str = ""
    status: str = ""
    started_s: int = 0
    cpu: float = 0.0
    mem: int = 0


_loading: dict[tuple[object, ...], asyncio.Future[list[Guest] | None]] = {}


async def guests(user: str, node: str = "") -> list[Guest]:
    """By ID."""
    listed, status = await gateway.together(configured(user, node=node), gateway.call(Status(EVERY_GUEST)))
    return with_usage(listed, parse_status(status).cluster)


async def configured(user: str, vmid: int = 0, node: str = "") -> list[Guest]:
    """Without status and usage. `vmid` and `node` narrow the list."""
    return msgspec.convert(await gateway.call(GuestInventory(vmid=vmid, user=user, node=node)), list[Guest])


async def shared(user: str, snapshot: Snapshot, node: str = "") -> list[Guest]:
    """`configured` for live topics. After a change they all need the list at once, and share one request."""
    key = (user, node, snapshot.source, snapshot.cluster.store)
    if key in _loading:
        found = await asyncio.shield(_loading[key])
        return await configured(user, node=node) if found is None else found
    _loading[key], found = asyncio.get_running_loop().create_future(), None
    try:
        found = await configured(user, node=node)
        return found
    finally:
        _loading.pop(key).set_result(found)


def with_usage(listed: Iterable[Guest], cluster: ClusterState) -> list[Guest]:
    """`cluster` must have the states of these guests; see `load_snapshot`."""
    nodes = {node.name: node for node in cluster.nodes if node.online or node.local}
    states = {name: {state.guest_id: state for state in node.machines} for name, node in nodes.items()}
    return [_with_state(each, nodes.get(each.node), states.get(each.node, {}).get(each.vmid)) for each in listed]


def _with_state(guest: Guest, node: NodeState | None, state: MachineState | None) -> Guest:
    lock = "" if guest.lock == HIBERNATED else guest.lock
    if node is None or state is None or state.run == "stopped":
        idle = "unknown" if node is None else "hibernated" if guest.lock == HIBERNATED else "stopped"
        return msgspec.structs.replace(guest, status="template" if guest.template else idle, lock=lock)
    # A container without a limit may use all of its node's CPUs.
    cpus = guest.cpus or (int(node.sample.values.get("maxcpu", 1)) if node.sample else 1) or 1
    return msgspec.structs.replace(
        guest,
        status=state.run if state.run in STATUS_LABELS else "unknown",
        lock=lock,
        started_s=int(state.since_s),
        cpus=cpus,
        cpu=round(min(state.cpu_cores / cpus, 1.0), 3),
        mem=state.memory or min(state.memory_host, guest.maxmem),
    )
