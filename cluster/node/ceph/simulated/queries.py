"""The commands that read the simulated cluster, in the shapes of Ceph's JSON."""

from __future__ import annotations

import errno
from collections.abc import Callable
from functools import partial

from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.simulated import placement
from cluster.node.ceph.simulated.state import RELEASE, VERSION, Row, State
from cluster.node.ceph.simulated.status import OBJECT_BYTES, health, status

_VERSIONS = {"ceph_version": f"ceph version {VERSION} (simulated) {RELEASE} (stable)", "ceph_version_short": VERSION}


def _monitors(state: State, _given: Row) -> Row:
    ranks = {name: rank for rank, name in enumerate(state.monitors)}
    rows = [{"name": name, "rank": rank, "addr": f"{state.monitors[name]}:6789/0"} for name, rank in ranks.items()]
    return {"fsid": state.fsid, "mons": rows, "quorum": [ranks[each] for each in state.quorum()]}


def _managers(state: State, _given: Row) -> Row:
    active, *others = state.running("mgr") or [""]
    return {"active_name": active, "available": bool(active), "standbys": [{"name": each} for each in others]}


def _file_systems(state: State, _given: Row) -> Row:
    servers, rows = state.running("mds"), []
    for index, (name, pools) in enumerate(state.file_systems.items()):
        metadata, data = (state.pools[each]["pool"] for each in pools)
        info = {each: {"name": each, "state": "up:active", "rank": 0} for each in servers[index : index + 1]}
        mds_map = {"fs_name": name, "metadata_pool": metadata, "data_pools": [data], "in": [0], "info": info}
        settings = state.fs_settings.get(name, {})
        mds_map["max_mds"] = int(settings.get("max_mds", 1))
        mds_map["flags"] = 32 if settings.get("allow_standby_replay") == "true" else 0
        rows.append({"id": index + 1, "mdsmap": mds_map})
    standbys = [{"name": each, "state": "up:standby", "rank": -1} for each in servers[len(rows) :]]
    return {"default_fscid": 1, "filesystems": rows, "standbys": standbys}


def _osd_map(state: State, _given: Row) -> Row:
    osds = [
        {
            "osd": number,
            "uuid": each.spec.uuid,
            "up": int(state.is_up(f"osd.{number}")),
            "in": int(each.is_in),
            "up_from": each.up_from,
            "state": ["exists", *["destroyed"] * each.is_destroyed, *["noout"] * (f"osd.{number}" in state.noout)],
        }
        for number, each in sorted(state.osds.items())
    ]
    return {
        "epoch": state.epoch,
        "flags": ",".join([*state.flags, "sortbitwise"]),
        "flags_set": state.flags,
        "require_osd_release": RELEASE,
        "crush_node_flags": {each: ["noout"] for each in state.noout if "." not in each},
        "osds": osds,
        "pools": list(state.pools.values()),
    }


def _tree(state: State, _given: Row) -> Row:
    hosts: dict[str, Row] = {}
    for number, osd in sorted(state.osds.items()):
        bucket = {"id": -2 - len(hosts), "name": osd.host, "type": "host", "children": []}
        hosts.setdefault(osd.host, bucket)["children"].append(number)
    root: Row = {"id": -1, "name": "default", "type": "root", "children": []}
    racks: dict[str, Row] = {}
    for name, host in hosts.items():
        if (rack := state.racks.get(name)) and rack not in racks:
            racks[rack] = {"id": -2 - len(hosts) - len(racks), "name": rack, "type": "rack", "children": []}
            root["children"].append(racks[rack]["id"])
        (racks[rack] if rack else root)["children"].append(host["id"])
    buckets = [root, *racks.values(), *hosts.values()]
    return {"nodes": [*buckets, *(_leaf(state, each) for each in state.osds)], "stray": []}


def _rules(state: State, _given: Row) -> list[Row]:
    def steps(rule: Row) -> list[Row]:
        root = "~".join(filter(None, (rule.get("root", "default"), rule.get("class"))))
        choice = {"op": "chooseleaf_firstn", "num": 0, "type": rule["type"]}
        return [{"op": "take", "item_name": root}, choice, {"op": "emit"}]

    return [{"rule_id": at, "rule_name": each["name"], "steps": steps(each)} for at, each in enumerate(state.rules)]


def _placement_groups(state: State, _given: Row) -> Row:
    rows = [
        {"pgid": f"{pool['pool']}.{number:x}", "state": group.state, "acting": list(group.acting)}
        for pool in state.pools.values()
        for number, group in enumerate(placement.groups(state, pool))
    ]
    return {"pg_ready": True, "pg_stats": rows}


