"""Loads rulesets with nft(8). A simulated kernel serves nodes that share a host."""

from __future__ import annotations

from pathlib import Path
from typing import Protocol

from cluster.errors import TaskFailed
from cluster.firewall.nftables import TABLE
from cluster.message import Message
from cluster.process import aio

LOAD_S = 60.0
_TRACKING = f"table bridge {TABLE}_probe {{ chain probe {{ ct state new meta ibrname probe; }}; }}"


class Kernel(Protocol):
    """Calls raise TaskFailed with nft's reason, and Unavailable."""

    async def load(self, ruleset: str) -> None: ...

    async def has_tables(self) -> bool: ...

    async def track_bridges(self) -> bool:
        """Enables connection tracking on bridges. Returns False if it falls back to br_netfilter."""


class Nftables:
    def __init__(self) -> None:
        self._bridges_track = False

    async def load(self, ruleset: str) -> None:
        await nft("--file", "-", given=ruleset)

    async def has_tables(self) -> bool:
        return (await nft("list", "tables")).split().count(TABLE) == 2

    async def track_bridges(self) -> bool:
        try:
            if not self._bridges_track:
                await nft("--check", _TRACKING)
        except TaskFailed:
            _enable_br_netfilter()
            return False
        self._bridges_track = True
        return True


class SimulatedKernel:
    def __init__(self) -> None:
        self.ruleset, self.refusal = "", ""

    async def load(self, ruleset: str) -> None:
        if self.refusal:
            raise TaskFailed(self.refusal)
        self.ruleset = ruleset

    async def has_tables(self) -> bool:
        return "chain" in self.ruleset

    async def track_bridges(self) -> bool:
        return True


async def nft(*words: str, given: str = "") -> str:
    """Returns the output. Raises TaskFailed with nft's reason, and Unavailable."""
    result = await aio.run("nft", *words, given=given.encode(), timeout_s=LOAD_S)
    if result.status:
        raise TaskFailed(f"nft failed: {' '.join(' '.join(result.stderr.splitlines()[:2]).split())[:300]}")
    return result.text


def _enable_br_netfilter() -> None:
    try:
        for name in ("call-iptables", "call-ip6tables", "filter-vlan-tagged"):
            Path(f"/proc/sys/net/bridge/bridge-nf-{name}").write_text("1")
    except OSError:
        raise TaskFailed(
            Message("The kernel has neither nf_conntrack_bridge nor br_netfilter, so guests cannot be filtered.")
        ) from None
