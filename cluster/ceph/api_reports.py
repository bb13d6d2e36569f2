"""Ceph's JSON in the shapes of Proxmox VE's API, for both the deployed cluster and external ones."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

Row = dict[str, Any]
VERSIONS = ("ceph_version", "ceph_version_short")
_POOL_TYPES = {1: "replicated", 3: "erasure"}
_POOL_FIELDS = "pool pool_name size min_size pg_num pg_autoscale_mode crush_rule application_metadata"
_POOL_FLAGS = "hashpspool nodeep-scrub nodelete nopgchange noscrub nosizechange write_fadvise_dontneed"
_DEVICES = {"block": "bluestore_bdev", "db": "bluefs_db", "wal": "bluefs_wal"}


def picked(row: Mapping[str, Any], *keys: str, **renamed: str) -> Row:
    return {new: row[old] for new, old in ({key: key for key in keys} | renamed).items() if old in row}


def pools(dump: Row, df: Row, rules: Sequence[Row], autoscale: Sequence[Row] = ()) -> list[Row]:
    usage = {each["id"]: each["stats"] for each in df["pools"]}
    names = {each["rule_id"]: each["rule_name"] for each in rules}
    scaling = {each["pool_name"]: {"autoscale_status": each, **picked(each, "pg_num_final")} for each in autoscale}
    return [
        {
            **picked(each, *_POOL_FIELDS.split()),
            **picked(each.get("options", {}), "pg_num_min", "target_size_ratio", target_size="target_size_bytes"),
            **scaling.get(each["pool_name"], {}),
            "type": _POOL_TYPES.get(each["type"], "unknown"),
            "crush_rule_name": names.get(each["crush_rule"], ""),
            "percent_used": usage.get(each["pool"], {}).get("percent_used", 0),
            "bytes_used": usage.get(each["pool"], {}).get("bytes_used", 0),
        }
        for each in dump["pools"]
    ]


def pool_status(pool: Row) -> Row:
    """`pool` is its entry in the OSD map, together with its options."""
    flags = pool.get("flags_names", "").split(",")
    applications = [each for each in pool["application_metadata"] if each in ("rbd", "cephfs", "rgw")]
    return {
        **picked(pool, "size", "min_size", "pg_num", "pg_num_min", id="pool", name="pool_name"),
        **picked(pool, "crush_rule", "pg_autoscale_mode", "target_size_ratio"),
        **{each: int(each in flags) for each in _POOL_FLAGS.split()},
        **{each: int(pool.get(each, 0)) for each in ("fast_read", "use_gmt_hitset")},
        **({"application": applications[0]} if applications else {}),
        "pgp_num": pool.get("pg_placement_num", pool["pg_num"]),
    }


def osd_tree(tree: Row, dump: Row, df: Sequence[Row], metadata: Sequence[Row] = (), perf: Sequence[Row] = ()) -> Row:
    nodes = {each["id"]: each for each in (*tree["nodes"], *tree.get("stray", ()))}
    details: dict[int, Row] = {each["osd"]: {"in": each["in"]} for each in dump["osds"]}
    for rows, fields in ((df, _usage), (metadata, _software), (perf, _latency)):
        for each in rows:
            details.get(each["id"], {}).update(fields(each))

    def branch(node: Row, host: str) -> Row:
        row = {"id": str(node["id"]), "name": node["name"], "type": node["type"], "leaf": int(node["type"] == "osd")}
        if node["type"] != "osd":
            host = node["name"] if node["type"] == "host" else host
            return row | {"children": [branch(nodes[each], host) for each in node.get("children", ()) if each in nodes]}
        row |= picked(node, "status", "device_class", "crush_weight", "reweight")
        return row | {"in": 0, "host": host} | details.get(node["id"], {})

    children = {child for each in nodes.values() for child in each.get("children", ())}
    roots = [branch(each, "") for each in nodes.values() if each["id"] not in children]
    return {"flags": dump["flags"], "root": {"leaf": 0, "children": roots}}


def osd_details(metadata: Row) -> Row:
    texts = ("hostname", "osd_data", "osd_objectstore", "front_addr", "back_addr", "hb_front_addr", "hb_back_addr")
    version = f"{metadata.get('ceph_version_short', '')} ({metadata.get('ceph_release', '')})"
    return {key: metadata.get(key, "") for key in texts} | {"version": version}


def osd_devices(metadata: Row) -> list[Row]:
    return [
        {
            "device": role,
            "physical_device": metadata.get(f"{prefix}_devices", ""),
            **{key: metadata.get(f"{prefix}_{key}", "") for key in ("dev_node", "devices", "type")},
            **{key: int(metadata.get(f"{prefix}_{key}", 0)) for key in ("size", "support_discard")},
        }
        for role, prefix in _DEVICES.items()
        if role == "block" or metadata.get(f"bluefs_dedicated_{role}") == "1"
    ]


def monitors(dump: Row) -> list[Row]:
    return [
        picked(each, "name", "addr", "rank") | {"quorum": int(each["rank"] in dump["quorum"])} for each in dump["mons"]
    ]


def managers(dump: Row) -> list[Row]:
    active = [picked(dump, name="active_name", addr="active_addr") | {"state": "active"}] if dump["active_name"] else []
    return active + [{"name": each["name"], "state": "standby"} for each in dump["standbys"]]


def metadata_servers(dump: Row) -> list[Row]:
    maps = [each["mdsmap"] for each in dump["filesystems"]]
    assigned = [info | {"fs_name": each["fs_name"]} for each in maps for info in each["info"].values()]
    return [
        picked(each, "name", "addr", "rank", "state", "fs_name")
        | {"standby_replay": int(each["state"] == "up:standby-replay")}
        for each in (*assigned, *dump["standbys"])
    ]


def _usage(osd: Row) -> Row:
    if not osd["kb"]:
        return {}
    sizes = {"total_space": osd["kb"] << 10, "bytes_used": osd["kb_used"] << 10}
    return sizes | picked(osd, "pgs", percent_used="utilization")


def _software(osd: Row) -> Row:
    nodes = {"blfsdev": "bluestore_bdev_dev_node", "dbdev": "bluefs_db_dev_node", "waldev": "bluefs_wal_dev_node"}
    return picked(osd, *VERSIONS, osdtype="osd_objectstore", **nodes)


def _latency(osd: Row) -> Row:
    return picked(osd["perf_stats"], "commit_latency_ms", "apply_latency_ms")
