"""The memory reserved for this node's Ceph daemons.

An OSD fills its cache over hours, so it counts with its `osd_memory_target`. Other daemons count with their usage.
"""

from __future__ import annotations

import asyncio
import contextlib
import time

import psutil

from cluster.ceph import placement
from cluster.ceph.maps import Daemon
from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.node.ceph.client import CephClient
from cluster.node.host import ceph_daemons
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.signals import Signal
from cluster.node.store.local_store import LocalStore

DEFAULT_TARGET = 4 << 30
MEASURE_S, TARGETS_S = 15.0, 300.0


class CephMemory(NodeService):
    """`measured` reports the bytes that are reserved but not used yet. The host's usage includes all others."""

    def __init__(self, options: Options, store: LocalStore, client: CephClient) -> None:
        self._options, self._store, self._client = options, store, client
        self.measured: Signal[[int]] = Signal()
        self._values: dict[str, float] = {}
        self._targets: dict[Daemon, int] = {}
        self._read_again_s: dict[Daemon, float] = {}
        self._processes: dict[str, psutil.Process] = {}
        self._record: bytes | None = None
        self._due = asyncio.Event()
        store.committed.connect(lambda _changes, _whole: self._follow_store())
        store.phase_changed.connect(self._follow_store)

    def values(self) -> dict[str, float]:
        """For the node's sample. Empty without Ceph daemons."""
        return self._values

    async def watch(self) -> None:
        self._follow_store()
        while True:
            self._due.clear()
            await self.measure()
            await (wait_for_event(self._due, MEASURE_S) if self._values else self._due.wait())

    async def measure(self) -> None:
        daemons = placement.daemons_in(self._record)
        osds = [each for each in daemons if each.kind == "osd"]
        for each in osds:
            await self._read_target(each)
        used = await asyncio.to_thread(self._usage, daemons) if daemons and not self._options.simulates_ceph else {}
        unused = sum(max(self._targets.get(each, DEFAULT_TARGET) - used.get(each, 0), 0) for each in osds)
        self._values = {"cephmem": sum(used.values()) + unused, "cephmemunused": unused} if daemons else {}
        self.measured.emit(unused)

    def _follow_store(self) -> None:
        record = self._store.tree.read(placement.path_of(self._options.name)) if self._store.is_open else None
        if record != self._record:
            self._record = record
            self._due.set()

    async def _read_target(self, osd: Daemon) -> None:
        """The value in effect, wherever it was configured. A stopped OSD keeps its last one."""
        if time.monotonic() >= self._read_again_s.get(osd, 0.0):
            with contextlib.suppress(QuireError, TypeError, ValueError):
                target = await self._client.command("config show", who=str(osd), key="osd_memory_target")
                self._targets[osd], self._read_again_s[osd] = int(target), time.monotonic() + TARGETS_S

    def _usage(self, daemons: list[Daemon]) -> dict[Daemon, int]:
        if not all((process := self._processes.get(str(each))) and process.is_running() for each in daemons):
            self._processes = ceph_daemons.processes()
        used = {}
        for each in daemons:
            with contextlib.suppress(KeyError, psutil.Error):
                memory = self._processes[str(each)].memory_info()
                used[each] = memory.rss - memory.shared  # the kernel counts mapped files as available
        return used
