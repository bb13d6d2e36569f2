"""The status fields of a running VM that only its own node can read, under Proxmox VE's names."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from cluster.errors import QuireError
from cluster.hypervisor.base import Hypervisor

READ_S, AT_ONCE_MAX = 2.0, 2
CGROUPS, DEVICES = Path("/sys/fs/cgroup"), Path("/sys/class/net")

Fields = dict[str, Any]


class VmDetails:
    """A query of a hanging QEMU occupies one of libvirt's threads, so requests share it, and few run at once."""

    def __init__(self, hypervisor: Hypervisor) -> None:
        self._hypervisor, self._turns = hypervisor, asyncio.Semaphore(AT_ONCE_MAX)
        self._queries: dict[int, asyncio.Task[Fields]] = {}

    async def read(self, pids: Mapping[int, int]) -> dict[int, Fields]:
        """By guest ID. Omits a VM that does not respond in time."""
        for guest_id in pids.keys() - self._queries.keys():
            self._queries[guest_id] = asyncio.create_task(self._query(guest_id, pids[guest_id]))
        queries = {guest_id: self._queries[guest_id] for guest_id in pids}
        if queries:
            await asyncio.wait(queries.values(), timeout=READ_S)
        return {guest_id: query.result() for guest_id, query in queries.items() if query.done()}

    async def _query(self, guest_id: int, pid: int) -> Fields:
        monitor, found = self._hypervisor.monitor, pressure(pid) | traffic(guest_id)
        try:
            async with self._turns:
                with contextlib.suppress(QuireError):  # the VM has stopped, or has no balloon
                    if version := (await monitor(guest_id, "query-version")).get("qemu"):  # a simulated VM has none
                        found["running-qemu"] = "{major}.{minor}.{micro}".format_map(version)
                        machine = await monitor(guest_id, "qom-get", {"path": "/machine", "property": "type"})
                        found["running-machine"] = machine.removesuffix("-machine")
                        found["blockstat"] = by_drive(await monitor(guest_id, "query-blockstats"))
                        found["balloon"] = (await monitor(guest_id, "query-balloon"))["actual"]
        finally:
            del self._queries[guest_id]
        return found


def by_drive(devices: Iterable[Mapping[str, Any]]) -> Fields:
    """QEMU's counters by config key, which is in the device's alias."""
    aliases = ((re.search(r"\bua-([a-z]+\d+)", each.get("qdev", "")), each["stats"]) for each in devices)
    return {alias[1]: counters for alias, counters in aliases if alias}


def pressure(pid: int, processes: Path = Path("/proc"), cgroups: Path = CGROUPS) -> Fields:
    """The percentage of the last ten seconds in which the guest was stalled; 0 if the kernel does not measure it."""
    scope = re.search(
        r"(?m)^0::/(.*?(machine-qemu[^/]*\.scope|lxc\.payload\.[^/\n]+))", _text(processes / str(pid) / "cgroup")
    )
    found: Fields = {}
    for resource in ("cpu", "io", "memory"):
        text = _text(cgroups / scope[1] / f"{resource}.pressure") if scope else ""
        averages = dict(re.findall(r"(some|full) avg10=([\d.]+)", text))
        found |= {f"pressure{resource}{share}": float(averages.get(share, 0)) for share in ("some", "full")}
    return found


def traffic(guest_id: int, devices: Path = DEVICES) -> Fields:
    """Bytes by tap device. What the host sends is the VM's input."""
    counters = {"netin": "statistics/tx_bytes", "netout": "statistics/rx_bytes"}
    nics = {
        tap.name: {name: int(_text(tap / file) or 0) for name, file in counters.items()}
        for tap in devices.glob(f"tap{guest_id}i*")
    }
    return {"nics": nics} if nics else {}


def _text(path: Path) -> str:
    try:
        return path.read_text()
    except OSError:
        return ""
