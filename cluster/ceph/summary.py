"""Builds the summary for the Ceph page. Figures that come from the manager are omitted while none responds."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date
from typing import Any, cast

from msgspec import Struct, structs

from cluster.ceph import capacity, crush, failures, health, releases
from cluster.ceph.maps import Maps, Osd, Pool
from cluster.ceph.summary_types import Capacity, Finding, OsdRow, PoolRow, Rates, Summary
from cluster.message import Message

FULL_RATIO = 0.95


def without_maps(problem: Finding | None = None) -> Summary:
    return Summary(
        state="unknown" if problem else "none",
        headline=problem["title"] if problem else "",
        is_deployed=False,
        storage="",
        storages=[],
        fsid="",
        versions=[],
        checks=[problem] if problem else [],
        notices=[],
        monitors=[],
        managers=[],
        metadata_servers=[],
        osds=[],
        pools=[],
        file_systems=[],
        flags=[],
        noout_hosts=[],
        pg_states={},
        capacity=None,
        rates=None,
        history=[],
        recovery=None,
    )


def summarize(maps: Maps, today: date, *, is_external: bool = False) -> Summary:
    """Without the parts that need earlier readings."""
    checks = health.findings(maps)
    state, is_current = health.state_of(maps, checks), maps.has_manager
    return {
        **without_maps(),
        "state": state,
        "headline": Message("Healthy") if state == "ok" else checks[0]["title"] if checks else maps.health,
        "fsid": maps.fsid,
        "versions": releases.running_versions(maps),
        "checks": checks,
        "notices": health.notices(maps, today, is_external=is_external),
        "monitors": _rows(maps.monitors),
        "managers": _rows(each for each in maps.managers if each.name),
        "metadata_servers": _rows(maps.metadata_servers),
        "osds": [_osd_row(each, has_usage=is_current and maps.has_osd_usage and each.is_up) for each in maps.osds],
        "pools": [_pool_row(each, maps) for each in maps.pools],
        "file_systems": _rows(maps.file_systems),
        "flags": list(maps.flags),
        "noout_hosts": list(maps.noout_hosts),
        "pg_states": maps.pg_states if is_current else {},
        "capacity": _capacity(maps) if is_current and maps.osds else None,
    }


def rates(maps: Maps, now_s: float) -> Rates:
    now = maps.activity
    return Rates(
        time=int(now_s),
        read_bytes=now.read_bytes,
        write_bytes=now.write_bytes,
        read_ops=now.read_ops,
        write_ops=now.write_ops,
        recovery_bytes=now.recovery_bytes,
    )


def stored_and_available(maps: Maps) -> tuple[int, int]:
    """Of one copy. Pools on the same OSDs share their free space, so the one that can store the least stands for all.

    A quota limits only its own pool, and does not count."""
    least: dict[frozenset[int], int] = {}
    for pool in maps.data_pools or maps.pools:
        if osds := frozenset(each.id for each in crush.candidates(pool.rule, maps.osds)):
            least[osds] = min(_available(maps, pool), least.get(osds, pool.available))
    available = sum(size for osds, size in least.items() if not any(osds < others for others in least))
    return sum(each.stored for each in maps.pools), available


def figures(maps: Maps | None) -> dict[str, float]:
    """For Prometheus."""
    if maps is None:
        return {"up": 0}
    found: dict[str, float] = {
        "up": 1,
        "health_status": ("ok", "warning", "error").index(health.state_of(maps, health.findings(maps))),
        "monitors": len(maps.monitors),
        "monitors_up": sum(each.is_up for each in maps.monitors),
        "osds": len(maps.osds),
        "osds_up": sum(each.is_up for each in maps.osds),
        "osds_in": sum(each.is_in for each in maps.osds),
    }
    if maps.has_manager:
        stored, available = stored_and_available(maps)
        found |= {"stored_bytes": stored, "available_bytes": available}
        found |= {"degraded_objects": maps.activity.degraded, "misplaced_objects": maps.activity.misplaced}
    return found


def _available(maps: Maps, pool: Pool) -> int:
    """Ceph's estimate assumes that even the largest host can be filled."""
    fitting = capacity.usable(capacity.host_sizes(crush.candidates(pool.rule, maps.osds)).values(), pool.size)
    if pool.is_erasure or pool.rule.failure_domain == "osd" or not fitting:
        return pool.available
    return min(pool.available, max(int(fitting * FULL_RATIO) - pool.used // pool.size, 0))


def _capacity(maps: Maps) -> Capacity:
    stored, available = stored_and_available(maps)
    return Capacity(
        raw_total=sum(capacity.host_sizes(maps.osds).values()),
        raw_used=sum(each.used for each in maps.osds) or sum(each.used for each in maps.pools),
        stored=stored,
        available=available,
        full_in_days=None,
        tolerance=failures.tolerance(maps),
    )


def _osd_row(osd: Osd, *, has_usage: bool) -> OsdRow:
    row = _row(osd) | ({} if has_usage else {"used": None, "pgs": None})
    return cast("OsdRow", {key: row[key] for key in OsdRow.__annotations__})


def _pool_row(pool: Pool, maps: Maps) -> PoolRow:
    domain = pool.rule.failure_domain
    accepting = crush.candidates(pool.rule, (each for each in maps.osds if each.accepts_data))
    row = _row(pool) | {
        "failure_domain": domain,
        "buckets": None if domain in ("host", "osd") else len(crush.domains(domain, accepting)),
        "device_class": pool.rule.device_class,
    }
    if pool.quota:
        row["available"] = min(pool.available, max(pool.quota - pool.stored, 0))
    if not maps.has_manager:
        row |= dict.fromkeys(("stored", "used", "available", "objects"))
    return cast("PoolRow", {key: row[key] for key in PoolRow.__annotations__})


def _rows(items: Iterable[Struct]) -> list[Any]:
    return [_row(each) for each in items]


def _row(item: Struct) -> dict[str, Any]:
    return {key: list(value) if isinstance(value, tuple) else value for key, value in structs.asdict(item).items()}
