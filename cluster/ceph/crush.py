"""Where a CRUSH rule can place the copies of a placement group.

CRUSH chooses at random, so these are the bounds for the worst group. `tests/ceph_logic/test_crush.py` checks them
against crushtool.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

from cluster.ceph.maps import Osd, Pool, Rule, Take


def candidates(rule: Rule, osds: Iterable[Osd]) -> list[Osd]:
    """The OSDs that are below a root of the rule, and have its device class and its types of buckets."""
    return [each for each in osds if any(_takes(take, each) for take in rule.takes)]


def domains(kind: str, osds: Iterable[Osd]) -> list[list[Osd]]:
    """The OSDs of each bucket of this type."""
    found = defaultdict(list)
    for each in osds:
        found[each.bucket(kind)].append(each)
    return list(found.values())


def copies(rule: Rule, size: int, osds: Sequence[Osd], failed: Collection[int] = ()) -> int:
    """The fewest copies that a group has on `osds`, not counting those on the `failed` ones."""
    slots: list[bool] = []
    for take in rule.takes:
        if taken := [each for each in osds if _takes(take, each)]:
            slots += _worst_slots(take.levels, size, taken, failed)
    return sum(slots[:size])


def placed(pool: Pool, osds: Iterable[Osd]) -> int:
    """The copies of the pool's worst group. crushtool also knows where CRUSH gives up, as it does at tiny weights."""
    bound = copies(pool.rule, pool.size, [each for each in osds if each.accepts_data])
    return bound if pool.placed is None else min(bound, pool.placed)


def _worst_slots(
    levels: Sequence[tuple[str, int]], size: int, osds: Sequence[Osd], failed: Collection[int]
) -> list[bool]:
    """For each copy that these OSDs get, whether it survives."""
    if not levels:
        return [all(each.id not in failed for each in osds)]
    kind, count = levels[0]
    buckets = [_worst_slots(levels[1:], size, each, failed) for each in domains(kind, osds)]
    buckets.sort(key=lambda slots: (sum(slots), -len(slots)))
    chosen = count if count > 0 else max(size + count, 0)
    return [slot for slots in buckets[:chosen] for slot in slots]


def _takes(take: Take, osd: Osd) -> bool:
    if take.device_class not in ("", osd.device_class) or (take.root and not osd.is_below(take.root)):
        return False
    return all(osd.bucket(kind) not in ("", take.root) for kind, _count in take.levels)
