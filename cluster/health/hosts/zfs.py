"""The host check of the size limit of ZFS's cache."""

from __future__ import annotations

from cluster.health.hosts.facts import ArcLimit
from cluster.health.hosts.findings import HostFinding, passed, warning
from cluster.message import Message

MIB, GIB = 1 << 20, 1 << 30
PARAMETER = "/sys/module/zfs/parameters/zfs_arc_max"


def check_arc(name: str, arc: ArcLimit) -> HostFinding:
    sentence = Message(
        "The ZFS cache of {name} may use {limit} of {total} MiB of memory.",
        name=name,
        limit=arc.maximum // MIB,
        total=arc.host_memory // MIB,
    )
    # A tenth, up to 16 GiB, is the default of Proxmox VE. ZFS ignores a limit below 64 MiB or up to its minimum.
    suggested = max(min(arc.host_memory // 10, 16 * GIB), 64 * MIB, arc.minimum + MIB) // MIB * MIB
    if arc.configured == arc.maximum or arc.maximum <= suggested:
        return passed("zfs-arc", name, sentence)
    return warning(
        "zfs-arc",
        name,
        sentence,
        why=Message("ZFS releases its cache on demand, but may do so too slowly when several VMs start at once."),
        advice=Message("Set zfs_arc_max, for example to {limit} MiB.", limit=suggested // MIB),
        command=f"echo {suggested} > {PARAMETER} && "
        f"echo 'options zfs zfs_arc_max={suggested}' >> /etc/modprobe.d/zfs.conf",
    )
