"""A simulated host network, for nodes that share this machine with others. It never changes the real one."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Callable
from ipaddress import ip_interface
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.deadline import wait_for_event
from cluster.errors import TaskFailed
from cluster.membership.workflow.journal import replace_durably
from cluster.message import Message
from cluster.network.host.model import Addressing, Change, Interface, Layout, Link
from cluster.network.host.pending import settled
from cluster.network.host.topology import beneath, held, holders, mtu_of, uplinks
from cluster.node.lifecycle import NodeService
from cluster.node.tasks.task_runner import TaskContext

SPEEDS_MBIT = {"eno1": 1000, "eno2": 1000, "eno3": 0, "ens1f0": 10_000, "ens1f1": 10_000}  # eno3 has no cable


class Record(msgspec.Struct):
    layout: dict[str, Interface]
    created: frozenset[str] = frozenset()


class SimulatedHost(NodeService):
    """The node's address is on `eno1`, or with `has_bridge` on a bridge `vmbr0` above it."""

    def __init__(self, path: Path, node: str, address: str, *, has_bridge: bool) -> None:
        self._path, self._address = path, address
        self._seed = hashlib.sha256(node.encode()).digest()
        try:
            self._record = msgspec.json.decode(path.read_bytes(), type=Record)
        except (OSError, msgspec.DecodeError):
            self._record = Record(self._initial_layout(has_bridge))
        self._active = self._record.layout
        self._confirmed = asyncio.Event()

    async def manager(self) -> str:
        return "simulated"

    async def layout(self) -> dict[str, Interface]:
        return dict(self._active)

    async def links(self) -> dict[str, Link]:
        layout = self._active
        up = {below.name for name, each in layout.items() if each.autostart for below in beneath(layout, name)}
        return {name: _link(layout, name, name in up) for name in layout}

    def created(self) -> frozenset[str]:
        return self._record.created

    async def check(self, change: Change) -> None:
        """The simulated host supports every valid change."""

    async def apply(self, change: Change, task: TaskContext, confirm_s: int, on_waiting: Callable[[], None]) -> None:
        self._active = {name: self._with_lease(each) for name, each in settled(change.after).items()}
        try:
            task.log("Activated the change on the simulated host.")
            holder = holders(self._active).get(self._address)
            if holder and not _connected(self._active, holder):
                raise TaskFailed(Message("{name} has no carrier, so the change was rolled back.", name=holder))
            if confirm_s:
                self._confirmed.clear()
                on_waiting()
                await wait_for_event(self._confirmed, confirm_s)
                if not self._confirmed.is_set():
                    raise TaskFailed(Message("The network change was not confirmed in time and was rolled back."))
            created = self._record.created | (change.after.keys() - change.before.keys())
            record = Record(self._active, frozenset(created & change.after.keys()))
            replace_durably(self._path, codec.to_json(record))
            self._record = record
        finally:
            self._active = self._record.layout

    def confirm(self) -> None:
        self._confirmed.set()

    def _with_lease(self, interface: Interface) -> Interface:
        if interface.ipv4.method != "dhcp" or interface.ipv4.leased:
            return interface
        subnet = hashlib.sha256(interface.name.encode()).digest()[0]
        lease = f"192.168.{subnet}.{100 + self._seed[0] % 100}/24"
        return replace(interface, ipv4=replace(interface.ipv4, leased=(lease,)))

    def _initial_layout(self, has_bridge: bool) -> dict[str, Interface]:
        layout = {
            name: Interface(name=name, type="eth", mac=f"02:{self._seed[:4].hex(':')}:{index:02x}", autostart=False)
            for index, name in enumerate(SPEEDS_MBIT, 1)
        }
        uplink = layout["eno1"] = replace(layout["eno1"], autostart=True)
        if has_bridge:
            uplink = replace(uplink, name="vmbr0", type="bridge", ports=("eno1",))
        address = ip_interface(f"{self._address}/{64 if ':' in self._address else 24}")
        gateway = next(each for each in (address.network[254], address.network[1]) if each != address.ip)
        settings = Addressing(method="static", addresses=(address.with_prefixlen,), gateway=str(gateway))
        uplink = replace(uplink, ipv4=settings) if address.version == 4 else replace(uplink, ipv6=settings)
        return layout | {uplink.name: uplink}


def _connected(layout: Layout, name: str) -> list[str]:
    return sorted(each for each in uplinks(layout, name) if SPEEDS_MBIT.get(each))


def _link(layout: Layout, name: str, is_up: bool) -> Link:
    interface, connected = layout[name], _connected(layout, name)
    is_failover = interface.bond_mode == "active-backup" and bool(connected)
    return Link(
        active=is_up,
        carrier=bool(connected),
        physical=name in SPEEDS_MBIT,
        speed_mbit=SPEEDS_MBIT.get(name, 0),
        mtu=mtu_of(layout, name),
        addresses=tuple(each.with_prefixlen for each in held(interface)) if is_up else (),
        active_member=min(connected, key=lambda each: each != interface.bond_primary) if is_failover else "",
    )
