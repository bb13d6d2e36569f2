"""Verifies that another node can access volumes on a storage that is marked as shared."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

import msgspec

from cluster.deadline import time_limit
from cluster.errors import Conflict, PeerError
from cluster.guests.migration import Host
from cluster.guests.migration_checks import not_shared
from cluster.guests.volume_ids import storage_of
from cluster.message import Message, joined
from cluster.node.migration.calls import call
from cluster.node.migration.messages import Survey
from cluster.node.peer_lines import OpenLine

CHECK_S = 20.0


@dataclass(frozen=True)
class SharedAccess:
    """`is_simulated` takes a storage's name. The volumes of such a storage exist only in this daemon's memory."""

    open_line: OpenLine
    is_simulated: Callable[[str], bool]

    async def check(self, node: str, volumes: Iterable[str]) -> None:
        """For existing volumes of a config that is about to move to `node`. Raises Conflict, PeerError."""
        if not (needed := tuple(each for each in volumes if not self.is_simulated(storage_of(each)))):
            return
        try:
            async with time_limit(CHECK_S):
                host = msgspec.convert(await call(self.open_line, node, Survey(needed)), Host)
        except TimeoutError:
            raise PeerError(Message("{name} does not answer.", name=node)) from None
        if missing := [not_shared(each, node) for each in needed if each not in host.volumes]:
            raise Conflict(joined([missing[0].cause, missing[0].way_out]))
