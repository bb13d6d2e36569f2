"""Explains Ceph's health checks, and adds the problems that Ceph reports late or not at all."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from datetime import date

from cluster.ceph import crush, releases
from cluster.ceph.forecast import Forecast
from cluster.ceph.health_texts import GROUPS, HOST_NOOUT, OSD_UNPLACED, POOL_UNDERPLACED, POOL_UNPLACED, TEXTS
from cluster.ceph.maps import Check, Maps
from cluster.ceph.summary_types import LOCKED_OUT, Finding, Severity, State
from cluster.message import Message, joined

UNREACHABLE = "UNREACHABLE"
_NO_STANDBY = (
    Message("No standby manager"),
    Message("Guests do not need a manager, but usage and the state of the data are unknown without one."),
    Message("Start a manager, or create one on another node."),
)
_ORDER: tuple[Severity, ...] = ("error", "warning", "info")
# Ceph reports these only as warnings, or not at all.
_BLOCKING = {"PG_AVAILABILITY", "OBJECT_UNFOUND", "POOL_FULL", "FS_WITH_FAILED_MDS", POOL_UNPLACED}
_INFORMATIONAL = {HOST_NOOUT, "OBJECT_MISPLACED"}
_NOOUT = re.compile(r"host \S+ has flags noout")


def findings(maps: Maps) -> list[Finding]:
    """The most severe first, and muted ones last."""
    found: dict[tuple[str, bool], Finding] = {}
    explained = (_explained(each, maps) for each in (*maps.checks, *_unreported(maps)))
    for each in sorted(explained, key=lambda each: (each["is_muted"], _ORDER.index(each["severity"]))):
        if (first := found.setdefault((group_of(each), each["is_muted"]), each)) is not each:
            first["details"] += [each["summary"], *each["details"]]
    return list(found.values())


def group_of(finding: Finding) -> str:
    return GROUPS.get(finding["code"], finding["code"])


def state_of(maps: Maps, found: Sequence[Finding]) -> State:
    severities = {each["severity"] for each in found if not each["is_muted"]}
    if maps.health == "HEALTH_ERR" or "error" in severities:
        return "error"
    return "ok" if maps.health == "HEALTH_OK" and maps.has_manager and not severities else "warning"


def unreachable(reason: str) -> Finding:
    fix = Message("Check that a majority of the monitors is running, and that this node can reach them.")
    return _finding(UNREACHABLE, "error", (Message("Ceph status unknown"), reason, fix))


def without_packages(node: str) -> Finding:
    cause = Message("Ceph's packages are not installed on {node}.", node=node)
    fix = Message("Add this node to Ceph from another node's Ceph page, or run 'pveceph install' on it.")
    return {**unreachable(cause), "fix": fix}


def without_address(node: str, network: str) -> Finding:
    cause = Message("{node} has no address in the Ceph network {network}.", node=node, network=network)
    return {**unreachable(cause), "fix": Message("Add an address or a route, or open this page on another node.")}


def without_monitors() -> Finding:
    cause, fix = Message("Ceph is initialized, but is not running yet."), Message("Create the first monitor.")
    return _finding("NO_MONITORS", "info", (Message("No monitors"), cause, fix))


def locked_out(reason: str) -> Finding:
    fix = Message("Manage Ceph from a member of the cluster.")
    return _finding(LOCKED_OUT, "warning", (Message("This node is locked out of Ceph"), reason, fix))


def notices(maps: Maps, today: date, *, is_external: bool = False) -> list[Finding]:
    found, versions = [], releases.running_versions(maps)
    if len(versions) > 1 and all(each.code != "DAEMON_OLD_VERSION" for each in maps.checks):  # Ceph waits a week
        found.append(_finding("MIXED_VERSIONS", "warning", TEXTS["DAEMON_OLD_VERSION"], joined(versions, ", ")))
    if sum(each.is_up for each in maps.managers) == 1 < len(maps.monitors):  # as after a canceled deployment
        found.append(_finding("NO_STANDBY_MANAGER", "info", _NO_STANDBY))
    if versions and (cause := releases.end_of_life(versions[0], today)):
        fix = Message("Upgrade the external cluster.") if is_external else releases.upgrade_advice(versions[0])
        found.append(_finding("END_OF_LIFE", "info", (Message("Ceph release past its end of life"), cause, fix)))
    return found


def _unreported(maps: Maps) -> Iterator[Check]:
    states = {word for each in maps.pg_states for word in each.split("+")} if maps.has_manager else set()
    lacks_copies = bool(states & {"down", "incomplete", "peered"})
    # Ceph is healthy again once a failed OSD is out, so its disk would never be replaced.
    down = tuple(f"osd.{each.id} ({each.host})" for each in maps.osds if not (each.is_up or each.is_destroyed))
    present, is_degraded = Forecast(maps), bool(states & {"degraded", "undersized"})
    placed = {each: crush.placed(each, maps.osds) for each in maps.pools if maps.rules and maps.osds}
    stopped = [each for each in maps.data_pools if placed.get(each) == 0 and not each.has_stand_ins]
    unplaced = tuple(map(present.unplaced, stopped))
    # Ceph calls a group clean while its copies stay on OSDs that the rule no longer selects.
    short = (each for each, count in placed.items() if count < each.size and each not in stopped)
    underplaced = tuple(map(present.unplaced, short))
    stray = tuple(str(each.daemon) for each in maps.osds if maps.rules and each.is_up and not each.location)
    for code, applies, details in (
        (OSD_UNPLACED, bool(stray), stray),
        (POOL_UNPLACED, bool(unplaced), unplaced),
        ("MGR_DOWN", not maps.has_manager, ()),
        ("OSD_DOWN", bool(down), down),
        ("PG_AVAILABILITY", lacks_copies, ()),
        ("PG_DEGRADED", is_degraded, ()),
        (POOL_UNDERPLACED, bool(underplaced) and not is_degraded, underplaced),
    ):
        if applies and all(each.code != code for each in maps.checks):
            yield Check(code=code, severity="HEALTH_WARN", summary="", details=details)


def _explained(check: Check, maps: Maps) -> Finding:
    is_maintenance = check.code == "OSD_FLAGS" and maps.noout_hosts and all(map(_NOOUT.fullmatch, check.details))
    code = HOST_NOOUT if is_maintenance else check.code
    is_error = check.severity == "HEALTH_ERR" or code in _BLOCKING or (code == "OSDMAP_FLAGS" and "pause" in maps.flags)
    texts = TEXTS.get(code) or (
        Message("Health check {code}", code=code),
        f"{check.summary.rstrip('.')}." if check.summary else "",
        Message("Look up {code} under Health checks in Ceph's documentation.", code=code),
    )
    severity: Severity = "error" if is_error else "info" if code in _INFORMATIONAL else "warning"
    found = _finding(code, severity, texts, ", ".join(maps.noout_hosts) if is_maintenance else check.summary)
    found["details"], found["is_muted"] = list(check.details), check.is_muted
    return found


def _finding(code: str, severity: Severity, texts: tuple[str, str, str], summary: str = "") -> Finding:
    title, cause, fix = texts
    return Finding(
        code=code, severity=severity, title=title, cause=cause, fix=fix, summary=summary, details=[], is_muted=False
    )
