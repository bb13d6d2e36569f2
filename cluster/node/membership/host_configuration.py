"""Brings three versions of corosync.conf into agreement: the store's, this host's, and the one that corosync runs with.

`cluster/membership/versions.py` has the rules, and `readmission.py` compares them with those of other nodes."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass

from cluster.corosync import conf
from cluster.errors import QuireError
from cluster.membership import versions
from cluster.membership.links import trial
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.engine.corosync_files import REPLACED, keep_copy, kept_copy, replace_configuration
from cluster.node.engine.reloading import GRACE_S
from cluster.node.host.interfaces import local_addresses
from cluster.node.lifecycle import NodeService
from cluster.node.membership.host import NodeHost
from cluster.node.membership.readmission import Readmission
from cluster.node.membership.stalled_ring import accepts_write
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Write
from cluster.replication.records import unchanged

POLL_S = 1.0
LAGGING_S = GRACE_S + 2 * POLL_S  # `ConfigReloader` has tried a reload by then

log = logging.getLogger(__name__)


@dataclass
class HostConfiguration(NodeService):
    options: Options
    store: LocalStore
    host: NodeHost
    readmission: Readmission
    check: ConfigurationCheck
    board: Board
    busy: Callable[[], bool]
    _running: conf.Document | None = None  # what corosync runs with, or can reload; None if unknown
    _expected_version: int = 0  # of the host's file at the start, until corosync has been asked
    _former: conf.Document | None = None  # `_running` before the start
    _outdated: bytes = b""  # a newer file that a committed change has not reached
    _unloaded: bytes = b""  # a newer file that an administrator is still editing
    _checked: bytes = b""
    _last_loaded: int = 0  # the version that corosync last reported
    _lagging_since_s: float | None = None
    clock_s: Callable[[], float] = time.monotonic

    def on_start(self) -> None:
        if not self._expected_version:
            self._former = self._running
        self._running, self._last_loaded = self.store.own_copy(), 0
        self._expected_version = self._running.config_version if self._running else 0

    def on_commit(self) -> None:
        if (local := self.store.own_copy()) is None:
            return
        if local.source != self._outdated:
            self._lagging_since_s = None  # each version gets its own time for a reload
        self._outdated, committed = local.source, self.store.engine_document()
        if committed is not None and local.config_version > committed.config_version and self.store.is_listed:
            try:
                keep_copy(self.options.configuration)  # marks it as outdated after a reboot too
                if local.source == self._unloaded:  # the reload that follows a commit must not load the unfinished edit
                    replace_configuration(self.options.configuration, versions.text_of(committed).encode())
                    local = committed
            except OSError as error:
                log.warning("This host's edited corosync.conf cannot be replaced: %s", error)
        if self._running is not None and not versions.needs_restart(self._running, local):
            self._running = local

    def can_restart(self) -> bool:
        """Whether corosync would start again with this host's file."""
        local = self.store.own_copy() if self.store.is_open and not self.busy() else None
        return local is not None and local.source != self._unloaded and self._is_plausible(local)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            try:
                await self._reconcile()
            except (QuireError, OSError) as error:
                log.warning("This host's corosync.conf still differs from the cluster's: %s", error)

    async def _reconcile(self) -> None:
        store, since_s = self.store, self._lagging_since_s
        self._lagging_since_s = None  # only an uninterrupted lag counts
        if not (store.is_open and store.clustered) or self.busy():
            return
        committed, local = store.engine_document(), store.own_copy()
        if committed is None or local is None or store.tree.find(trial.PATH):  # a link change has its own rollback
            return
        if not store.connection.connected:
            await self._replace_rejected(committed, local)
        elif local.config_version > committed.config_version:
            if store.replica.writable:
                await self._commit(committed, local)
            elif not versions.has_same_members(committed, local) and self._is_outdated(local):
                await self._update_members(committed, local, since_s)
        elif local != committed:
            await self._replace_adopted(committed, local)
        elif await self._needs_restart(local, since_s):
            log.warning("Restarting corosync, which cannot reload version %d of corosync.conf.", local.config_version)
            await self.readmission.install(None)

    async def _loaded_version(self) -> int:
        return (await self.store.connection.engine.configuration()).config_version

    def _reported(self) -> dict[int, Collection[str]]:
        """The addresses that the online nodes have."""
        if self.options.engine != "corosync":  # every loopback address exists
            return {}
        members = self.store.replica.members
        if len(members) == 1:  # the only node of a cluster has no links to report on
            return {members[0]: local_addresses()}
        return {each: self.board.card(each).addresses for each in members}

    async def _replace_rejected(self, committed: conf.Document, local: conf.Document) -> None:
        """Without quorum too, because the same typo may be on every host."""
        if local.root == committed.root or local.source == self._checked or not self.store.is_listed:
            return
        self._checked = local.source
        wanted = versions.following_quorum(committed, local)
        if wanted is not None and await self.check.is_only_rejected(local, wanted) and self.store.own_copy() == local:
            await self.readmission.install(wanted)

    async def _replace_adopted(self, committed: conf.Document, local: conf.Document) -> None:
        """A member may have been outdated. No reload would correct its content, because the version is the same."""
        if local.config_version < committed.config_version or local.source != self.readmission.adopted:
            return
        wanted = versions.following_quorum(committed, local)
        if wanted is not None and self.store.replica.writable and self._is_plausible(wanted):
            await self.readmission.install(wanted)

    async def _needs_restart(self, local: conf.Document, since_s: float | None) -> bool:
        if self._expected_version and (loaded := await self._loaded_version()):
            if loaded < self._expected_version:  # corosync was running already
                self._running = self._former
            self._expected_version = 0
        if self._running is None:
            if (loaded := await self._loaded_version()) != local.config_version:
                return 0 < loaded < local.config_version and self._has_lagged(since_s) and self._is_plausible(local)
            if since_s is not None and not self.store.replica.writable:  # it has reloaded, which applies no new port
                return self._is_plausible(local)
        elif self._running is not local and versions.needs_restart(self._running, local):
            return self._is_plausible(local)
        self._running = local
        return await self._is_stalled(local, since_s)

    async def _is_stalled(self, local: conf.Document, since_s: float | None) -> bool:
        """corosync reloads only in a stable ring, and no ring is stable while it does not know one of the members.

        It then reports no membership change, so the store may look writable. Only a write shows the stall."""
        if self._last_loaded != local.config_version:
            self._last_loaded = await self._loaded_version() or self._last_loaded  # a stalled corosync may not respond
        if not (0 < self._last_loaded < local.config_version and self._has_lagged(since_s)):
            return False
        if await accepts_write(self.store):
            return False
        return await self._loaded_version() in (0, self._last_loaded) and not self.busy()

    def _has_lagged(self, since_s: float | None) -> bool:
        """After True, the time starts again."""
        start_s = self.clock_s() if since_s is None else since_s
        has_lagged = self.clock_s() - start_s >= LAGGING_S
        self._lagging_since_s = None if has_lagged else start_s
        return has_lagged

    def _is_plausible(self, local: conf.Document) -> bool:
        """Whether the hosts have the file's addresses. A typo must not stop the cluster."""
        valid = versions.plausible(local, self._known_addresses())
        return self.readmission.is_usable(local) and valid == versions.addresses_in(local)

    def _known_addresses(self) -> dict[int, Collection[str]]:
        return {each: addresses for each, addresses in self._reported().items() if addresses}

    def _is_outdated(self, local: conf.Document) -> bool:
        return local.source in (self._outdated, kept_copy(self.options.configuration))

    async def _update_members(self, committed: conf.Document, local: conf.Document, since_s: float | None) -> None:
        """Quorum may never return while this corosync does not know a member that the others know.

        The file may instead be ahead of a store that is still catching up."""
        if not self.store.is_listed or self.store.replica.machine.uncommitted_writes(CONFIGURATION):
            return
        offered = self.readmission.offered()
        newest = versions.newest(committed, *offered) or committed
        if self._has_lagged(since_s) and offered and newest.config_version < local.config_version:
            merged = versions.to_commit(newest, local, self._known_addresses(), is_trusted=False)
            if not versions.has_same_members(merged, local) and self._is_plausible(merged):
                await self.readmission.install(conf.with_version(merged, local.config_version))

    async def _commit(self, committed: conf.Document, local: conf.Document) -> None:
        """Until it is committed, no later change of corosync.conf would reach this host."""
        expected, loaded = unchanged(self.store.tree, CONFIGURATION), await self._loaded_version()
        self._unloaded = local.source if loaded == committed.config_version else b""
        if loaded != local.config_version or not all((reported := self._reported()).values()):
            return
        is_trusted = not self._is_outdated(local) and not (await self.check.validate(local.source)).errors
        wanted = versions.to_commit(committed, local, reported, is_trusted=is_trusted)
        if wanted is not local:
            keep_copy(self.options.configuration)
        await self.host.commit([expected, Write(CONFIGURATION, versions.text_of(wanted).encode())])
        what = "is committed" if wanted is local else f"is saved as {REPLACED}; only its valid addresses are committed"
        await self.host.cluster_log(f"version {local.config_version} of this host's corosync.conf {what}")
