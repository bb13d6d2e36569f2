"""Converts the JSON of Ceph's commands to `Maps`. An answer is absent if the key may not read it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from cluster.ceph.maps import Activity, Check, FileSystem, Maps, Osd, Pool, Service
from cluster.ceph.releases import short_version

Answers = Mapping[str, Any]  # by the command's prefix
Row = Mapping[str, Any]

DETAILS_MAX = 20
_ERASURE = 3
_ALWAYS_SET = {"sortbitwise", "recovery_deletes", "purged_snapdirs", "pglog_hardlimit"}
_ACTIVITY = {
    "read_bytes": "read_bytes_sec",
    "write_bytes": "write_bytes_sec",
    "read_ops": "read_op_per_sec",
    "write_ops": "write_op_per_sec",
    "recovery_bytes": "recovering_bytes_per_sec",
    "recovery_objects": "recovering_objects_per_sec",
    "degraded": "degraded_objects",
    "misplaced": "misplaced_objects",
    "unfound": "unfound_objects",
}


def parse(answers: Answers, *, manager_responds: bool = True) -> Maps:
    status, osd_map = answers["status"], answers.get("osd dump", {})
    health, pgs = answers.get("health") or status["health"], status.get("pgmap", {})
    osds = tuple(_osds(answers))
    pools = tuple(_pools(answers, osds))
    # `osd set pause` sets two flags.
    flags = {"pause" if each.startswith("pause") else each for each in osd_map.get("flags", "").split(",") if each}
    return Maps(
        fsid=status["fsid"],
        health=health["status"],
        checks=tuple(_check(code, each) for code, each in health.get("checks", {}).items()),
        monitors=tuple(_monitors(answers)),
        managers=tuple(_managers(answers, manager_responds)),
        metadata_servers=tuple(_metadata_servers(answers)),
        osds=osds,
        pools=pools,
        file_systems=tuple(_file_systems(answers, {each.id: each.name for each in pools})),
        creating_pools=tuple(
            each["pool"] for each in osd_map.get("pools", ()) if "creating" in each.get("flags_names", "")
        ),
        flags=tuple(sorted(flags - _ALWAYS_SET)),
        noout_hosts=tuple(sorted(name for name, its in osd_map.get("crush_node_flags", {}).items() if "noout" in its)),
        pg_states={each["state_name"]: each["count"] for each in pgs.get("pgs_by_state", ())},
        activity=Activity(
            copies=pgs.get("degraded_total") or pgs.get("misplaced_total") or sum(p.objects * p.size for p in pools),
            **{field: max(int(pgs.get(key, 0)), 0) for field, key in _ACTIVITY.items()},
        ),
        nearfull_ratio=round(osd_map.get("nearfull_ratio") or 0.85, 4),
        backfillfull_ratio=round(osd_map.get("backfillfull_ratio") or 0.9, 4),
        require_osd_release=osd_map.get("require_osd_release", ""),
        has_osd_usage="osd df" in answers,
    )


def _check(code: str, row: Row) -> Check:
    return Check(
        code=code,
        severity=row.get("severity", "HEALTH_WARN"),
        summary=row.get("summary", {}).get("message", ""),
        details=tuple(each.get("message", "") for each in row.get("detail", ())[:DETAILS_MAX]),
        is_muted=bool(row.get("muted")),
    )


def _service(answers: Answers, kind: str, name: str, state: str, address: str = "", *, is_up: bool = True) -> Service:
    metadata: Row = next((each for each in answers.get(f"{kind} metadata", ()) if each.get("name") == name), {})
    host, ip = _host(metadata) or name, _ip(address)
    return Service(name=name, host=host, is_up=is_up, state=state, address=ip, version=_version(metadata))


def _monitors(answers: Answers) -> Iterator[Service]:
    dump = answers.get("mon dump", {})
    # Ranks change with the map, so the quorum must come from the same answer.
    ranks, names = dump.get("quorum"), answers["status"].get("quorum_names", ())
    for each in dump.get("mons", ()):
        is_up = each["name"] in names if ranks is None else each["rank"] in ranks
        # `addr` is empty for a monitor that speaks only msgr2.
        address = next(iter(each.get("public_addrs", {}).get("addrvec", ())), each).get("addr", "")
        yield _service(answers, "mon", each["name"], "", address, is_up=is_up)


def _managers(answers: Answers, responds: bool) -> Iterator[Service]:
    """The active one has no name if the key may not read the manager map."""
    brief = answers["status"].get("mgrmap", {})
    dump = answers.get("mgr dump", brief)
    if dump.get("active_name") or dump.get("available"):
        is_available = dump.get("available") and brief.get("available")
        state = "unresponsive" if not responds else "active" if is_available else "starting"
        yield _service(answers, "mgr", dump.get("active_name", ""), state, dump.get("active_addr", ""), is_up=responds)
    for each in dump.get("standbys", ()):
        yield _service(answers, "mgr", each["name"], "standby")


def _metadata_servers(answers: Answers) -> Iterator[Service]:
    dump = answers.get("fs dump", {})
    assigned = (each for fs in dump.get("filesystems", ()) for each in fs["mdsmap"].get("info", {}).values())
    for each in (*assigned, *dump.get("standbys", ())):
        state, is_up = each.get("state", "up:standby"), "laggy_since" not in each
        yield _service(answers, "mds", each["name"], state, each.get("addr", ""), is_up=is_up)


def _file_systems(answers: Answers, pools: Mapping[int, str]) -> Iterator[FileSystem]:
    for mds_map in (each["mdsmap"] for each in answers.get("fs dump", {}).get("filesystems", ())):
        servers = mds_map.get("info", {}).values()
        active = sum(each.get("state") == "up:active" and "laggy_since" not in each for each in servers)
        yield FileSystem(
            name=mds_map["fs_name"],
            metadata_pool=pools.get(mds_map.get("metadata_pool"), ""),
            data_pools=tuple(pools[each] for each in mds_map.get("data_pools", ()) if each in pools),
            is_active=active >= max(len(mds_map.get("in", ())), 1),
        )


def _osds(answers: Answers) -> Iterator[Osd]:
    tree, usage = _by_id(answers.get("osd tree", {})), _by_id(answers.get("osd df", {}))
    hosts = {osd: each["name"] for each in tree.values() if each.get("type") == "host" for osd in _below(each, tree)}
    described = {each.get("id"): each for each in answers.get("osd metadata", ())}
    for row in answers.get("osd dump", {}).get("osds", ()):
        number = row["osd"]
        leaf, used, metadata = tree.get(number, {}), usage.get(number, {}), described.get(number, {})
        weight, (device, serial) = leaf.get("crush_weight", 0.0), _disk(metadata)
        yield Osd(
            id=number,
            host=hosts.get(number) or _host(metadata),
            uuid=row.get("uuid", ""),
            is_up=bool(row["up"]),
            is_in=bool(row["in"]),
            is_destroyed="destroyed" in row.get("state", ()),
            device_class=leaf.get("device_class", ""),
            crush_weight=float(weight),
            size=used.get("kb", 0) * 1024 or int(weight * 2**40),
            used=used.get("kb_used", 0) * 1024,
            pgs=used.get("pgs", 0),
            device=device,
            serial=serial,
            version=_version(metadata),
        )


def _by_id(tree: Row) -> dict[int, Row]:
    return {each["id"]: each for each in (*tree.get("stray", ()), *tree.get("nodes", ()))}


def _below(bucket: Row, tree: Mapping[int, Row]) -> Iterator[int]:
    for child in bucket.get("children", ()):
        yield from (child,) if child >= 0 else _below(tree.get(child, {}), tree)


def _disk(metadata: Row) -> tuple[str, str]:
    """The path and serial number of the data disk. `device_ids` reads `sdb=VENDOR_MODEL_SERIAL,…`."""
    name = (metadata.get("bluestore_bdev_devices") or metadata.get("devices", "")).partition(",")[0]
    ids = dict(each.partition("=")[::2] for each in metadata.get("device_ids", "").split(","))
    return (f"/dev/{name}", ids.get(name, "").rpartition("_")[2]) if name else ("", "")


def rule_placement(steps: Sequence[Row]) -> tuple[str, str]:
    """The failure domain and the device class of a CRUSH rule."""
    classes = {each.get("item_name", "").partition("~")[2] for each in steps if each["op"] == "take"}
    domains = [each["type"] for each in steps if each["op"].startswith("choose")]
    return domains[-1] if domains else "host", classes.pop() if len(classes) == 1 else ""


def rule_buckets(steps: Sequence[Row], osd_tree: Row, osds: Sequence[Osd]) -> int | None:
    """`Pool.buckets` for a CRUSH rule. A bucket counts if it is below the rule's root and has a suitable OSD."""
    domain, device_class = rule_placement(steps)
    if domain in ("host", "osd") or not (tree := _by_id(osd_tree)):
        return None
    usable = {each.id for each in osds if each.is_in and device_class in ("", each.device_class)}
    roots = {each.get("item_name", "").partition("~")[0] for each in steps if each["op"] == "take"}
    usable &= {osd for each in tree.values() if each.get("name") in roots for osd in _below(each, tree)}
    return sum(not usable.isdisjoint(_below(each, tree)) for each in tree.values() if each.get("type") == domain)


