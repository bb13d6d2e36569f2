"""The guests of a simulated peer: it reports those of its guests as running that have `onboot` set."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence

from cluster.core.operations import AnyOperation
from cluster.core.tree import Tree
from cluster.errors import Unavailable
from cluster.hypervisor.base import Run
from cluster.hypervisor.simulated_load import Workload
from cluster.model import MachineState
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.listing import cores_and_memory
from cluster.node.status.schedule import BEAT_S

UPTIME_S = (3600.0, 90 * 86400.0)


class PeerGuests:
    """`tree` returns the peer's replica of the store."""

    def __init__(self, node: str, tree: Callable[[], Tree], started_s: float) -> None:
        self._tree, self._started_s = tree, started_s
        self._files = GuestFiles(node, self)
        self._running: dict[tuple[int, int, int], tuple[Workload, float]] = {}  # by ID, cores and memory

    @property
    def tree(self) -> Tree:
        return self._tree()

    async def propose(self, operations: Sequence[AnyOperation], user: str) -> None:
        raise Unavailable("A simulated node cannot change its guests.")

    def states(self, now_s: float) -> tuple[MachineState, ...]:
        configs = {guest_id: self._files.settings(guest_id) for guest_id in self._files.own_ids()}
        keys = [(each, *cores_and_memory(config)) for each, config in configs.items() if config.get("onboot") == "1"]
        self._running = {key: self._running.get(key) or self._start(*key) for key in keys}
        return tuple(_state(key[0], key[2], *guest, now_s) for key, guest in self._running.items())

    def _start(self, guest_id: int, cores: int, memory: int) -> tuple[Workload, float]:
        return Workload(guest_id, cores, memory), self._started_s - random.Random(guest_id).uniform(*UPTIME_S)


def _state(guest_id: int, memory: int, workload: Workload, since_s: float, now_s: float) -> MachineState:
    total = workload.between(since_s, now_s)
    return MachineState(
        guest_id=guest_id,
        run=Run.RUNNING.value,
        since_s=since_s,
        cpu_cores=round(workload.between(now_s - BEAT_S, now_s).cpu_s / BEAT_S, 4),
        memory=workload.memory_used(now_s),
        memory_host=memory,
        disk_read=int(total.disk_read),
        disk_written=int(total.disk_written),
        net_in=int(total.net_in),
        net_out=int(total.net_out),
    )
