"""Answers Ceph's commands from the simulated state."""

from __future__ import annotations

import errno
from typing import Any

from cluster.ceph.maps import Maps
from cluster.errors import Unavailable
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.reading import read_maps
from cluster.node.ceph.simulated import changes, queries
from cluster.node.ceph.simulated.files import NOT_RESPONDING, Files
from cluster.node.ceph.simulated.state import Contents

_COMMANDS = queries.COMMANDS | changes.COMMANDS


class SimulatedCephClient:
    def __init__(self, files: Files) -> None:
        self._files = files

    async def command(self, prefix: str, given: bytes = b"", /, **arguments: object) -> Any:
        with self._files.cluster() as state:
            if not state.quorum():
                raise Unavailable(NOT_RESPONDING)
            if prefix in changes.ACCEPTED:
                return None
            if prefix not in _COMMANDS:
                raise CephRefusal(f"The simulated Ceph does not support '{prefix}'.", errno.EINVAL)
            try:
                return _COMMANDS[prefix](state, arguments)
            except KeyError as missing:
                raise CephRefusal(f"{prefix}: {missing} does not exist", errno.ENOENT) from None

    async def maps(self) -> Maps:
        return await read_maps(self.command)

    async def images(self, pool: str, data_pool: int | None = None) -> list[str]:
        with self._files.cluster() as state:
            has_files = any(pool in each for each in state.file_systems.values())
            return list(state.contents.get(pool, Contents()).kept) if data_pool is None and not has_files else []

    async def has_objects(self, pool: str) -> bool:
        with self._files.cluster() as state:
            return bool(state.contents.get(pool, Contents()).kept)

    async def sessions(self, server: str) -> list[dict[str, Any]]:
        """A simulated file system cannot be mounted."""
        return []

    async def init_rbd_pool(self, pool: str) -> None:
        await self.command("osd pool application enable", pool=pool, app="rbd")

    async def crush_text(self) -> str:
        devices = (f"device {each.id} osd.{each.id} class {each.device_class}\n" for each in (await self.maps()).osds)
        return "# simulated crush map\n" + "".join(devices)

    async def close(self) -> None:
        self._files.power_off()
