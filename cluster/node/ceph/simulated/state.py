"""The state of a simulated Ceph cluster."""

from __future__ import annotations

import time
from typing import Any

from msgspec import Struct, field

from cluster.ceph.disks import OsdSpec
from cluster.storage.volumes import Volume

VERSION, RELEASE = "18.2.7", "reef"
RECOVERY_S = 20.0
FILLED = 0.6  # of every volume

Row = dict[str, Any]


class OsdRecord(Struct):
    host: str
    spec: OsdSpec
    weight: float
    is_in: bool = True
    is_destroyed: bool = False
    up_from: int = 0
    assigned_class: str = ""

    @property
    def size(self) -> int:
        return self.spec.disk.size // max(len(self.spec.siblings), 1)

    @property
    def device_class(self) -> str:
        return self.assigned_class or self.spec.crush_class


class Contents(Struct):
    kept: dict[str, Volume] = {}
    snapshots: dict[str, list[str]] = {}
    texts: dict[str, str] = {}


class State(Struct):
    """Daemons are keyed by names such as `osd.1`. `pools` has their rows of the OSD map."""

    fsid: str
    epoch: int = 1
    live_hosts: list[str] = []
    hosts: dict[str, str] = {}
    started: dict[str, int] = {}  # the epoch of each start
    monitors: dict[str, str] = {}
    osds: dict[int, OsdRecord] = {}
    pools: dict[str, Row] = {}
    moved_pools: list[str] = []  # their rule was changed
    rules: list[Row] = field(default_factory=lambda: [{"name": "replicated_rule", "type": "host"}])
    racks: dict[str, str] = {}  # by host
    contents: dict[str, Contents] = {}
    profiles: dict[str, dict[str, str]] = {}
    file_systems: dict[str, tuple[str, str]] = {}  # the metadata pool and the data pool
    fs_settings: dict[str, dict[str, str]] = {}
    keys: dict[str, Row] = {}
    flags: list[str] = []
    noout: list[str] = []  # hosts and OSDs
    settings: list[Row] = []
    recovered_s: float = 0.0

    def is_up(self, daemon: str) -> bool:
        return daemon in self.started and self.hosts.get(daemon) in self.live_hosts

    def running(self, kind: str) -> list[str]:
        """The IDs, oldest first."""
        return [each[4:] for each in self.started if each.startswith(kind) and self.is_up(each)]

    def quorum(self) -> list[str]:
        members = [each for each in self.monitors if self.is_up(f"mon.{each}")]
        return members if 2 * len(members) > len(self.monitors) else []

    def holders(self) -> dict[int, OsdRecord]:
        """The OSDs that data is placed on."""
        return {number: each for number, each in self.osds.items() if each.is_in and each.weight}

    def stored(self, pool: str) -> int:
        return int(FILLED * sum(each.size for each in self.contents.get(pool, Contents()).kept.values()))

    def used(self) -> int:
        return sum(self.stored(name) * each["size"] for name, each in self.pools.items())

    def total(self) -> int:
        return sum(each.size for each in self.holders().values())

    def available(self, pool: str) -> int:
        return max(int((0.95 * self.total() - self.used()) / self.pools[pool]["size"]), 0)

    def rebalance(self) -> None:
        if self.used():
            self.recovered_s = time.time() + RECOVERY_S

    def recovery_left(self) -> float:
        """From 1 down to 0."""
        return max(self.recovered_s - time.time(), 0) / RECOVERY_S
