"""Handlers for the configuration of metric servers. Some errors have Proxmox VE's wording, which clients match."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.access import stored_secrets
from cluster.access.names import ROOT
from cluster.control.metrics_requests import MetricServerList, RemoveMetricServer, SetMetricServer
from cluster.deadline import within
from cluster.errors import Conflict, Forbidden, InvalidInput, NotFound, Unavailable
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.health import releases
from cluster.message import Message
from cluster.metric_servers import config
from cluster.model import ClusterState
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Store
from cluster.node.metric_servers.client import Client, is_local
from cluster.node.proposals import check_digest, propose
from cluster.node.store.operations import writes
from cluster.replica.operations import AnyOperation, Remove
from cluster.replication.records import unchanged

CHECK_S = 20.0
SERVERS_MAX = 16
FIRST_RELEASE = "0.5.0"
_MODIFY = require.privilege("Sys.Modify", "/")


@dataclass(frozen=True)
class MetricServerHandlers:
    store: Store
    state: Callable[[], ClusterState | None]

    @handles(MetricServerList, require.privilege("Sys.Audit", "/"))
    async def list_servers(self, request: MetricServerList) -> dict[str, dict[str, str | int]]:
        return {name: config.public(each) for name, each in sorted(config.entries(self.store.tree.read).items())}

    @handles(SetMetricServer, _MODIFY)
    async def set_server(self, request: SetMetricServer) -> None:
        section, checked = self._changed(request)
        if not section.is_on("disable"):
            await _check_connection(checked)

        def operations() -> list[AnyOperation]:
            section, server = self._changed(request)
            return self._writing(request.id, config.with_section(self.store.tree.read, section), server.token.reveal())

        await propose(self.store, operations, request.user)

    @handles(RemoveMetricServer, _MODIFY)
    async def remove(self, request: RemoveMetricServer) -> None:
        def operations() -> list[AnyOperation]:
            data = sections.replaced(
                config.content(self.store.tree.read), self._find(request.id).kind, request.id, None
            )
            return self._writing(request.id, data, "")

        await propose(self.store, operations, request.user)

    def _find(self, name: str) -> Section:
        if (found := config.entries(self.store.tree.read).get(name)) is None:
            raise NotFound(Message("no such server '{name}'", name=name))
        return found

    def _changed(self, request: SetMetricServer) -> tuple[Section, config.Server]:
        """The entry after the change, if the user may make it."""
        read = self.store.tree.read
        check_digest(read(config.PATH), request.digest)
        before = self._new(request) if request.type else self._find(request.id)
        entered = {"token": request.token.reveal()} if request.token is not None else {}
        after = config.changed(before, request.values | entered, request.delete)
        kept = "" if entered or "token" in request.delete else config.token_of(read, before)
        server, former = config.server_of(after, entered.get("token", kept).strip()), _addresses(before)
        if kept and server.protocol != "udp":  # UDP has no token
            stored_secrets.check_kept(["token"], former, frozenset([server.address]), request.user)
        if is_local(server.host) and server.address not in (former or ()) and request.user != ROOT:
            raise Forbidden(Message("Only root@pam can send metrics to a loopback or link-local address."))
        return after, server

    def _new(self, request: SetMetricServer) -> Section:
        existing = config.entries(self.store.tree.read)
        if request.id in existing:
            raise Conflict(Message("Metric server '{name}' already exists", name=request.id))
        if len(existing) >= SERVERS_MAX:
            raise Conflict(Message("A cluster can have at most {count} metric servers.", count=SERVERS_MAX))
        releases.require(self.state(), FIRST_RELEASE)
        return Section(request.type, request.id)

    def _writing(self, name: str, data: bytes, token: str) -> list[AnyOperation]:
        """Both files are guarded, or concurrent changes could pair one's address with the other's token."""
        tree, path = self.store.tree, config.TOKEN_FILE.format(name)
        operations = [unchanged(tree, config.PATH), unchanged(tree, path), *writes({config.PATH: data})]
        if token:
            return operations + writes({path: token.encode()})
        return operations if tree.read(path) is None else [*operations, Remove(path)]


def _addresses(section: Section) -> stored_secrets.Addresses | None:
    """None for a new or invalid entry."""
    try:
        return frozenset([config.server_of(section, "").address])
    except InvalidInput:
        return None


async def _check_connection(server: config.Server) -> None:
    try:
        await within(Client(server).check(), CHECK_S)
    except TimeoutError:
        raise Unavailable(Message("The server did not respond in time.")) from None
