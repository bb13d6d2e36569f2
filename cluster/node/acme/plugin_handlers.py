"""Handlers for ACME challenge plugins."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass

from cluster.access.names import ROOT
from cluster.acme import domains, plugins
from cluster.control import acme_requests as requests
from cluster.errors import Conflict, InvalidInput, NotFound, wrong_field
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.acme import files
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Store
from cluster.node.proposals import check_digest, propose
from cluster.node.store.operations import writes
from cluster.replica.operations import AnyOperation, digest_of
from cluster.replication.records import unchanged

_MODIFY = require.privilege("Sys.Modify", "/")


@dataclass(frozen=True)
class PluginHandlers:
    store: Store
    rights: Rights

    @handles(requests.AcmeApis, require.no_user)
    async def apis(self, request: requests.AcmeApis) -> dict[str, dict[str, str]]:
        return plugins.APIS

    @handles(requests.AcmePlugins, _MODIFY)
    async def list_plugins(self, request: requests.AcmePlugins) -> list[dict[str, str | int]]:
        digest = digest_of(self._data())
        return [_row(each, request.user) | {"digest": digest} for each in plugins.read(self._data()).values()]

    @handles(requests.SetAcmePlugin, _MODIFY)
    async def set_plugin(self, request: requests.SetAcmePlugin) -> None:
        if not domains.NAME.fullmatch(request.id):
            raise wrong_field("id", Message("must be like {example}", example="office-dns"))

        def changing() -> list[AnyOperation]:
            check_digest(self._data(), request.digest)
            if request.type and request.id in plugins.read(self._data()):
                taken = Message("ACME plugin ID '{name}' already exists", name=request.id)
                raise Conflict(taken, fields={"id": Message("is already in use")})
            before = Section(request.type, request.id) if request.type else self._find(request.id)
            after = plugins.changed(before, {key: value.reveal() for key, value in request.values.items()})
            if plugins.uses_host_files(after):
                self.rights.demand_root(request.user)
            return self._replacing(before, after)

        await propose(self.store, changing, request.user)

    @handles(requests.RemoveAcmePlugin, _MODIFY)
    async def remove(self, request: requests.RemoveAcmePlugin) -> None:
        if request.id == domains.STANDALONE:
            raise Conflict(Message("The standalone plugin is built in."))
        if node := next((node for node, _, plugin in files.uses(self.store.tree) if plugin == request.id), None):
            raise files.in_use(request.id, node)
        await propose(self.store, lambda: self._replacing(self._find(request.id), None), request.user)

    def _data(self) -> bytes:
        return self.store.tree.read(plugins.PATH) or b""

    def _find(self, name: str) -> Section:
        if (found := plugins.read(self._data()).get(name)) is None:
            raise NotFound(Message("ACME plugin ID '{name}' does not exist", name=name))
        return found

    def _replacing(self, before: Section, after: Section | None) -> list[AnyOperation]:
        data = sections.replaced(self._data(), before.kind, before.name, after)
        return [unchanged(self.store.tree, plugins.PATH), *writes({plugins.PATH: data})]


def _row(plugin: Section, user: str) -> dict[str, str | int]:
    row: dict[str, str | int] = {"plugin": plugin.name, "type": plugin.kind}
    row |= {key: plugin.properties[key] for key in ("api", "nodes") if key in plugin.properties}
    if plugin.is_on("disable"):
        row["disable"] = 1
    with contextlib.suppress(InvalidInput):  # an order reports what is wrong
        if "validation-delay" in plugin.properties:
            row["validation-delay"] = plugins.delay_s(plugin)
        if user == ROOT and "data" in plugin.properties:
            row["data"] = plugins.data_text(plugin)
    return row
