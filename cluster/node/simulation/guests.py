"""The guests of a simulated peer. HA starts and stops those that it manages; the others run if `onboot` is set."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from functools import lru_cache

from cluster.availability.files import Files
from cluster.errors import Unavailable
from cluster.guests.config import Values
from cluster.hypervisor.base import Run
from cluster.hypervisor.simulated_load import Workload
from cluster.model import MachineState
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.status.listing import cores_and_memory
from cluster.node.status.schedule import BEAT_S
from cluster.replica.operations import AnyOperation
from cluster.replica.tree import Tree

UPTIME_S = (3600.0, 90 * 86400.0)


class PeerGuests:
    """For one life of a peer. `tree` returns its replica of the store. Without `booted_s`, uptimes are random."""

    def __init__(self, node: str, tree: Callable[[], Tree], booted_s: float | None) -> None:
        self._tree, self._booted_s = tree, booted_s
        self._files, self._ha = GuestFiles(node, self), Files(tree)
        self._started_s: dict[int, float] = {}

    @property
    def tree(self) -> Tree:
        return self._tree()

    async def propose(self, operations: Sequence[AnyOperation], user: str) -> None:
        raise Unavailable("A simulated node cannot change its guests.")

    def is_running(self, guest_id: int) -> bool:
        return guest_id in self._started_s

    def start(self, guest_id: int, now_s: float) -> None:
        self._started_s.setdefault(guest_id, now_s)

    def stop(self, guest_id: int) -> None:
        self._started_s.pop(guest_id, None)

    def states(self, now_s: float) -> tuple[MachineState, ...]:
        configs = {guest_id: self._files.settings(guest_id) for guest_id in self._files.own_ids()}
        for guest_id in self._started_s.keys() - configs.keys():
            self.stop(guest_id)
        for guest_id in configs.keys() - self._started_s.keys():
            if configs[guest_id].get("onboot") == "1" and not self._ha.is_managed(self._ha.sid(guest_id)):
                self.start(guest_id, self._booted_s or now_s - random.Random(guest_id).uniform(*UPTIME_S))
        return tuple(_state(each, configs[each], since_s, now_s) for each, since_s in sorted(self._started_s.items()))


_workload = lru_cache(maxsize=8192)(Workload)


def _state(guest_id: int, config: Values, since_s: float, now_s: float) -> MachineState:
    cores, memory = cores_and_memory(config)
    workload = _workload(guest_id, cores, memory)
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
