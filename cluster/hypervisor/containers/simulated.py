"""Simulated containers: simulated VMs without file systems. With a `problem`, containers are unavailable."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from cluster.control.container_requests import Interface
from cluster.control.line import Line
from cluster.errors import Conflict, TaskFailed
from cluster.guests.config import GuestConfig, Values
from cluster.guests.container import MEMORY_MIB, series
from cluster.hypervisor.base import Abilities, Adopted, Run, RunEvent, Usage
from cluster.hypervisor.containers.base import ForeignContainer, Paths, Seed
from cluster.hypervisor.simulated import SimulatedHypervisor, address_of


class SimulatedContainers:
    def __init__(self, now_s: Callable[[], float], problem: str = "") -> None:
        self.simulated, self._problem = SimulatedHypervisor(now_s), problem
        self._nics: dict[int, list[Interface]] = {}

    async def abilities(self) -> Abilities:
        return Abilities(self._problem)

    async def running(self) -> dict[int, Run]:
        return await self.simulated.running()

    async def usage(self) -> list[Usage]:
        return await self.simulated.usage()

    def subscribe(self, callback: Callable[[RunEvent], None]) -> Callable[[], None]:
        return self.simulated.subscribe(callback)

    async def start(self, guest_id: int, config: GuestConfig, paths: Paths) -> list[str]:
        memory, cores = int(config.main.get("memory", MEMORY_MIB)), int(config.main.get("cores", 1))
        self._nics[guest_id] = [_nic(guest_id, *each) for each in series(config.main, "net").items()]
        await self.simulated.start(guest_id, f"<domain><memory>{memory}</memory><vcpu>{cores}</vcpu></domain>")
        return []

    async def start_log(self, guest_id: int) -> list[str]:
        return [f"DEBUG CT {guest_id} is simulated."]

    async def shut_down(self, guest_id: int) -> None:
        await self.simulated.shut_down(guest_id)

    async def stop(self, guest_id: int) -> None:
        await self.simulated.stop(guest_id)

    async def ended(self, guest_id: int, timeout_s: float) -> bool:
        return guest_id not in await self.running()

    async def pause(self, guest_id: int) -> None:
        await self.simulated.pause(guest_id)

    async def resume(self, guest_id: int) -> None:
        await self.simulated.resume(guest_id)

    async def limit(self, guest_id: int, values: Values) -> None:
        await self.simulated.monitor(guest_id, "limit", values)

    async def update_nic(self, guest_id: int, values: Values, key: str) -> None:
        await self.simulated.monitor(guest_id, "update-nic", {key: values[key]})

    async def console(self, guest_id: int, mode: str) -> Line:
        return await self.simulated.console(guest_id, Path(mode))

    async def interfaces(self, guest_id: int) -> list[Interface]:
        return [_interface("lo", "00:00:00:00:00:00", "127.0.0.1/8"), *self._nics.get(guest_id, ())]

    async def entering(self, guest_id: int) -> list[str]:
        raise Conflict("A simulated container has no network.")

    async def protect(self, paths: Paths) -> list[str]:
        return []

    async def unpack(self, config: GuestConfig, paths: Paths, seed: Seed) -> Values:
        return {"ostype": "unmanaged", "arch": "amd64"}

    async def maintain(self, guest_id: int, act: str, config: GuestConfig, paths: Paths) -> Any:
        if act != "unmount":
            raise TaskFailed("A simulated container has no file systems.")

    def know(self, adopted: Adopted) -> None:
        return

    async def foreign(self) -> list[ForeignContainer]:
        return []

    async def _nothing(self, *_given: Any, **_named: Any) -> None:
        return

    flush = format = renew_identity = copy_files = grow = close = _nothing


def _nic(guest_id: int, number: int, options: Mapping[str, str]) -> Interface:
    cidr = f"{address_of(guest_id, number)}/8" if options.get("ip") == "dhcp" else options.get("ip", "")
    return _interface(options.get("name", f"eth{number}"), options.get("hwaddr", "").lower(), cidr)


def _interface(name: str, mac: str, cidr: str) -> Interface:
    address, _, prefix = cidr.partition("/")
    return {
        "ifname": name,
        "address": mac,
        "addr_info": [{"family": "inet", "local": address, "prefixlen": int(prefix)}] if prefix.isdecimal() else [],
    }
