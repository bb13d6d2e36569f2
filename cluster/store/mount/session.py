"""Mounts and unmounts the store, and applies each commit to the mount's view and the kernel's caches."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from cluster.errors import Unavailable
from cluster.replica.effects import Committed
from cluster.replica.entry import Applied
from cluster.store.mount import channel, points
from cluster.store.mount.backend import StoreBackend
from cluster.store.mount.channel import Channel
from cluster.store.mount.hidden_files import HiddenFiles
from cluster.store.mount.invalidation import Invalidator
from cluster.store.mount.operations import StoreFileSystem
from cluster.store.mount.protocol import ROOT_NODE
from cluster.store.mount.server import RequestServer
from cluster.store.mount.view import View


class _Session(NamedTuple):
    channel: Channel
    server: RequestServer
    invalidator: Invalidator


class Mount:
    """Call its methods on the store's event loop."""

    def __init__(self, backend: StoreBackend, path: Path) -> None:
        self.path = path.absolute()
        self._backend = backend
        self._view = View()
        self._lock = threading.Lock()  # guards the view and the file system
        self._fs = StoreFileSystem(backend, self._view, self._lock)
        self._session: _Session | None = None
        self._covered: HiddenFiles | None = None

    async def start(self) -> None:
        """Raises Unavailable if FUSE cannot be used."""
        mounted = await asyncio.to_thread(self._mount)
        invalidator = Invalidator(mounted)
        server = RequestServer(mounted, self._fs, self._lock, invalidator)
        self._session = _Session(mounted, server, invalidator)
        self._view.replace(self._backend.tree())
        self._view.writable = self._backend.writable()
        invalidator.start()
        server.start()

    def _mount(self) -> Channel:
        points.clear_stale(self.path)
        try:
            self.path.mkdir(parents=True, exist_ok=True)
            covered = HiddenFiles(self.path)
        except OSError as error:
            raise self._mount_error(error) from error
        try:
            mounted = channel.mount(self.path)
        except Unavailable as error:
            covered.close()
            raise self._mount_error(error) from error
        try:
            mounted.handshake()
        except Unavailable:
            points.unmount(self.path)
            mounted.close()
            covered.close()
            raise
        self._covered = covered
        return mounted

    def _mount_error(self, error: Exception) -> Unavailable:
        return Unavailable(f"The store cannot be mounted at {self.path}: {error}.")

    async def stop(self) -> None:
        """Unmount, by force if necessary. Idempotent, and never raises."""
        if self._session is None:
            return
        (mounted, server, invalidator), self._session = self._session, None
        server.cancel_deferred()
        await asyncio.to_thread(self._unmount, mounted, server, invalidator)

    def _unmount(self, mounted: Channel, server: RequestServer, invalidator: Invalidator) -> None:
        point = points.mounted_at(self.path)
        points.unmount(self.path)
        if not invalidator.stop() and point is not None:
            points.abort(point)  # an invalidation is blocked by a process that awaits a reply
        if server.stop():
            mounted.close()
        if self._covered is not None:
            self._covered.close()

    def hidden(self) -> tuple[str, ...]:
        """The names in the covered directory. Thread-safe and blocking."""
        return self._covered.names() if self._covered is not None else ()

    # --- following the store ----------------------------------------------------------------------------------------

    def committed(self, changes: Iterable[Committed], whole: bool) -> None:
        """`whole` means that the tree was replaced."""
        if self._session is None:
            return
        if whole or not self._view.is_copy_of(self._backend.tree()):
            self._replaced()
            return
        for change in changes:
            if change.applied is not None:
                with self._lock:
                    self._view.follow(change.applied)
                    self._invalidate_change(change.applied)

    def writable_changed(self) -> None:
        """All modes depend on the quorum."""
        if self._session is None:
            return
        if not self._view.is_copy_of(self._backend.tree()):
            self._replaced()
            return
        with self._lock:
            self._view.writable = self._backend.writable()
            self._invalidate_all()

    def _replaced(self) -> None:
        with self._lock:
            self._invalidate_names(self._view.replace(self._backend.tree()))
            self._view.writable = self._backend.writable()
            self._invalidate_all()

    def _invalidate_all(self) -> None:
        for node in (ROOT_NODE, *self._view.lookup_counts):
            self._invalidate(node)

    def _invalidate_change(self, applied: Applied) -> None:
        for entry in applied.before:
            node = self._view.find_node(entry.inode)
            if node is not None:
                self._invalidate(node)
        old = {(entry.parent, entry.name, entry.inode) for entry in applied.before}
        new = {(entry.parent, entry.name, entry.inode) for entry in applied.entries}
        names = ((self._view.find_node(parent), name) for parent, name, _ in old ^ new)
        self._invalidate_names({(directory, name) for directory, name in names if directory is not None})

    def _invalidate_names(self, names: set[tuple[int, str]]) -> None:
        """Entries come before their listing, because invalidating one waits for any readdir in progress."""
        for directory, name in sorted(names):
            self._invalidate(directory, name.encode())
        for directory in sorted({directory for directory, _ in names}):
            self._invalidate(directory)

    def _invalidate(self, node: int, name: bytes | None = None) -> None:
        if self._session is not None:
            self._session.invalidator.add(node, name)
