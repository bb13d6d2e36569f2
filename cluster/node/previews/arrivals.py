"""What several migrations to one node do to its memory, and to the failover of the other HA guests."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence, Set

from msgspec.structs import replace

from cluster.availability.outlook import with_memory_taken, with_running
from cluster.availability.resources import guest_of
from cluster.control.preview_requests import Consequence
from cluster.message import Message
from cluster.model import NodeState
from cluster.node.availability.report import Report
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.status.listing import cores_and_memory
from cluster.node.migration.planning import Planning
from cluster.node.previews.exposure import newly_exposed


def memory_by_source(files: GuestFiles, nodes: Sequence[NodeState], vmids: Set[int]) -> Counter[str]:
    """Of the running guests, in bytes. A container's setting is a limit, and reserves nothing."""
    found = Counter[str]()
    for node in nodes:
        for each in node.machines:
            if each.guest_id in vmids and files.kind(each.guest_id):
                configured = cores_and_memory(files.settings(each.guest_id))[1]
                found[node.name] += each.memory_host if files.is_container(each.guest_id) else configured
    return found


async def of_memory(planning: Planning, own_node: str, sizes: Mapping[str, int], target: str) -> list[Consequence]:
    """A single source has already added up its own guests."""
    if len(sizes) < 2:
        return []
    host = await planning.surveyor.host() if target == own_node else (await planning.hosts([target]))[0]
    if host.problem or (needed := sum(sizes.values())) <= host.memory_free:
        return []
    text = Message(
        "Together, the guests need {needs} MiB of memory, and {node} has {left} MiB free. Select fewer guests.",
        needs=needed >> 20,
        node=target,
        left=max(host.memory_free, 0) >> 20,
    )
    return [{"level": "warning", "text": text}]


async def of_failover(
    report: Report, nodes: Sequence[NodeState], vmids: Set[int], target: str, size: int
) -> list[Consequence]:
    """`size` is the memory that the guests need on the target. Each subject is a resource ID."""
    before, moved = report.inputs(), {}
    for sid, guest in before.guests.items():
        if guest_of(sid) in vmids and before.resources[sid].state == "started":
            places = guest.places and tuple(guest.node if each == target else each for each in guest.places)
            moved[sid] = replace(guest, node=target, places=places)
    released = {node.name: -sum(each.memory_host for each in node.machines if each.guest_id in vmids) for node in nodes}
    after = with_memory_taken(with_running(before, moved), released | {target: size})
    return await newly_exposed(report, before, after, after.guests)