def _pools(answers: Answers, osds: Sequence[Osd]) -> Iterator[Pool]:
    usage = {each["id"]: each.get("stats", {}) for each in answers.get("df", {}).get("pools", ())}
    rules = {each["rule_id"]: each.get("steps", ()) for each in answers.get("osd crush rule dump", ())}
    for row in answers.get("osd dump", {}).get("pools", ()):
        stats, steps = usage.get(row["pool"], {}), rules.get(row.get("crush_rule"), ())
        failure_domain, device_class = rule_placement(steps)
        stored, available = stats.get("stored", 0), stats.get("max_avail", 0)
        if quota := row.get("quota_max_bytes"):
            available = min(available, max(quota - stored, 0))
        yield Pool(
            id=row["pool"],
            name=row["pool_name"],
            size=row["size"],
            min_size=row["min_size"],
            pg_num=row.get("pg_num", 0),
            is_erasure=row.get("type") == _ERASURE,
            failure_domain=failure_domain,
            buckets=rule_buckets(steps, answers.get("osd tree", {}), osds),
            device_class=device_class,
            applications=tuple(row.get("application_metadata", ())),
            stored=stored,
            used=stats.get("bytes_used", 0),
            available=available,
            objects=stats.get("objects", 0),
        )


def _host(metadata: Row) -> str:
    return str(metadata.get("hostname", "")).partition(".")[0]


def _version(metadata: Row) -> str:
    return short_version(metadata.get("ceph_version_short") or metadata.get("ceph_version", ""))


def _ip(address: str) -> str:
    """Of `10.0.0.1:6789/0` or `[fd00::1]:3300`."""
    return address.rpartition(":")[0].strip("[]")
