"""Stops corosync and shows a notice while this node is not listed in the cluster.

A removed node stays out until it leaves or the removal is undone. A node that was only omitted from corosync.conf
rejoins as soon as it is listed again. Either stays until the rest has dropped its vote."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

from cluster.corosync.conf import Document
from cluster.engine.base import EngineLost
from cluster.membership import versions
from cluster.membership.removal import tombstone
from cluster.message import Message
from cluster.node.lifecycle import NodeService
from cluster.node.membership.readmission import Readmission
from cluster.node.membership.tombstones import was_removed
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.replica.machine import CONFIGURATION

POLL_S = 0.2
GRACE_S = 10.0  # the others may need this node's vote to commit its removal

log = logging.getLogger(__name__)


class Removed(NodeService):
    """`sentence` is the notice, or empty."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        busy: Callable[[], bool],
        renamed: Callable[[], str],
    ) -> None:
        self._name, self._local_store, self._busy = options.name, local_store, busy
        self._renamed = renamed
        self.readmission = Readmission(options, local_store, busy)

    @property
    def sentence(self) -> str:
        document = self._local_store.document() if self._local_store.is_open else None
        if document is None or self._busy() or self._renamed() or self.readmission.admitted:
            return ""
        if not self._local_store.is_listed and self.readmission.notice is None and self._is_about_to_be_listed():
            return ""
        if original := self._copied_from(document):
            return Message(
                "This host is named {name}, but its configuration belongs to {original}, a member of the cluster "
                "{cluster_name}. If it is a clone of {original}, run Leave cluster on it; it can then join as "
                "{name}. If it is {original} itself, restore that host name.",
                name=self._name,
                original=original,
                cluster_name=document.cluster_name,
            )
        if self._local_store.is_listed and self.readmission.notice is None:
            return ""
        if self._is_only_omitted():
            return Message(
                "corosync.conf no longer lists {name}, although the node was not removed. The node rejoins "
                "automatically when its entry is restored.",
                name=self._name,
            )
        return Message(
            "{name} was removed from the cluster {cluster_name}. Its copy of the configuration is read-only and is"
            " not kept up to date. Choose Leave cluster to make it standalone; it can then join again.",
            name=self._name,
            cluster_name=document.cluster_name,
        )

    @property
    def exclusion(self) -> str:
        """The value of `ClusterState.exclusion`."""
        if not self.sentence:
            return "keys-refused" if self.readmission.refusal else ""
        document = self._local_store.document()
        return "not-listed" if self._is_only_omitted() and document and not self._copied_from(document) else "removed"

    def _is_about_to_be_listed(self) -> bool:
        """After a power cut, this node's rename may be in the log, but not in the tree until there is quorum."""
        pending = self._local_store.replica.machine.uncommitted_writes(CONFIGURATION)
        document = versions.parse_or_none(next(iter(pending), None))
        return document is not None and document.node(self._name) is not None

    def _is_only_omitted(self) -> bool:
        return self.readmission.notice is None and not was_removed(self._local_store.tree, self._name)

    def _copied_from(self, document: Document) -> str:
        """If this host is a clone under an unknown name, the node that it was cloned from."""
        tree, number = self._local_store.tree, self._local_store.replica.node_id
        known = tree.find(f"nodes/{self._name}") or tree.find(tombstone.folder(self._name))
        if known is not None or document.node(self._name) is not None:
            return ""
        return next((node.name for node in document.nodes() if node.node_id == number), "")

    async def startup(self) -> None:
        """Opens the store, and connects it to the cluster unless this node was removed."""
        if not self._local_store.is_open:
            self._local_store.open()
        await self.readmission.first_look()
        if (not self.sentence or self._is_needed()) and not self._local_store.connection.connected:
            await self._local_store.begin()

    async def watch(self) -> None:
        await asyncio.gather(self._watch(), self.readmission.watch())

    async def _watch(self) -> None:
        while True:
            self._set_read_only_reason()
            await asyncio.sleep(POLL_S)
            if self.sentence and not self._local_store.connection.idle:
                await self._until_not_needed()
                if self.sentence:
                    await self._end()

    def _set_read_only_reason(self) -> None:
        """Without this, a store that never connects would only report that it is starting."""
        if self.sentence and self._local_store.connection.idle and self._local_store.replica.reason != self.sentence:
            self._local_store.driver.on_engine_event(EngineLost(self.sentence))

    async def _until_not_needed(self) -> None:
        end_s = time.monotonic() + GRACE_S
        while self._is_needed() or (self._votes() and time.monotonic() < end_s):  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)

    def _is_needed(self) -> bool:
        """A member that reports the removal has quorum without this node."""
        return self._local_store.is_open and self._local_store.is_departing and self.readmission.notice is None

    def _votes(self) -> bool:
        replica = self._local_store.replica
        return any(replica.node_id in one.votes for one in replica.machine.electorates())

    async def _end(self) -> None:
        log.warning("%s", self.sentence)
        await self._local_store.stop_engine(self.sentence)
        if not self.sentence:  # the removal was undone while corosync was stopping
            self._local_store.connection.connect_in_background()
