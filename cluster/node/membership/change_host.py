"""The base class of the hosts for link changes and the witness setup."""

from __future__ import annotations

from cluster.membership.host import StoredFile
from cluster.model import StoreState
from cluster.node.membership.host import NodeHost


class ChangingHost:
    def __init__(self, host: NodeHost) -> None:
        self._host = host

    async def store_read(self, path: str) -> StoredFile | None:
        return await self._host.store_read(path)

    async def store_state(self) -> StoreState:
        return await self._host.store_state()

    async def online_nodes(self) -> frozenset[str]:
        return await self._host.online_nodes()

    async def check_configuration(self, conf: bytes) -> None:
        await self._host.check_configuration(conf)

    async def cluster_log(self, sentence: str) -> None:
        await self._host.cluster_log(sentence)
