"""Where a node's machines go: all of them to empty it, or one to relieve it. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from cluster.guests.migration import Host, Migrant, Plan
from cluster.guests.migration_planner import plan
from cluster.guests.routes import Hindrance
from cluster.message import Message

FULL, ROOMY = 0.8, 0.7  # shares of a node's memory; between them nothing moves, so nothing moves back
ALONE = Hindrance(Message("There is no other node."))
PINNED = Hindrance(Message("An HA rule does not allow the guest on any other node."))


@dataclass(frozen=True, slots=True)
class Advice:
    migrant: Migrant
    plan: Plan


def share(host: Host, more: int = 0) -> float:
    """Of its memory that is in use, with `more` bytes."""
    return (host.memory - host.memory_free + more) / host.memory if host.memory else 1.0


def emptying(
    migrants: Iterable[Migrant],
    source: Host,
    others: Sequence[Host],
    required: Mapping[int, Collection[str]] | None = None,
) -> dict[int, Plan]:
    """By guest. The largest choose first, each the node that is then least full. Of one that can go nowhere it is the
    plan that comes nearest. `required` has the only nodes that some guests may run on."""
    hosts, found = {each.name: each for each in others}, dict[int, Plan]()
    for migrant in sorted(migrants, key=lambda each: (not each.running, -each.memory, each.guest_id)):
        allowed = [each for name, each in hosts.items() if name in (required or {}).get(migrant.guest_id, hosts)]
        joined, avoided = (
            {found[each].target for each in related if each in found and not found[each].hindrances}
            for related in (migrant.constraints.companions, migrant.constraints.opponents)
        )
        allowed = [each for each in allowed if each.name not in avoided and (each.name in joined or not joined)]
        best = Plan("", hindrances=(PINNED,)) if hosts and not allowed else _best(migrant, source, allowed)
        found[migrant.guest_id] = best
        if not best.hindrances:
            hosts[best.target] = _after(hosts[best.target], migrant, best)
    return found


def in_turn(migrants: Iterable[Migrant], source: Host, target: Host) -> Iterator[tuple[Migrant, Plan]]:
    """Plans each migration with the memory and space that the earlier ones leave on `target`."""
    for migrant in migrants:
        planned = plan(migrant, source, target)
        yield migrant, planned
        if not planned.hindrances:
            target = _after(target, migrant, planned)


def advice(migrants: Iterable[Migrant], source: Host, others: Sequence[Host]) -> Advice | None:
    """For a node that is full: the move that sends least of those that are enough, else the one that frees most."""
    if share(source) <= FULL:
        return None
    moves = [
        Advice(each, _best(each, source, (host for host in others if share(host, each.memory) <= ROOMY)))
        for each in migrants
        if each.live and not each.constraints.companions
    ]
    moves = [each for each in moves if not each.plan.hindrances and not each.plan.warnings]
    if enough := [each for each in moves if share(source, -each.migrant.memory_used) <= FULL]:
        return min(enough, key=lambda each: each.plan.disk_bytes + each.migrant.memory_used)
    return max(moves, key=lambda each: each.migrant.memory_used, default=None)


def _best(migrant: Migrant, source: Host, hosts: Iterable[Host]) -> Plan:
    plans = []
    for host in sorted(hosts, key=lambda each: (share(each, migrant.memory), each.name)):
        found = plan(migrant, source, host)
        if not found.hindrances and not found.warnings:
            return found
        plans.append(((bool(host.problem), len(found.hindrances)), found))
    return min(plans, key=lambda each: each[0])[1] if plans else Plan("", hindrances=(ALONE,))


def _after(host: Host, migrant: Migrant, moved: Plan) -> Host:
    taken = moved.room()
    storages = {
        name: space if space.room is None else replace(space, room=space.room - taken[name])
        for name, space in host.storages.items()
    }
    free = host.memory_free - (migrant.memory if migrant.running else 0)
    return replace(host, memory_free=free, storages=storages, volumes={**host.volumes, **moved.discs})
