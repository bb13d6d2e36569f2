"""Changes link addresses in this host's corosync.conf without quorum.

`cluster/node/membership/host_configuration.py` commits the file once the nodes meet."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.corosync import conf
from cluster.errors import Conflict, InvalidInput
from cluster.membership import versions
from cluster.membership.links.plan import parse_link_spec
from cluster.message import Message
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.membership.host import NodeHost
from cluster.node.membership.preconditions import cluster_document
from cluster.node.membership.readmission import Readmission
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore


@dataclass(frozen=True)
class LinkRepair:
    options: Options
    store: LocalStore
    host: NodeHost
    readmission: Readmission
    check: ConfigurationCheck

    def current(self) -> conf.Document:
        """Raises NotInCluster."""
        committed = cluster_document(self.store)
        return versions.newest(committed, self.store.own_copy()) or committed

    async def plan(self, links: Mapping[int, str]) -> conf.Document:
        """Raises NotInCluster, Conflict, InvalidInput."""
        current = self.current()
        if self.store.replica.writable and self.readmission.is_usable(current):  # or its own votes are a majority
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
            await self.readmission.install(repaired)
            await self.host.cluster_log(f"link addresses repaired without quorum by {user}")
