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
    _checked: bytes = b""
    _loaded: int = 0  # the version that corosync last reported; 0 if unknown
    _pid: int | None = None  # of that corosync
    _lagging_since_s: float | None = None
    clock_s: Callable[[], float] = time.monotonic

    def on_start(self) -> None:
        if self._loaded and self._pid is not None and self._pid == self.store.connection.service.running_pid():
            return  # only the connection was lost
        if not self._expected_version:
            self._former = self._running
        self._running, self._loaded = self.store.own_copy(), 0
        self._expected_version = self._running.config_version if self._running else 0

    def _notice_new_process(self) -> None:
        """An administrator may restart corosync during one attempt to connect."""
        if self._loaded and self._pid != self.store.connection.service.running_pid():
            self.on_start()

    def on_commit(self) -> None:
        self._notice_new_process()
        if (local := self.store.own_copy()) is None:
            return
        if local.source != self._outdated:
            self._lagging_since_s = None  # each version gets its own time for a reload
        self._outdated, committed = local.source, self.store.engine_document()
        if committed is not None and local.config_version > committed.config_version and self.store.is_listed:
            try:
                keep_copy(self.options.configuration)  # marks it as outdated after a reboot too
                if self._is_unfinished(committed, local):  # the reload that follows a commit must not load it
                    replace_configuration(self.options.configuration, versions.text_of(committed).encode())
                    local = committed
            except OSError as error:
                log.warning("This host's edited corosync.conf cannot be replaced: %s", error)
        if self._running is not None and not versions.needs_restart(self._running, local):
            self._running = local

    def missed_version(self) -> int:
        """The committed version that corosync could reload but has not, or 0."""
        local = self._running
        if local is None or self._expected_version or not 0 < self._loaded < local.config_version:
            return 0
        return local.config_version if local == self.store.engine_document() else 0

    async def restart(self, reason: str) -> None:
        """Restarts corosync, unless it would not start again. An unfinished edit is replaced, and kept as a copy."""
        if not self.store.is_open or self.busy():
            return
        self._notice_new_process()
        committed, local = self.store.engine_document(), self.store.own_copy()
        replacement = committed if committed is not None and self._is_unfinished(committed, local) else None
        if (wanted := replacement or local) is not None and (self.missed_version() or self._is_plausible(wanted)):
            log.warning("Restarting corosync, which %s.", reason)
            await self.readmission.install(replacement)

    def _is_unfinished(self, committed: conf.Document, local: conf.Document | None) -> bool:
        """Whether the host's file is an administrator's edit that corosync has not loaded."""
        if not 0 < self._loaded <= committed.config_version:
            return False
        if local is None:
            return True
        is_edited = local.config_version > committed.config_version or local not in (committed, self._running)
        pending = self.store.replica.machine.uncommitted_writes(CONFIGURATION)
        return is_edited and local.source not in (self.readmission.written, *pending)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            try:
                await self._reconcile()
            except (QuireError, OSError) as error:
                log.warning("This host's corosync.conf still differs from the cluster's: %s", error)

    async def _reconcile(self) -> None:
        await self._read_loaded_version()
        store, since_s = self.store, self._lagging_since_s
        self._lagging_since_s = None  # only an uninterrupted lag counts
        if not (store.is_open and store.clustered) or self.busy():
            return
        committed, local = store.engine_document(), store.own_copy()
        if committed is None or local is None or store.tree.find(trial.PATH):  # a link change has its own rollback
            return
        if not store.connection.connected and await self._replace_rejected(committed, local):
            return
        if local.config_version > committed.config_version and not store.replica.writable:
            await self._update_members(committed, local, since_s)
        elif not store.connection.connected:
            return
        elif local.config_version > committed.config_version:
            await self._commit(committed, local)
        elif local != committed:
            await self._replace_adopted(committed, local)
        elif self._needs_restart(local, since_s):
            log.warning("Restarting corosync, which cannot reload version %d of corosync.conf.", local.config_version)
            await self.readmission.install(None)

    async def _read_loaded_version(self) -> None:
        """Keeps the last answer, because a stalled corosync may not respond."""
        store = self.store
        if not (store.is_open and store.clustered) or store.connection.idle or store.tree.find(trial.PATH):
            self._loaded = 0  # the rollback of a link change writes newer files, which are not edits
            return
        self._notice_new_process()
        connection, local = store.connection, store.own_copy()
        if connection.connected and not self.busy() and local is not None and local.config_version != self._loaded:
            pid = connection.service.running_pid()
            if loaded := (await connection.engine.configuration()).config_version:
                self._loaded, self._pid = loaded, pid

    def _reported(self) -> dict[int, Collection[str]]:
        """The addresses that the online nodes have."""
        if self.options.engine != "corosync":  # every loopback address exists
            return {}
        members = self.store.replica.members
        if len(members) == 1:  # the only node of a cluster has no links to report on
            return {members[0]: local_addresses()}
        return {each: self.board.card(each).addresses for each in members}

    async def _replace_rejected(self, committed: conf.Document, local: conf.Document) -> bool:
        """Without quorum too, because the same typo may be on every host. Returns whether it has checked the file."""
        if local.root == committed.root or local.source == self._checked or not self.store.is_listed:
            return False
        self._checked = local.source
        wanted = versions.following_quorum(committed, local)
        if wanted is not None and await self.check.is_only_rejected(local, wanted) and self.store.own_copy() == local:
            await self.readmission.install(wanted)
        return True

    async def _replace_adopted(self, committed: conf.Document, local: conf.Document) -> None:
        """A member may have been outdated. No reload would correct its content, because the version is the same."""
        if local.config_version < committed.config_version or local.source != self.readmission.adopted:
            return
        wanted = versions.following_quorum(committed, local)
        if wanted is not None and self.store.replica.writable and self._is_plausible(wanted):
            await self.readmission.install(wanted)

    def _needs_restart(self, local: conf.Document, since_s: float | None) -> bool:
        if self._expected_version and self._loaded:
            if self._loaded < self._expected_version:  # corosync was running already
                self._running = self._former
            self._expected_version = 0
        if self._running is None:
            if self._loaded != local.config_version:
                is_lagging = 0 < self._loaded < local.config_version
                return is_lagging and self._has_lagged(since_s) and self._is_plausible(local)
            if since_s is not None and not self.store.replica.writable:  # it has reloaded, which applies no new port
                return self._is_plausible(local)
        elif self._running is not local and versions.needs_restart(self._running, local):
            return self._is_plausible(local)
        self._running = local
        return False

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
        """Quorum may never return while this corosync does not know a member that the others know."""
        is_outdated = self._is_outdated(local) or local.source == self.readmission.adopted
        newest = versions.with_missed_members(committed, local, self.readmission.offered, is_outdated)
        if newest is None or not self.store.is_listed or self.store.replica.machine.uncommitted_writes(CONFIGURATION):
            return
        if self._has_lagged(since_s):
            merged = versions.to_commit(newest, local, self._known_addresses(), is_trusted=False)
            if self._is_plausible(merged):
                await self.readmission.adopt(conf.with_version(merged, local.config_version))

    async def _commit(self, committed: conf.Document, local: conf.Document) -> None:
        """Until it is committed, no later change of corosync.conf would reach this host."""
        expected = unchanged(self.store.tree, CONFIGURATION)
        if self._loaded != local.config_version or not all((reported := self._reported()).values()):
            return
        is_trusted = not self._is_outdated(local) and not (await self.check.validate(local.source)).errors
        wanted = versions.to_commit(committed, local, reported, is_trusted=is_trusted)
        if wanted is not local:
            keep_copy(self.options.configuration)
        await self.host.commit([expected, Write(CONFIGURATION, versions.text_of(wanted).encode())])
        what = "is committed" if wanted is local else f"is saved as {REPLACED}; only its valid addresses are committed"
        await self.host.cluster_log(f"version {local.config_version} of this host's corosync.conf {what}")
