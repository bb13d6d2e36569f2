"""Changes link addresses in this host's corosync.conf without quorum, and commits such a file once the nodes meet.

`cluster/membership/versions.py` has the rules."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from cluster.corosync import conf
from cluster.errors import Conflict, InvalidInput, QuireError
from cluster.membership import versions
from cluster.membership.links import trial
from cluster.membership.links.plan import parse_link_spec
from cluster.message import Message
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.lifecycle import NodeService
from cluster.node.membership.host import NodeHost
from cluster.node.membership.preconditions import cluster_document
from cluster.node.membership.readmission import REPLACED, Readmission
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore
from cluster.replica.effects import Committed
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Write
from cluster.replication.records import unchanged

POLL_S = 1.0

log = logging.getLogger(__name__)


@dataclass
class LinkRepair(NodeService):
    options: Options
    store: LocalStore
    host: NodeHost
    readmission: Readmission
    check: ConfigurationCheck
    board: Board
    busy: Callable[[], bool]
    _running: conf.Document | None = None  # the newer file that corosync runs with
    _outdated: bytes = b""  # a newer file that a committed change has not reached

    def current(self) -> conf.Document:
        """Raises NotInCluster."""
        committed = cluster_document(self.store)
        return versions.newest(committed, self.store.own_copy()) or committed

    async def plan(self, links: Mapping[int, str]) -> conf.Document:
        """Raises NotInCluster, Conflict, InvalidInput."""
        current = self.current()
        if self.store.replica.writable:
            raise Conflict(Message("This node has quorum, so its links need no repair. Edit the links instead."))
        if self.readmission.notice is not None or not self.store.is_listed:
            raise Conflict(Message("This node is no longer a member, and is read-only."))
        if not links:
            raise InvalidInput(Message("Enter the new link addresses."), fields={"links": Message("Enter an address.")})
        loopback = self.options.engine != "corosync"
        specs = [parse_link_spec(number, text, allow_loopback=loopback) for number, text in sorted(links.items())]
        repaired = versions.repaired(current, specs)
        if not self.readmission.is_usable(repaired):
            message = Message(
                "This host lacks an address that {name} would have. Configure the addresses first, and enter those of "
                "all links.",
                name=self.options.name,
            )
            raise InvalidInput(message, fields={"links": message})
        if errors := (await self.check.validate(conf.render(repaired).encode())).errors:
            raise InvalidInput(errors[0], fields={"links": errors[0]})
        if member := await self.readmission.member_with_quorum():
            raise Conflict(Message("{name} has quorum. Edit the links on that node instead.", name=member))
        return repaired

    async def repair(self, links: Mapping[int, str], user: str) -> None:
        """Raises NotInCluster, Conflict, InvalidInput, Unavailable."""
        repaired = await self.plan(links)
        if repaired.nodes() != self.current().nodes():
            self._running = repaired
            await self.readmission.install(repaired)
            await self.host.cluster_log(f"link addresses repaired without quorum by {user}")

    def on_commit(self, changes: tuple[Committed, ...], whole: bool) -> None:
        paths = (change.path for one in changes if one.applied is not None for change in one.applied.paths)
        if (whole or CONFIGURATION in paths) and (local := self.store.own_copy()) is not None:
            self._outdated = local.source

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            try:
                await self.commit_newer_file()
            except (QuireError, OSError) as error:
                log.warning("This host's newer corosync.conf is not committed yet: %s", error)

    async def commit_newer_file(self) -> None:
        """Until it is committed, no later change of corosync.conf would reach this host."""
        store = self.store
        if not (store.is_open and store.clustered and store.replica.writable) or self.busy():
            return
        committed, local = store.document(), store.own_copy()
        if committed is None or local is None or store.tree.find(trial.PATH):  # a link change has its own rollback
            return
        if local.config_version <= committed.config_version:
            running, self._running = self._running, None
            if running is not None and versions.has_other_addresses(running, local):
                await self.readmission.install(None)
            return
        expected = unchanged(store.tree, CONFIGURATION)
        if (await store.connection.engine.configuration()).config_version != local.config_version:
            return  # an administrator is still editing it
        self._running = local
        reported = {each: self.board.card(each).addresses for each in store.replica.members}
        if self.options.engine != "corosync":  # every loopback address exists
            reported = {}
        if not all(reported.values()):
            return
        is_trusted = local.source != self._outdated and not (await self.check.validate(local.source)).errors
        wanted = versions.to_commit(committed, local, reported, is_trusted=is_trusted)
        self.readmission.keep_copy()
        await self.host.commit([expected, Write(CONFIGURATION, versions.text_of(wanted).encode())])
        what = "is committed" if wanted is local else f"is saved as {REPLACED}; only its valid addresses are committed"
        await self.host.cluster_log(f"version {local.config_version} of this host's corosync.conf {what}")
