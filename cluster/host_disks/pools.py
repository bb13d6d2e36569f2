"""Reads the reports on a node's ZFS pools, volume groups, thin pools and mounted disks. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from cluster.control.disk_requests import (
    DirectoryRow,
    ThinPoolRow,
    Vdev,
    VolumeGroup,
    VolumeGroups,
    ZfsPoolRow,
    ZfsPoolStatus,
)
from cluster.storage.definition import MOUNTS

THIN_FIELDS = "lv_name,vg_name,lv_attr,lv_size,data_percent,lv_metadata_size,metadata_percent"
GROUP_FIELDS = "pv_name,pv_size,pv_free,vg_name,vg_size,vg_free,lv_count"
ZFS_FIELDS = "name,health,size,alloc,free,frag,dedup"
_VDEV = re.compile(r"(?m)^\t( *)(\S+)(?: +([A-Z]+)(?: +(\d+) +(\d+) +(\d+))?)?(.*)")

Report = Iterable[Mapping[str, str]]


def thin_pools(report: Report) -> list[ThinPoolRow]:
    return [
        {
            "lv": row["lv_name"],
            "vg": row["vg_name"],
            "lv_size": int(row["lv_size"]),
            "used": int(int(row["lv_size"]) * float(row["data_percent"] or 0) / 100),
            "metadata_size": int(row["lv_metadata_size"]),
            "metadata_used": int(int(row["lv_metadata_size"]) * float(row["metadata_percent"] or 0) / 100),
        }
        for row in report
        if row["lv_attr"].startswith("t")
    ]


def volume_groups(report: Report) -> VolumeGroups:
    groups: dict[str, VolumeGroup] = {}
    for row in report:
        if name := row["vg_name"]:
            size, free, count = (int(row[key]) for key in ("vg_size", "vg_free", "lv_count"))
            group = groups.setdefault(
                name, VolumeGroup(name=name, size=size, free=free, lvcount=count, leaf=0, children=[])
            )
            group["children"].append(
                {"name": row["pv_name"], "size": int(row["pv_size"]), "free": int(row["pv_free"]), "leaf": 1}
            )
    return {"leaf": 0, "children": [groups[name] for name in sorted(groups)]}


def zfs_pools(output: str) -> list[ZfsPoolRow]:
    rows: list[ZfsPoolRow] = []
    for name, health, *figures in (line.split("\t") for line in output.splitlines()):
        size, alloc, free, frag, dedup = (each.strip("-%x") or "0" for each in figures)  # a faulted pool has none
        rows.append(
            {
                "name": name,
                "health": health,
                "size": int(size),
                "alloc": int(alloc),
                "free": int(free),
                "frag": int(frag),
                "dedup": float(dedup),
            }
        )
    return rows


def zfs_status(output: str) -> ZfsPoolStatus:
    """Of `zpool status -Pp`. Debian 12's version has no JSON output."""
    parts = re.split(r"(?m)^ *([a-z]+):", output)
    sections = dict(zip(parts[1::2], parts[2::2], strict=True))
    texts = {key: " ".join(text.split()) for key, text in sections.items()}
    status = ZfsPoolStatus(
        name=texts["pool"],
        state=texts["state"],
        errors=texts.get("errors", ""),
        leaf=0,
        children=_vdevs(sections.get("config", "")),
    )
    for key in ("status", "action", "scan"):
        if key in texts:
            status[key] = texts[key]
    return status


def _vdevs(table: str) -> list[Vdev]:
    """Each level is indented by two spaces. Headings such as `spares` have no state, and spares no counters."""
    path = [Vdev(name="", msg="", leaf=0)]
    for indent, name, state, read, write, checksum, message in _VDEV.findall(table)[1:]:
        vdev = Vdev(name=name, msg=message.strip(), leaf=1)
        if state:
            vdev["state"] = state
        if read:
            vdev.update({"read": int(read), "write": int(write), "cksum": int(checksum)})
        del path[len(indent) // 2 + 1 :]
        path[-1]["leaf"] = 0
        path[-1].setdefault("children", []).append(vdev)
        path.append(vdev)
    return path[0].get("children", [])


def directories(units: Mapping[str, str]) -> list[DirectoryRow]:
    """`units` has the text of each mount unit, by its path."""
    rows = []
    for file, text in sorted(units.items()):
        values = dict(re.findall(r"(?m)^[ \t]*(\w+)[ \t]*=[ \t]*(.*?)\s*$", text))
        path, device, kind, options = (values.get(key, "") for key in ("Where", "What", "Type", "Options"))
        if path.startswith(f"{MOUNTS}/"):
            rows.append(DirectoryRow(unitfile=file, path=path, device=device, type=kind, options=options))
    return rows