def _leaf(state: State, number: int) -> Row:
    osd, is_up = state.osds[number], state.is_up(f"osd.{number}")
    share = osd.size / state.total() if is_up and number in state.holders() else 0
    return {
        "id": number,
        "name": f"osd.{number}",
        "type": "osd",
        "status": "up" if is_up else "down",
        "device_class": osd.device_class,
        "crush_weight": osd.weight,
        "reweight": int(osd.is_in),
        "kb": is_up * osd.size >> 10,
        "kb_used": int(share * state.used()) >> 10,
        "utilization": 100 * share * state.used() / osd.size,
        "pgs": round(share * sum(each["pg_num"] * each["size"] for each in state.pools.values())),
    }


def _usage(state: State, _given: Row) -> Row:
    rows = []
    for name, pool in state.pools.items():
        stored, available = state.stored(name), state.available(name)
        stats = {
            "stored": stored,
            "objects": stored // OBJECT_BYTES,
            "bytes_used": stored * pool["size"],
            "max_avail": available,
            "percent_used": stored / max(stored + available, 1),
        }
        rows.append({"id": pool["pool"], "name": name, "stats": stats})
    return {"pools": rows}


def _metadata(kind: str, state: State, _given: Row) -> list[Row]:
    names = [each for each in state.hosts if each.startswith(kind)]
    return [{"name": each[4:], "hostname": state.hosts[each], "ceph_release": RELEASE, **_VERSIONS} for each in names]


def _osd_metadata(state: State, given: Row) -> object:
    if "id" not in given:
        return [_osd_metadata(state, {"id": each}) for each in state.osds]
    osd = state.osds[number := int(given["id"])]
    device = osd.spec.disk.path.removeprefix("/dev/")
    return {
        "id": number,
        "hostname": osd.host,
        "osd_objectstore": "bluestore",
        "osd_data": f"/var/lib/ceph/osd/ceph-{number}",
        "bluestore_bdev_devices": device,
        "bluestore_bdev_size": str(osd.size),
        "device_ids": f"{device}=Simulated_{osd.spec.disk.serial}",
        **_VERSIONS,
    }


def _ok_to_stop(state: State, given: Row) -> Row:
    if any(placement.copies(state, each, *map(int, given["ids"])) < each["min_size"] for each in state.pools.values()):
        raise CephRefusal("unsafe to stop osd(s) at this time (PGs are or would become offline)", errno.EBUSY)
    return {"ok_to_stop": True}


def _safe_to_destroy(state: State, given: Row) -> Row:
    groups = [group for each in state.pools.values() for group in placement.groups(state, each)]
    is_clean = not state.recovery_left() and all("clean" in each.state for each in groups)
    unused = [each for each in map(int, given["ids"]) if all(each not in group.acting for group in groups)]
    return {"safe_to_destroy": unused if is_clean else []}


COMMANDS: dict[str, Callable[[State, Row], object]] = {
    "auth get": lambda state, given: [state.keys[given["entity"]]],
    "auth ls": lambda state, _: {"auth_dump": list(state.keys.values())},
    "config dump": lambda state, _: state.settings,
    "config show": lambda _state, given: {"osd_memory_target": 256 << 20}[given["key"]],
    "df": _usage,
    "fs dump": _file_systems,
    "fs ls": lambda state, _: [
        {"name": name, "metadata_pool": metadata, "data_pools": [data]}
        for name, (metadata, data) in state.file_systems.items()
    ],
    "health": lambda state, _: health(state),
    "log last": lambda _state, _: [],
    "mds metadata": partial(_metadata, "mds"),
    "mgr dump": _managers,
    "mgr metadata": partial(_metadata, "mgr"),
    "mon dump": _monitors,
    "mon metadata": partial(_metadata, "mon"),
    "osd crush rule dump": _rules,
    "osd df": lambda state, _: {"nodes": [_leaf(state, each) for each in state.osds]},
    "osd dump": _osd_map,
    "osd erasure-code-profile get": lambda state, given: state.profiles[given["name"]],
    "osd metadata": _osd_metadata,
    "osd ok-to-stop": _ok_to_stop,
    "osd safe-to-destroy": _safe_to_destroy,
    "osd tree": _tree,
    "pg dump": _placement_groups,
    "status": lambda state, _: status(state),
}
