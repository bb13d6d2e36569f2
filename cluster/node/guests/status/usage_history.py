"""The usage history of this node's guests. It restarts after a migration, and is deleted with the guest."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path

from cluster.guests.config import Values
from cluster.model import MachineState
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.status.listing import cores_and_memory
from cluster.node.metrics.archive import Archive

# CPU use is stored in cores, and reported as a share of the guest's current vCPUs.
COLUMNS = ("cpu", "mem", "memhost", "netin", "netout", "diskread", "diskwrite")
COUNTERS = {"netin": "net_in", "netout": "net_out", "diskread": "disk_read", "diskwrite": "disk_written"}


class UsageHistory:
    def __init__(self, folder: Path, files: GuestFiles, now_s: Callable[[], float]) -> None:
        self._archive = Archive(folder, lambda _number: None, now_s, COLUMNS)
        self._files, self._now_s = files, now_s
        self._before: dict[int, tuple[float, MachineState]] = {}
        self._prune = files.cached(self._forget_deleted)

    def hear(self, states: Iterable[MachineState]) -> None:
        now_s = self._now_s()
        for state in states:
            if state.guest_id in self._before and self._before[state.guest_id][1] is state:
                continue  # repeated along with another guest's event
            if self._files.kind(state.guest_id) is None:
                continue
            values = {"cpu": state.cpu_cores, "mem": float(state.memory), "memhost": float(state.memory_host)}
            before_s, before = self._before.get(state.guest_id, (now_s, state))
            if (passed_s := now_s - before_s) > 0:
                counted = {name: getattr(state, one) - getattr(before, one) for name, one in COUNTERS.items()}
                values |= {name: count / passed_s for name, count in counted.items() if count >= 0}
            self._before[state.guest_id] = now_s, state
            self._archive.add(str(state.guest_id), now_s, values)
        self._prune()

    def _forget_deleted(self) -> None:
        for name in self._archive.known():
            if self._files.kind(int(name)) is None:
                self._archive.forget(name)
                self._before.pop(int(name), None)

    def rows(self, guest_id: int, frame: str, *, maximum: bool) -> list[dict[str, float]]:
        """A row per step, oldest first. Raises NotFound."""
        config: Values = self._files.find(guest_id).config.main
        cores, memory = cores_and_memory(config)
        return [
            {**row, "cpu": row["cpu"] / max(1, cores), "maxcpu": cores, "maxmem": memory} if "cpu" in row else row
            for row in self._archive.history(str(guest_id), frame, maximum=maximum)
        ]

    async def watch(self) -> None:
        await self._archive.watch()

    async def close(self) -> None:
        await self._archive.close()
