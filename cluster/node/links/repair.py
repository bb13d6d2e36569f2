"""Changes link addresses in this host's corosync.conf without quorum, and commits such a file once the nodes meet.

The other nodes receive the file through readmission, or get the same repair. `membership/versions.py` has the rules."""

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
from cluster.node.membership.readmission import Readmission
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Write
from cluster.replication.records import unchanged

POLL_S = 1.0

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class LinkRepair(NodeService):
    options: Options
    store: LocalStore
    host: NodeHost
    readmission: Readmission
    check: ConfigurationCheck
    busy: Callable[[], bool]

    def current(self) -> conf.Document:
        """Raises NotInCluster."""
        committed = cluster_document(self.store)
        return versions.newest(committed, self.store.own_copy()) or committed

    async def plan(self, links: Mapping[int, str]) -> conf.Document:
        """Raises NotInCluster, Conflict, InvalidInput."""
        current = self.current()
        if self.store.replica.writable:
            raise Conflict(Message("This node has quorum, so its links need no repair. Edit the links instead."))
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
        return repaired

    async def repair(self, links: Mapping[int, str], user: str) -> None:
        """Raises NotInCluster, Conflict, InvalidInput, Unavailable."""
        repaired = await self.plan(links)
        if repaired.nodes() != self.current().nodes():  # otherwise another node has passed the repair on already
            await self.readmission.install(conf.render(repaired))
            await self.host.cluster_log(f"link addresses repaired without quorum by {user}")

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
        if committed is None or local is None or local.config_version <= committed.config_version:
            return
        expected = unchanged(store.tree, CONFIGURATION)
        running = await store.connection.engine.configuration()
        if running.config_version != local.config_version or store.tree.find(trial.PATH):
            return  # an administrator is still editing it, or a link change is being reverted
        is_valid = not (await self.check.validate(local.source)).errors
        if is_valid and versions.has_same_members(committed, local):
            text, what = local.source, "is committed"
        else:
            text = conf.render(versions.with_addresses_of(committed, local)).encode()
            what = "has other members or is invalid, so only its link addresses are committed"
        await self.host.commit([expected, Write(CONFIGURATION, text)])
        await self.host.cluster_log(f"version {local.config_version} of this host's corosync.conf {what}")
        if text != local.source:
            await self.host.activate_configuration()
