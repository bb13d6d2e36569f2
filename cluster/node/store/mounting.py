"""Mounts the store at /etc/pve. Without FUSE the node runs without the mount."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from pathlib import Path

from cluster.errors import QuireError
from cluster.node.lifecycle import NodeService
from cluster.node.store.mount_backend import MountBackend
from cluster.replica.effects import Committed
from cluster.store.mount import Mount

log = logging.getLogger(__name__)


class StoreMount(NodeService):
    def __init__(self, backend: MountBackend, path: Path | None) -> None:
        self._mount = Mount(backend, path) if path is not None else None

    async def startup(self) -> None:
        try:
            if self._mount is not None:
                await self._mount.start()
        except QuireError as error:
            log.warning("%s The node continues without the mount.", error.message)
            self._mount = None

    async def close(self) -> None:
        if self._mount is not None:
            await self._mount.stop()

    def hidden(self) -> Sequence[str]:
        """The files in the mount point's own directory."""
        return self._mount.hidden() if self._mount is not None else ()

    def committed(self, changes: tuple[Committed, ...], whole: bool) -> None:
        if self._mount is not None:
            self._mount.committed(changes, whole)

    def writable_changed(self) -> None:
        if self._mount is not None:
            self._mount.writable_changed()
