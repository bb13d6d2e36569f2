"""This node's own files: what it keeps for itself in the tree, and what it copies from the tree to this host's disk.

Into the tree: missing keys, certificates and default entries, as soon as it can be written. Out of it: corosync.conf
and corosync's key to where corosync reads them, the certificate to where the web process finds it. While a workflow
changes what the node is, it does neither.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

from cluster.corosync import conf
from cluster.errors import QuireError, Unavailable
from cluster.membership.keys import KEY
from cluster.node.certificates import custom, first_start
from cluster.node.certificates.certificate_authority import fingerprint
from cluster.node.certificates.served import GRACE_S, ServedCertificate
from cluster.node.engine.corosync_files import replace_configuration
from cluster.node.engine.reloading import ConfigReloader
from cluster.node.lifecycle import NodeService
from cluster.node.membership.key_rotation import KeyRotation
from cluster.node.membership.tombstones import has_retired_certificate
from cluster.node.options import Options
from cluster.node.signals import Signal
from cluster.node.store.default_layout import missing_files, missing_folders
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import changed_paths, writes
from cluster.replica.effects import Committed
from cluster.replica.machine import CONFIGURATION

LOOK_AGAIN_S, FIRST_LOOK_S = 5.0, 0.05

log = logging.getLogger(__name__)


class OwnFiles(NodeService):
    """`busy` tells whether a workflow is changing what the node is, `renamed` its new name before it takes it."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        served: ServedCertificate,
        busy: Callable[[], bool],
        renamed: Callable[[], str],
    ) -> None:
        self._renamed = renamed
        self._options, self._local_store, self._served, self._busy = options, local_store, served, busy
        self.corosync_key = KeyRotation(options.authkey, local_store, busy)
        self._refused: set[Callable[[], None]] = set()  # copies that the disk has refused
        self._copied: bytes | None = None  # the committed corosync.conf that this host's file has, unless it was edited
        self._reloader = ConfigReloader(local_store)
        self.nodes_changed: Signal[[frozenset[int]]] = Signal()  # the node IDs in a newly committed corosync.conf

    async def startup(self) -> None:
        self._copied = self._local_store.tree.read(CONFIGURATION)
        self._served.open_to_web()
        self._copy(self.serve_stored_certificate)

    async def close(self) -> None:
        self._served.stop()

    @property
    def encrypted(self) -> bool | None:
        """Whether the engine encrypts its traffic, as it says itself; None where it does not say."""
        return self._reloader.encrypted

    async def watch(self) -> None:
        """For ever: make what is missing, and see to the corosync key and to what the engine has read."""
        await asyncio.gather(self._watch(), self.corosync_key.watch(), self._reloader.watch())

    async def _watch(self) -> None:
        """A node that starts under a new name has a certificate for the former one until its first look."""
        has_looked = False
        while True:
            for copy in () if self._busy() else tuple(self._refused):
                self._copy(copy)
            if self._local_store.replica.writable and not self._busy():
                has_looked = True
                try:
                    await self._write_missing()
                except QuireError as error:
                    log.warning("This node's own files could not be written: %s", error.message)
            await asyncio.sleep(LOOK_AGAIN_S if has_looked and self._served.fingerprint else FIRST_LOOK_S)

    def committed(self, changes: tuple[Committed, ...], whole: bool) -> None:
        """Copies the changed files that concern this host."""
        paths = set(changed_paths(changes))
        if KEY in paths and not self._busy():
            self._copy(self.corosync_key.install)
        if whole or any(path.startswith(f"nodes/{self._options.name}/") for path in paths):
            self._copy(self.serve_stored_certificate)

    def configured(self) -> None:
        """Copies corosync.conf, and the key of a node that it lists again."""
        self._copy(self._copy_configuration)
        if not self._busy():
            self._copy(self.corosync_key.install)
        if (document := self._local_store.document()) is not None:
            self.nodes_changed.emit(frozenset(node.node_id for node in document.nodes()))

    def _copy(self, copy: Callable[[], None]) -> None:
        """A full disk must neither interrupt a commit nor stop the daemon. The copy is retried until it succeeds."""
        try:
            copy()
        except OSError as error:
            if copy not in self._refused:
                log.warning("A file cannot be copied from the store to this host yet: %s", error)
            self._refused.add(copy)
        else:
            self._refused.discard(copy)

    def serve_stored_certificate(self) -> None:
        pair = self._stored_certificate()
        if pair is not None and not self._busy():
            self._served.serve(*pair, keep=pair == custom.given(self._local_store.tree, self._options.name))

    def serve_renewed_certificate(self) -> str:
        """Serve what the tree holds now, after the grace delay; returns its fingerprint."""
        pair = self._stored_certificate()
        if pair is None:
            if self._served.fingerprint:
                return self._served.fingerprint
            raise Unavailable("The new certificate is not in the store.")
        self._served.serve(*pair, after_s=GRACE_S)
        return fingerprint(pair[0])

    def _stored_certificate(self) -> tuple[bytes, bytes] | None:
        """What somebody gave this node, else its own; None where what there is must not take the place of what is
        served."""
        tree, name = self._local_store.tree, self._options.name
        given = custom.given(tree, name)
        if given is not None:
            if custom.is_usable(*given):
                return given
            log.warning("%s cannot be served; the certificate before it stays.", custom.certificate_paths(name)[0])
            if self._served.fingerprint:
                return None
        certificate, key = (tree.read(path) for path in first_start.certificate_paths(name))
        return (certificate, key) if certificate is not None and key is not None else None

    async def _write_missing(self) -> None:
        tree, name, address = self._local_store.tree, self._options.name, self._options.address
        if self._renamed() or (self._local_store.document() is not None and not self._local_store.is_listed):
            return  # it has another folder by now, or was taken out: it makes nothing new there
        files = first_start.shared_files(tree)
        renew = has_retired_certificate(tree, name)
        files.update(first_start.node_files(tree, name, address, time.time(), renew=renew, pending=files))
        if operations := [*writes(files), *missing_folders(tree, name), *missing_files(tree)]:
            await self._local_store.driver.propose(operations, user="root@pam", door="node")

    def _copy_configuration(self) -> None:
        """The committed corosync.conf, to where corosync reads it; never a lower version than lies there."""
        text, target = self._local_store.tree.read(CONFIGURATION), self._options.configuration
        if text is None or self._local_store.departing() or not target.exists():
            return
        if not self._local_store.is_listed and not self._renamed():
            return  # this node is being taken out; its engine would refuse a configuration without it
        on_disk = target.read_bytes()
        if text != on_disk and 0 < version_of(text) >= version_of(on_disk):
            replace_configuration(target, text, self._copied)
        self._copied = text


def version_of(text: bytes) -> int:
    """Of a corosync.conf; 0 for one that has none, or cannot be read."""
    try:
        return conf.parse(text).config_version
    except QuireError:
        return 0
