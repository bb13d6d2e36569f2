"""This node's samples as the measurements, tags and fields that Proxmox VE sends and Grafana dashboards query."""

from __future__ import annotations

import contextlib
import math
import os
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import psutil

from cluster.guests.keys import Kind
from cluster.metric_servers.lines import Fields, Point
from cluster.model import NodeState, Sample
from cluster.node.guests.status import listing
from cluster.node.guests.status.rows import GuestRows
from cluster.node.host.memory import read_memory
from cluster.node.metrics.samplers import SYSFS_NET
from cluster.storage.definition import Storage

KSM_PAGES = Path("/sys/kernel/mm/ksm/pages_sharing")
_CPU = {"cpu": "cpu", "wait": "wait", "cpus": "maxcpu", "avg1": "loadavg1", "avg5": "loadavg5", "avg15": "loadavg15"}
_MEMORY = ("memtotal", "memused", "memfree", "memavailable", "swaptotal", "swapused", "swapfree")
_NOT_SENT = {Kind.MACHINE: ("node", "type"), Kind.CONTAINER: ("node", "qmpstatus", "memhost")}


def of_node(name: str, sample: Sample) -> list[Point]:
    """Also reads the counters that samples lack, so run it in a thread. An unreadable source is left out."""
    values, path, tags = sample.values, f"nodes.{name}", {"object": "nodes", "host": name}
    points = [Point(path, tags, {"uptime": int(values["uptime"])})] if "uptime" in values else []
    for measurement, read in (("cpustat", _cpu), ("memory", _memory), ("blockstat", _root_disk)):
        with contextlib.suppress(OSError, KeyError, ValueError):
            points.append(Point(path, tags, read(sample), measurement))
    with contextlib.suppress(OSError, ValueError):
        for nic, counters in psutil.net_io_counters(pernic=True, nowrap=False).items():
            kind = "physical" if (SYSFS_NET / nic / "device").exists() else "virtual"
            fields: Fields = {"receive": counters.bytes_recv, "transmit": counters.bytes_sent, "type": kind}
            points.append(Point(path, tags, fields, "nics", nic))
    return points


def of_guests(node: NodeState, guests: GuestRows, balloons: Mapping[int, int], now_s: float) -> Iterator[Point]:
    running = {each.guest_id: each for each in node.machines}
    for row in guests.select({node.name: node}, now_s, node=node.name):
        guest_id, kind = row["vmid"], Kind(row["type"])
        path = f"{kind.value}.{guest_id}"
        tags = {"object": kind.value, "vmid": str(guest_id), "nodename": node.name, "host": row["name"]}
        omitted = (*_NOT_SENT[kind], "adopted", "" if row["template"] else "template")
        fields = {
            key: value for key, value in row.items() if key not in omitted and isinstance(value, int | float | str)
        }
        if kind is Kind.MACHINE and guest_id in running:
            balloon = listing.balloon_info(running[guest_id], balloons.get(guest_id, 0), row["maxmem"])
            yield Point(path, tags, balloon, "ballooninfo")
            fields |= _renamed(balloon, {"balloon": "actual", "freemem": "free_mem"})
        yield Point(path, tags, fields)


def of_storages(node: NodeState, defined: Iterable[Storage]) -> Iterator[Point]:
    for storage in defined:
        if (state := node.storage(storage.name)) and state.active:
            tags = {"object": "storages", "nodename": node.name, "host": storage.name, "type": storage.kind}
            fields: Fields = {
                "total": state.total,
                "used": state.used,
                "avail": state.available,
                "active": 1,
                "enabled": 1,
                "shared": int(storage.shared),
                "type": storage.kind,
                "content": ",".join(sorted(storage.content)),
            }
            yield Point(f"storages.{node.name}.{storage.name}", tags, fields)


def _cpu(sample: Sample) -> Fields:
    """The counters are in clock ticks. The kernel counts guests' time in `user` and `nice` too."""
    rate = os.sysconf("SC_CLK_TCK")
    ticks = {key: round(seconds * rate) for key, seconds in psutil.cpu_times()._asdict().items()}
    ticks["user"] -= ticks["guest"]
    ticks["nice"] -= ticks["guest_nice"]
    total = sum(ticks.values())
    sums = {"total": total, "used": total - ticks["idle"] - ticks["iowait"], "ctime": sample.time_s}
    return {**ticks, **sums, **_renamed(sample.values, _CPU)}


def _memory(sample: Sample) -> Fields:
    fields = {key: sample.values[key] for key in _MEMORY if key in sample.values}
    fields |= dict.fromkeys(("memshared", "arcsize", "arcmin", "arcmax"), 0)
    with contextlib.suppress(OSError):
        fields["memshared"] = int(KSM_PAGES.read_bytes()) * os.sysconf("SC_PAGE_SIZE")
    if arc := read_memory().arc:
        fields |= {"arcsize": arc.size, "arcmin": arc.minimum, "arcmax": arc.maximum}
        reclaimable = max(arc.size - arc.minimum, 0)  # available in Quire's samples, but used in Proxmox VE's
        fields["memavailable"] = max(fields["memavailable"] - reclaimable, 0)
        fields["memused"] = fields["memtotal"] - fields["memavailable"]
    return fields


def _root_disk(sample: Sample) -> Fields:
    """Blocks are bytes. The `user_` fields exclude root's reserve, and the `su_` fields include it."""
    total, used, available = (sample.values[key] for key in ("roottotal", "rootused", "rootavail"))
    disk = os.statvfs("/")
    inodes = disk.f_files - disk.f_ffree
    return {
        "blocks": total, "used": used, "bfree": total - used, "bavail": available, "per": _percent(used, available),
        "su_blocks": total, "su_bavail": total - used,
        "user_blocks": used + available, "user_used": used, "user_bavail": available,
        "files": disk.f_files, "fused": inodes, "ffree": disk.f_ffree, "favail": disk.f_favail,
        "fper": _percent(inodes, disk.f_favail), "su_files": disk.f_files, "su_favail": disk.f_ffree,
        "user_files": inodes + disk.f_favail, "user_fused": inodes, "user_favail": disk.f_favail,
    }  # fmt: skip


def _percent(used: float, available: float) -> int:
    return math.floor(100 * used / (used + available or 1) + 0.5)


def _renamed(values: Mapping[str, float], names: Mapping[str, str]) -> dict[str, float]:
    return {sent: values[own] for sent, own in names.items() if own in values}
