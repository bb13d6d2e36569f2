"""Limits a node that is locked out of Ceph to queries, whichever request or service sends the command."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from cluster.ceph import safety
from cluster.ceph.maps import Maps
from cluster.node.ceph.approval import QUORUM_CHECK_KEY
from cluster.node.ceph.client import CephClient

_QUERY = re.compile(
    r"(.* )?(df|dump|get|health|last|ls|metadata|ok-to-stop|perf|safe-to-destroy|show|(autoscale-)?status|tree)"
)
_QUORUM_CHECK = ("config-key set", QUORUM_CHECK_KEY)  # a harmless write that follows the start of a monitor


class GuardedClient:
    """See `CephClient`. `lockout` returns why changes are refused, if they are."""

    def __init__(self, client: CephClient, lockout: Callable[[], str]) -> None:
        self._client, self._lockout = client, lockout

    async def command(self, prefix: str, given: bytes = b"", /, **arguments: object) -> Any:
        if not _QUERY.fullmatch(prefix) and (prefix, arguments.get("key")) != _QUORUM_CHECK:
            safety.refuse(self._lockout())
        return await self._client.command(prefix, given, **arguments)

    async def init_rbd_pool(self, pool: str) -> None:
        safety.refuse(self._lockout())
        await self._client.init_rbd_pool(pool)

    async def maps(self) -> Maps:
        return await self._client.maps()

    async def images(self, pool: str, data_pool: int | None = None) -> list[str]:
        return await self._client.images(pool, data_pool)

    async def has_objects(self, pool: str) -> bool:
        return await self._client.has_objects(pool)

    async def sessions(self, server: str) -> list[dict[str, Any]]:
        return await self._client.sessions(server)

    async def crush_text(self) -> str:
        return await self._client.crush_text()

    async def close(self) -> None:
        await self._client.close()
