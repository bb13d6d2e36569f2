"""The daemon's implementation of `LinkHost`."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Mapping, Sequence

from cluster.corosync import conf
from cluster.errors import NotFound, Unavailable
from cluster.health.releases import CONFIRMS_LINKS_BY_VERSION
from cluster.membership import versions
from cluster.membership.links import trial as link_trial
from cluster.membership.links.change import unheard
from cluster.membership.links.plan import way_back
from cluster.membership.links.trial import Trial
from cluster.message import Message
from cluster.model import LinkState
from cluster.node.membership.change_host import ChangingHost
from cluster.node.membership.host import NodeHost
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Expect, Mkdir, Remove, Write, digest_of
from cluster.replica.tree import AnyOperation

REPORT_S = 8.0  # how long a node may take to report its addresses


class NodeLinkHost(ChangingHost):
    def __init__(self, host: NodeHost, local_store: LocalStore, board: Board, *, on_loopback: bool) -> None:
        super().__init__(host)
        self._local_store, self._board, self._on_loopback = local_store, board, on_loopback
        self._revert_lock = asyncio.Lock()  # a user and the timeout may revert at the same time

    async def commit_links(self, document: bytes, expected_digest: str, trial: Trial | None) -> None:
        operations: list[AnyOperation] = [Expect(CONFIGURATION, expected_digest), Write(CONFIGURATION, document)]
        if trial is not None:
            operations += [Mkdir("priv", parents=True), Write(link_trial.PATH, link_trial.encode(trial), create=True)]
        await self._commit(operations)
        await self._host.activate_configuration()

    async def _commit(self, operations: Sequence[AnyOperation]) -> None:
        await self._host.commit(operations, is_link_change=True)

    async def trial(self) -> Trial | None:
        return link_trial.decode(self._local_store.tree.read(link_trial.PATH))

    async def confirm(self) -> None:
        store, older = self._local_store, await self._host.members_before(CONFIRMS_LINKS_BY_VERSION)
        data = store.tree.read(link_trial.PATH)
        if data is None:
            raise NotFound(Message("No link change is pending."))
        operations: list[AnyOperation] = [Expect(link_trial.PATH, digest_of(data)), Remove(link_trial.PATH)]
        if (trial := link_trial.decode(data)) is not None:
            newest = versions.newest(store.document(), store.own_copy())
            link_trial.check_whole(trial, newest.config_version if newest else 0)
            operations.append(Expect(CONFIGURATION, digest_of(trial.wanted.encode())))
            if not older or len(store.replica.members) < len(store.nodes()):
                operations.append(Write(CONFIGURATION, link_trial.confirmed(trial)))
        await self._commit(operations)
        with contextlib.suppress(Unavailable):  # only the version is new, and `ConfigReloader` retries
            await self._host.activate_configuration()
        await self.cluster_log("the change of links is confirmed")

    async def go_back(self) -> None:
        async with self._revert_lock:
            await self._go_back()

    async def _go_back(self) -> None:
        data, current = self._local_store.tree.read(link_trial.PATH), self._local_store.tree.read(CONFIGURATION)
        trial = link_trial.decode(data)
        if trial is None or data is None or current is None:
            return
        *between, fallback = way_back(conf.parse(current), conf.parse(trial.fallback))
        for document in between:
            text = conf.render(document).encode()
            await self._commit([Expect(CONFIGURATION, digest_of(current)), Write(CONFIGURATION, text)])
            await self._host.activate_configuration()
            current = text
            await self._until_heard(document)
        unchanged = Expect(link_trial.PATH, digest_of(data))
        restore = Write(CONFIGURATION, conf.render(fallback).encode())
        await self._commit([unchanged, Expect(CONFIGURATION, digest_of(current)), restore])
        await self._host.activate_configuration()
        await self._commit([unchanged, Remove(link_trial.PATH)])  # only after the reload has succeeded
        await self.cluster_log("the change of links was not confirmed: the former links are back")

    async def _until_heard(self, document: conf.Document) -> None:
        """A restored link should be up before the next one is removed."""
        deadline_s = time.monotonic() + link_trial.BETWEEN_S
        while unheard(document, await self.link_states()) and time.monotonic() < deadline_s:  # noqa: ASYNC110
            await asyncio.sleep(0.1)

    async def missing_addresses(self, needed: tuple[tuple[str, str], ...]) -> tuple[tuple[str, str], ...]:
        if self._on_loopback:
            return ()  # every loopback address exists
        await asyncio.sleep(0)
        deadline_s = time.monotonic() + REPORT_S
        while missing := [(name, address) for name, address in needed if address not in self._addresses(name)]:
            if time.monotonic() > deadline_s:
                silent = [name for name, _ in missing if not self._addresses(name)]
                if silent:
                    raise Unavailable(f"{silent[0]} did not report its addresses.")
                return tuple(missing)
            await asyncio.sleep(0.2)
        return ()

    def _addresses(self, name: str) -> tuple[str, ...]:
        document = self._local_store.document()
        listed = document.node(name) if document is not None else None
        return self._board.card(listed.node_id).addresses if listed is not None else ()

    async def link_states(self) -> Mapping[int, tuple[LinkState, ...]]:
        return {node_id: self._board.card(node_id).link_states for node_id in self._board.members}
