"""The administrator's connection to the Ceph cluster that Quire deploys."""

from __future__ import annotations

from typing import Any, Protocol

from cluster.ceph.maps import Maps
from cluster.errors import Conflict


class CephRefusal(Conflict):
    """Ceph answered a command with an error. `errno` is positive."""

    def __init__(self, message: str, errno: int) -> None:
        super().__init__(message)
        self.errno = errno


class CephClient(Protocol):
    """Every call raises Unavailable within seconds if Ceph is not initialized or does not respond."""

    async def command(self, prefix: str, given: bytes = b"", /, **arguments: object) -> Any:
        """A command of the monitors or the manager. Returns its JSON or text, or None. Raises CephRefusal."""

    async def maps(self) -> Maps:
        """Read now, never from a cache."""

    async def images(self, pool: str, data_pool: int | None = None) -> list[str]:
        """The RBD images in all namespaces of a pool, including its trash. Optionally, those with this data pool."""

    async def has_objects(self, pool: str) -> bool:
        """Whether the pool has more than RBD's own bookkeeping. Unlike its statistics, this is never outdated."""

    async def sessions(self, server: str) -> list[dict[str, Any]]:
        """The ID and metadata of each client of an active metadata server."""

    async def init_rbd_pool(self, pool: str) -> None:
        """As `rbd pool init`. It succeeds only if the pool accepts a write."""

    async def crush_text(self) -> str:
        """The decompiled CRUSH map."""

    async def close(self) -> None: ...
