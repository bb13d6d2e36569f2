"""The interface through which preflight checks observe this host and its connections to other nodes.

Only the cluster's own ports are probed. `cluster/node/checks/surveyor.py` implements it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Protocol

from cluster.health.survey import NodeFacts

NONCE_BYTES = 16
NAMES_MAX = 33  # resolved in one survey
Target = tuple[int, str]  # link, address there


@dataclass(frozen=True, slots=True)
class Measured:
    """`heard` means that a packet arrived from the target. `size_passed` is None if no packet was echoed."""

    heard: bool
    sent: int = 0
    echoed: int = 0
    round_trip_ms: float | None = None
    size: int = 0
    size_passed: bool | None = None


class Exchange(Protocol):
    """Test packets on corosync's ports, between hosts that echo each other's."""

    async def complete(self) -> None:
        """Waits a few seconds at most for all targets to respond."""

    def measured(self, link: int, address: str) -> Measured | None:
        """None if another program has the port and a raw socket is not permitted."""


class Surveyor(Protocol):
    """Every method has its own deadline, and none raises."""

    async def facts(self, links: Mapping[int, str], names: Sequence[str]) -> NodeFacts:
        """Also resolves up to NAMES_MAX of `names`."""

    async def reach(self, address: str, port: int) -> bool:
        """Whether a TCP connection succeeds. Nothing is sent."""

    def exchange(
        self, nonce: bytes, own: Mapping[int, str], targets: Sequence[Target]
    ) -> AbstractAsyncContextManager[Exchange]:
        """Listens on `own` and sends to `targets`. Only packets with `nonce` are accepted."""

    async def leftovers(self) -> tuple[str, ...]:
        """The paths of the files that a previous cluster left on a standalone node."""

    async def set_leftovers_aside(self) -> str:
        """Moves them to a backup directory and returns its name, or "" if there are none."""
