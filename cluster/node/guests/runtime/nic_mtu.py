"""Reconcile the MTU of a guest's NICs with that of their bridges."""

from __future__ import annotations

from collections.abc import Callable

import psutil

from cluster.errors import TaskFailed
from cluster.formats.bounds import is_whole
from cluster.guests.config import GuestConfig
from cluster.guests.container import series
from cluster.guests.keys import Kind
from cluster.guests.nics import BRIDGE_MTU
from cluster.message import Message
from cluster.netconfig import iproute


def bridge_mtu(bridge: str) -> int:
    """0 for a missing bridge, which libvirt reports."""
    found = psutil.net_if_stats().get(bridge)
    return found.mtu if found else 0


async def prepare(config: GuestConfig, warn: Callable[[str], None], only_key: str = "") -> None:
    """Call before NICs are attached. An MTU above the bridge's fails a live change, but never prevents a start."""
    for number, nic in series(config.main, "net", "model").items():
        key, bridge, text = f"net{number}", nic.get("bridge", ""), nic.get("mtu", "0")
        mtu = int(text) if is_whole(text) else 0
        if only_key not in ("", key) or mtu <= BRIDGE_MTU or not (limit := bridge_mtu(bridge)):
            continue
        if mtu > limit:
            problem = Message(
                "{key}: MTU {mtu} exceeds the MTU of {bridge} ({limit}), so large packets are lost. "
                "Lower the NIC's MTU or raise the bridge's.",
                key=key,
                mtu=mtu,
                bridge=bridge,
                limit=limit,
            )
            if only_key:
                raise TaskFailed(problem)
            warn(problem)
        elif mtu < limit and config.kind is Kind.MACHINE:
            # libvirt gives the tap this MTU, and a bridge follows its smallest port until its own MTU has been changed.
            # Going up and back leaves the VLAN interfaces above the bridge as they are.
            await iproute.batch("ip", (f"link set dev {bridge} mtu {value}" for value in (limit + 1, limit)))
