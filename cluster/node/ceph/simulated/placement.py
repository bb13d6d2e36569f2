"""The placement groups of the simulated cluster. They take the failure domains in turn, where CRUSH would draw lots."""

from __future__ import annotations

import math
from collections import defaultdict
from typing import NamedTuple

from cluster.node.ceph.simulated.state import Row, State


class Group(NamedTuple):
    """Stands for `weight` placement groups on the same OSDs."""

    acting: tuple[int, ...]
    state: str
    weight: int


def groups(state: State, pool: Row) -> list[Group]:
    domains, size, pg_num = _domains(state, state.rules[pool["crush_rule"]]), pool["size"], pool["pg_num"]
    if not domains:  # no OSD reports on them
        return [Group((), "active+clean" if pool["pool_name"] in state.moved_pools else "unknown", pg_num)]
    count = min(len(domains) * math.lcm(*map(len, domains)), pg_num)
    found = []
    for number in range(count):
        chosen = [domains[(number + offset) % len(domains)] for offset in range(min(size, len(domains)))]
        placed = [osds[number // len(domains) % len(osds)] for osds in chosen]
        kept = _former_holders(state, pool, placed)[: size - len(placed)]
        acting = tuple(each for each in (*placed, *kept) if state.is_up(f"osd.{each}"))
        found.append(Group(acting, _state(pool, acting, is_remapped=bool(kept)), len(range(number, pg_num, count))))
    return found


def copies(state: State, pool: Row, *stopped: int) -> int:
    """Of the pool's worst placement group."""
    return min(len(set(each.acting).difference(stopped)) for each in groups(state, pool))


def _domains(state: State, rule: Row) -> list[list[int]]:
    found = defaultdict(list)
    for number, osd in sorted(state.holders().items()):
        buckets = {"osd": str(number), "host": osd.host, "rack": state.racks.get(osd.host)}
        root, bucket = rule.get("root", "default"), buckets.get(rule["type"])
        is_below = root in ("default", *buckets.values()) and root != bucket
        if bucket and is_below and rule.get("class") in (None, osd.device_class):
            found[bucket].append(number)
    return list(found.values())


def _former_holders(state: State, pool: Row, placed: list[int]) -> list[int]:
    """A copy that has nowhere to go stays where it is: on an OSD that is out, or that the previous rule selected."""
    is_moved, used = pool["pool_name"] in state.moved_pools, {state.osds[each].host for each in placed}
    running = ((number, osd) for number, osd in state.osds.items() if state.is_up(f"osd.{number}"))
    by_host = {osd.host: number for number, osd in running if is_moved or number not in state.holders()}
    return [number for host, number in by_host.items() if host not in used]


def _state(pool: Row, acting: tuple[int, ...], *, is_remapped: bool) -> str:
    if len(acting) < pool["min_size"]:
        return "undersized+peered"
    if len(acting) < pool["size"]:
        return "active+undersized+degraded"
    return "active+clean+remapped" if is_remapped else "active+clean"
