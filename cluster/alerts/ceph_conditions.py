"""Turns Ceph's health into alerts. Pure.

Planned work only delays the alerts that it is expected to cause, so that an operation that is stuck hides nothing.
"""

from __future__ import annotations

from cluster.alerts.condition import Condition
from cluster.ceph import health
from cluster.ceph.maps import Maps
from cluster.ceph.summary_types import Finding
from cluster.message import Message, joined, listed

ERROR_S, WARNING_S, PLANNED_S = 30.0, 60.0, 1800.0  # how long a finding must last
NAMES_MAX = 3
_EXPECTED = {
    "MON_DOWN", "MON_CLOCK_SKEW", "MGR_DOWN", "OSD_DOWN", "OSD_HOST_DOWN", "OSD_FLAGS", "PG_DEGRADED", "FS_DEGRADED",
    "MDS_INSUFFICIENT_STANDBY", "OSD_UPGRADE_FINISHED", "POOL_APP_NOT_ENABLED", "TOO_FEW_PGS",
}  # fmt: skip


class CephConditions:
    """All nodes report a finding under the same key. Sentences have no counts, because each change is multicast."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._since_s: dict[str, float] = {}
        self._raised: dict[str, Condition] = {}
        self._has_data = self._was_planned = False

    def update(
        self, maps: Maps | None, problem: str, now_s: float, *, is_busy: bool, has_older_nodes: bool = False
    ) -> tuple[Condition, ...]:
        """`problem` is why there are no maps. `is_busy`: an operation on Ceph is running."""
        if maps is None:
            found, is_planned = [health.unreachable(problem)], False
        else:
            found = [each for each in health.findings(maps) if each["severity"] != "info" and not each["is_muted"]]
            is_planned, self._has_data = _is_planned(maps, is_busy, self._was_planned), bool(maps.data_pools)
            self._was_planned = is_planned and not maps.is_clean
        self._since_s = {code: self._since_s.get(code, now_s) for code in map(health.group_of, found)}
        before, self._raised = self._raised, {} if maps else dict(self._raised)  # unknown is not resolved
        for each in found:
            code, is_error = health.group_of(each), each["severity"] == "error"
            is_expected = (is_planned and code in _EXPECTED) or (not self._has_data and (is_busy or maps is not None))
            hold_s = PLANNED_S if is_expected else ERROR_S if is_error else WARNING_S
            if code in before or now_s - self._since_s[code] >= hold_s:
                # Quire 0.3.0 discards the kinds that it does not know.
                kind = "storage-health" if is_error or has_older_nodes else "ceph-health"
                self._raised[code] = Condition(f"{kind}/ceph:{code}", kind, self._node, self._sentence(each, maps))
        return tuple(self._raised.values())

    def _sentence(self, finding: Finding, maps: Maps | None) -> str:
        if maps is None:
            title = Message("Node {node} cannot read Ceph's status.", node=self._node)
        elif names := _affected(health.group_of(finding), maps):
            title = Message("Ceph: {title} ({names}).", title=finding["title"], names=listed(names, NAMES_MAX))
        else:
            title = Message("Ceph: {title}.", title=finding["title"])
        return joined([title, finding["cause"], finding["fix"]])


def _is_planned(maps: Maps, is_busy: bool, was_planned: bool) -> bool:
    """Planned work affects the hosts with noout, or else one host at a time. It includes the recovery after it."""
    down = {each.host for each in maps.osds if each.is_in and not each.is_up}
    down |= {each.host for each in maps.monitors if not each.is_up}
    if was_planned and not down:
        return True
    return down <= set(maps.noout_hosts) if maps.noout_hosts else is_busy and len(down) <= 1


def _affected(code: str, maps: Maps) -> list[str]:
    match code:
        case "MON_DOWN":
            return [each.name for each in maps.monitors if not each.is_up]
        case "OSD_DOWN":
            return [f"osd.{each.id}" for each in maps.osds if not (each.is_up or each.is_destroyed)]
        case "OSD_HOST_DOWN":
            return sorted({each.host for each in maps.osds} - {each.host for each in maps.osds if each.is_up})
        case "OSD_NEARFULL" | "OSD_BACKFILLFULL":
            return [f"osd.{each.id}" for each in maps.osds if each.used > each.size * maps.nearfull_ratio]
        case "OSDMAP_FLAGS":
            return list(maps.flags)
    return []
