"""Plans a rolling restart, one daemon at a time. In the order of all types, it finishes an upgrade."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from cluster.ceph import placement, releases, safety
from cluster.ceph.maps import RESTART_ORDER, Daemon, Maps
from cluster.ceph.operations.preflight import Preflight, version_obstacle
from cluster.ceph.operations.record import Plan, Step
from cluster.message import Message

# Any other warning is unrelated to a restart, and must not stall it.
UNSTABLE = frozenset(
    {
        "FS_DEGRADED",
        "MON_CLOCK_SKEW",
        "MON_DOWN",
        "OBJECT_UNFOUND",
        "OSD_DOWN",
        "OSD_HOST_DOWN",
        "PG_AVAILABILITY",
        "PG_DEGRADED",
        "SLOW_OPS",
    }
)
CURED_BY_RESTART = frozenset({"DAEMON_OLD_VERSION", "MGR_MODULE_ERROR", "OSD_UNREACHABLE"})


def restart(
    check: Preflight,
    service_type: str,
    *,
    node: str,
    stale: Collection[str],
    force: bool,
    noout: Collection[int],
    timeout_s: int,
    fs_settings: Mapping[str, dict[str, str]],
) -> Plan:
    """On all nodes if `node` is empty. The OSDs in `noout` get that flag during their restart.

    A daemon that runs the installed version is skipped, unless its node is `stale`. The `fs_settings` are suspended
    while the metadata servers restart."""
    survey, maps = check.survey, check.survey.maps
    hosts = {daemon: name for name in ([node] if node else survey.members()) for daemon in survey.daemons_on(name)}
    daemons = [each for each in placement.in_order(hosts) if service_type in ("all", each.kind)]
    steps: list[Step] = []
    gains_standby = any("max_mds" in each for each in fs_settings.values())
    for daemon in sorted(
        daemons, key=lambda each: (RESTART_ORDER.index(each.kind), _is_active(maps, each), hosts[each])
    ):
        if not safety.is_up(maps, daemon):
            check.warnings.append(Message("{daemon} is down, and is not restarted.", daemon=daemon))
        elif (host := check.node(hosts[daemon])) and (host.name in stale or _version(maps, daemon) != host.version):
            sets_flag = daemon.kind == "osd" and int(daemon.id) in noout
            steps.append(Step(len(steps), host.name, "restart", daemon=daemon, noout=sets_flag))
            is_safe_later = (daemon.kind == "osd" and not maps.is_clean) or (daemon.kind == "mds" and gains_standby)
            if not is_safe_later:
                check.refuse(safety.stop_obstacle(maps, [daemon]))
            if daemon.kind == "osd":
                check.check_flags("noup", "nodown")
            if service_type != "all":
                check.refuse(_order_obstacle(maps, daemon, host.version))
    if steps:
        check.refuse(health_obstacle(maps, force=force))
        steps = _with_single_servers(check, steps, fs_settings)
    if service_type == "all" and (members := [found for name in survey.members() if (found := check.node(name))]):
        check.refuse(version_obstacle(members))
        if (release := releases.name_of(members[0].version)) not in ("", maps.require_osd_release):
            steps.append(Step(len(steps), members[0].name, "require-release", release))
    subject, title = f"{node or 'cluster'}-{service_type}", Message("Restart Ceph daemons")
    return Plan(kind="restart", title=title, subject=subject, steps=tuple(steps), timeout_s=timeout_s)


def health_obstacle(maps: Maps, *, force: bool) -> str:
    checks = [each for each in maps.checks if not each.is_muted and each.code not in CURED_BY_RESTART]
    if errors := safety.names(each.code for each in checks if each.severity == "HEALTH_ERR"):
        return Message("Ceph reports errors: {checks}. Resolve them before a restart.", checks=errors)
    if not force and (warnings := safety.names(each.code for each in checks if each.code in UNSTABLE)):
        return Message("Ceph reports warnings: {checks}. Resolve them, or force the restart.", checks=warnings)
    return ""


def _with_single_servers(check: Preflight, steps: list[Step], fs_settings: Mapping[str, dict[str, str]]) -> list[Step]:
    """For every restart, because Debian's patches do not change the version that a daemon reports."""
    servers = [each for each in steps if each.daemon and each.daemon.kind == "mds"]
    if not (servers and fs_settings):
        return steps
    hosts = {each.host for each in check.survey.maps.metadata_servers if each.is_up}
    if len({each.version for each in check.survey.nodes.values() if each.name in hosts} - {""}) > 1:
        check.refuse(Message("Install the same Ceph version on all nodes with a metadata server first."))
    before = [Step(0, servers[0].node, "reduce-fs", name, settings=each) for name, each in fs_settings.items()]
    ordered = [*steps[: -len(servers)], *before, *servers, *(replace(each, action="restore-fs") for each in before)]
    return [replace(each, stage=stage) for stage, each in enumerate(ordered)]


def _order_obstacle(maps: Maps, daemon: Daemon, installed: str) -> str:
    major = releases.major_of(installed)
    if releases.major_of(_version(maps, daemon)) == major:
        return ""
    for kind in RESTART_ORDER[: RESTART_ORDER.index(daemon.kind)]:
        earlier = maps.osds if kind == "osd" else safety.services(maps, kind)
        if any(each.is_up and 0 < releases.major_of(each.version) < major for each in earlier):
            return Message(
                "An upgrade restarts monitors, managers, OSDs and metadata servers in that order. "
                "Restart the type {kind} first, or all types.",
                kind=kind,
            )
    return ""


def _version(maps: Maps, daemon: Daemon) -> str:
    found = maps.osd(int(daemon.id)) if daemon.kind == "osd" else safety.service(maps, daemon)
    return found.version if found else ""


def _is_active(maps: Maps, daemon: Daemon) -> bool:
    """The standbys go first, so that there is only one failover."""
    found = None if daemon.kind == "osd" else safety.service(maps, daemon)
    return found is not None and found.state.endswith("active")
