"""A Ceph cluster's status, pools, OSDs and monitors, in the shapes of Proxmox VE's API. Blocking."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any

from cluster.errors import Unavailable
from cluster.storage.ceph.connection import command
from cluster.storage.definition import Storage

Row = dict[str, Any]
_POOL_TYPES = {1: "replicated", 3: "erasure"}


def report(storage: Storage, name: str) -> Any:
    return _REPORTS[name](storage)


def _status(storage: Storage) -> Row:
    health, monitors = command(storage, "health", detail="detail"), command(storage, "mon dump")
    return {**command(storage, "status"), "health": health, "monmap": monitors}


def _pools(storage: Storage) -> list[Row]:
    usage = {each["id"]: each["stats"] for each in command(storage, "df")["pools"]}
    rules = {each["rule_id"]: each["rule_name"] for each in command(storage, "osd crush rule dump")}
    same = (
        "pool",
        "pool_name",
        "size",
        "min_size",
        "pg_num",
        "pg_autoscale_mode",
        "crush_rule",
        "application_metadata",
    )
    return [
        {
            **{key: each[key] for key in same},
            "type": _POOL_TYPES.get(each["type"], "unknown"),
            "crush_rule_name": rules.get(each["crush_rule"], ""),
            "percent_used": usage.get(each["pool"], {}).get("percent_used", 0),
            "bytes_used": usage.get(each["pool"], {}).get("bytes_used", 0),
        }
        for each in command(storage, "osd dump")["pools"]
    ]


def _osds(storage: Storage) -> Row:
    tree, dump, usage = command(storage, "osd tree"), command(storage, "osd dump"), {}
    if command(storage, "status")["mgrmap"]["available"]:
        with contextlib.suppress(Unavailable):  # a key with the profile rbd may not query the manager
            usage = {each["id"]: each for each in command(storage, "osd df")["nodes"]}
    nodes = {each["id"]: each for each in (*tree["nodes"], *tree.get("stray", ()))}
    is_in = {each["osd"]: each["in"] for each in dump["osds"]}

    def branch(node: Row, host: str) -> Row:
        row = {"id": str(node["id"]), "name": node["name"], "type": node["type"], "leaf": int(node["type"] == "osd")}
        if node["type"] != "osd":
            host = node["name"] if node["type"] == "host" else host
            return row | {"children": [branch(nodes[each], host) for each in node.get("children", ()) if each in nodes]}
        row |= {key: node[key] for key in ("status", "device_class", "crush_weight", "reweight") if key in node}
        if (its := usage.get(node["id"])) and its["kb"]:
            row |= {
                "total_space": its["kb"] << 10,
                "bytes_used": its["kb_used"] << 10,
                "percent_used": its["utilization"],
            }
        return row | {"in": is_in.get(node["id"], 0), "host": host}

    children = {child for each in nodes.values() for child in each.get("children", ())}
    roots = [branch(each, "") for each in nodes.values() if each["id"] not in children]
    return {"flags": dump["flags"], "root": {"leaf": 0, "children": roots}}


def _monitors(storage: Storage) -> list[Row]:
    dump = command(storage, "mon dump")
    return [
        {
            "name": each["name"],
            "addr": each["addr"],
            "rank": each["rank"],
            "quorum": int(each["rank"] in dump["quorum"]),
        }
        for each in dump["mons"]
    ]


def _choices(storage: Storage) -> list[str]:
    """The pools or file systems that a storage of this type could use."""
    if storage.kind == "cephfs":
        return [each["name"] for each in command(storage, "fs ls")]
    pools = command(storage, "osd dump")["pools"]
    return [each["pool_name"] for each in pools if each["type"] == 1 and set(each["application_metadata"]) <= {"rbd"}]


_REPORTS: dict[str, Callable[[Storage], Any]] = {
    "status": _status,
    "pool": _pools,
    "osd": _osds,
    "mon": _monitors,
    "choices": _choices,
}
