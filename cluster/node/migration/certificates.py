"""This node's certificates for migration and replication.

Nothing listens between transfers, so the CA is created, renewed and replaced when a transfer begins.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from datetime import UTC, datetime

from cluster import codec
from cluster.access.names import ROOT
from cluster.control.migration_tls import Credentials
from cluster.corosync import conf
from cluster.deadline import time_limit
from cluster.errors import StoreRefusal, Unavailable
from cluster.membership.keys import KEY_ACTIVE
from cluster.node.certificates import migration_authority
from cluster.node.certificates.migration_authority import PATH, Authority
from cluster.node.guests.config.files import Store
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Write, digest_of

BEHIND_S, POLL_S = 10.0, 0.01


class MigrationCertificates:
    def __init__(self, node: str, store: Store, clock_s: Callable[[], float] = time.time) -> None:
        self._node, self._store, self._clock_s = node, store, clock_s
        self._issued: Credentials | None = None

    async def authority(self) -> str:
        """On the node that begins a transfer: the fingerprint of the current CA, for `credentials` on both nodes.

        Raises the store's errors if the CA has to be replaced and the store is read-only."""
        tree, now = self._store.tree, datetime.fromtimestamp(self._clock_s(), UTC)
        configuration, data = tree.read(CONFIGURATION), tree.read(PATH)
        nodes = tuple(sorted(node.node_id for node in conf.parse(configuration).nodes())) if configuration else ()
        epoch, stored = digest_of(tree.read(KEY_ACTIVE) or b""), migration_authority.read(data)
        if stored is not None and stored.is_current(nodes, epoch, now):
            return stored.fingerprint
        created = migration_authority.create(nodes, epoch, now, replaces=stored)
        change: list[AnyOperation] = [] if data is None else [Expect(PATH, digest_of(data))]
        change += [Mkdir("priv", parents=True), Write(PATH, codec.to_json(created) + b"\n", create=data is None)]
        try:
            await self._store.propose(change, ROOT)
        except StoreRefusal:
            other = migration_authority.read(self._store.tree.read(PATH))
            if other is None or other == stored:
                raise
            return other.fingerprint  # a concurrent transfer has replaced it
        return created.fingerprint

    async def credentials(self, authority: str) -> Credentials:
        """A certificate for this node's name. Waits until the CA with this fingerprint has reached this node."""
        issuer = await self._stored(authority)
        if self._issued is None or self._issued.authority != issuer.certificate:
            self._issued = migration_authority.issue(issuer, self._node)
        return self._issued

    async def _stored(self, fingerprint: str) -> Authority:
        try:
            async with time_limit(BEHIND_S):
                while True:
                    stored = migration_authority.read(self._store.tree.read(PATH))
                    if stored is not None and (found := stored.find(fingerprint)):
                        return found
                    await asyncio.sleep(POLL_S)
        except TimeoutError:
            raise Unavailable(f"{self._node} does not have the current migration CA. Try again.") from None
