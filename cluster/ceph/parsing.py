"""Converts the JSON of Ceph's commands to `Maps`. An answer is absent if the key may not read it."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from cluster.ceph import crush
from cluster.ceph.maps import Activity, Check, FileSystem, Maps, Osd, Pool, Rule, Service, Take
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
    rules = tuple(map(_rule, answers.get("osd crush rule dump", ()))) if "osd tree" in answers else ()
    pools = tuple(_pools(answers, rules))
    creating = tuple(each["pool"] for each in osd_map.get("pools", ()) if "creating" in each.get("flags_names", ""))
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
        rules=rules,
        creating_pools=creating,
        flags=tuple(sorted(flags - _ALWAYS_SET)),
        noout_hosts=tuple(sorted(name for name, its in osd_map.get("crush_node_flags", {}).items() if "noout" in its)),
        pg_states=_pg_states(pgs, [each for each in pools if rules and each.id not in creating], osds),
        activity=Activity(
            copies=pgs.get("degraded_total") or pgs.get("misplaced_total") or sum(p.objects * p.size for p in pools),
            **{field: max(int(pgs.get(key, 0)), 0) for field, key in _ACTIVITY.items()},
        ),
        nearfull_ratio=round(osd_map.get("nearfull_ratio") or 0.85, 4),
        backfillfull_ratio=round(osd_map.get("backfillfull_ratio") or 0.9, 4),
        require_osd_release=osd_map.get("require_osd_release", ""),
        has_osd_usage="osd df" in answers,
    )


def _pg_states(pg_map: Row, pools: Sequence[Pool], osds: Sequence[Osd]) -> dict[str, int]:
    """No OSD reports on a placement group that its rule cannot place, so Ceph keeps its last state."""
    states = Counter({each["state_name"]: each["count"] for each in pg_map.get("pgs_by_state", ())})
    unplaced = sum(each.pg_num for each in pools if not crush.placed(each, osds) and not each.has_stand_ins)
    if stale := min(unplaced, states["active+clean"]):
        states.update({"active+clean": -stale, "stale+active+clean": stale})
    return dict(+states)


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
    locations: dict[int, list[tuple[str, str]]] = defaultdict(list)
    for bucket in (each for each in tree.values() if each["id"] < 0):
        for osd in _below(bucket, tree):
            locations[osd].append((bucket["type"], bucket["name"]))
    described = {each.get("id"): each for each in answers.get("osd metadata", ())}
    for row in answers.get("osd dump", {}).get("osds", ()):
        number = row["osd"]
        leaf, used, metadata = tree.get(number, {}), usage.get(number, {}), described.get(number, {})
        weight, (device, serial) = leaf.get("crush_weight", 0.0), _disk(metadata)
        yield Osd(
            id=number,
            host=dict(locations[number]).get("host") or _host(metadata),
            uuid=row.get("uuid", ""),
            is_up=bool(row["up"]),
            is_in=bool(row["in"]),
            is_destroyed="destroyed" in row.get("state", ()),
            device_class=leaf.get("device_class", ""),
            crush_weight=float(weight),
            reweight=float(row.get("weight") or 1),
            size=used.get("kb", 0) * 1024 or int(weight * 2**40),
            used=used.get("kb_used", 0) * 1024,
            pgs=used.get("pgs", 0),
            device=device,
            serial=serial,
            version=_version(metadata),
            hostname=_host(metadata),
            location=tuple(locations[number]),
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


def _rule(row: Row) -> Rule:
    """A step that takes a device class names its root like `default~ssd`."""
    takes = []
    root = device_class = ""
    levels: list[tuple[str, int]] = []
    for step in row.get("steps", ()):
        if step["op"] == "take":
            (root, _, device_class), levels = step.get("item_name", "").partition("~"), []
        elif step["op"].startswith("choose"):
            levels.append((step["type"], step.get("num", 0)))
        elif step["op"] == "emit" and levels:
            takes.append(Take(root, device_class, tuple(levels)))
    return Rule(row["rule_id"], row.get("rule_name", ""), tuple(takes) or (Take(),), row.get("type") == _ERASURE)


def _groups(answers: Answers) -> dict[int, set[frozenset[int]]]:
    """By pool ID. A manager that has just started does not know the OSDs of every group."""
    found = defaultdict(set)
    for each in answers.get("pg dump", {}).get("pg_stats", ()):
        if "unknown" not in each["state"]:
            found[int(each["pgid"].partition(".")[0])].add(frozenset(each["acting"]))
    return found


def _pools(answers: Answers, rules: Sequence[Rule]) -> Iterator[Pool]:
    usage = {each["id"]: each.get("stats", {}) for each in answers.get("df", {}).get("pools", ())}
    groups, osd_map = _groups(answers), answers.get("osd dump", {})
    stand_ins = Counter(int(each["pgid"].partition(".")[0]) for each in osd_map.get("pg_temp", ()))
    for row in osd_map.get("pools", ()):
        stats = usage.get(row["pool"], {})
        profile = osd_map.get("erasure_code_profiles", {}).get(row.get("erasure_code_profile"), {})
        yield Pool(
            id=row["pool"],
            name=row["pool_name"],
            size=row["size"],
            min_size=row["min_size"],
            pg_num=row.get("pg_num", 0),
            is_erasure=row.get("type") == _ERASURE,
            rule=next((each for each in rules if each.id == row.get("crush_rule")), Rule()),
            data_chunks=int(profile.get("k", 0)),
            placed=answers.get("crushtool", {}).get(str(row["pool"])),
            has_stand_ins=stand_ins[row["pool"]] >= row.get("pg_num", 1),
            groups=frozenset(groups.get(row["pool"], ())),
            applications=tuple(row.get("application_metadata", ())),
            stored=stats.get("stored", 0),
            used=stats.get("bytes_used", 0),
            available=stats.get("max_avail", 0),
            quota=row.get("quota_max_bytes", 0),
            objects=stats.get("objects", 0),
            is_full="full" in row.get("flags_names", "").split(","),
        )


def _host(metadata: Row) -> str:
    return str(metadata.get("hostname", "")).partition(".")[0]


def _version(metadata: Row) -> str:
    return short_version(metadata.get("ceph_version_short") or metadata.get("ceph_version", ""))


def _ip(address: str) -> str:
    """Of `10.0.0.1:6789/0` or `[fd00::1]:3300`."""
    return address.rpartition(":")[0].strip("[]")
