"""Rotates the corosync key: the new key is staged in the store, then installed, and then all nodes reload once.

The member with the lowest ID leads. It stages and installs a key only when exactly the configured nodes are online and
have applied the previous step. So a node that crashes knows every key that the others may use, and tries both while it
has no quorum. The reload therefore does not wait for it.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from cluster.errors import QuireError, Unavailable
from cluster.membership.keys import (
    KEY,
    KEY_ACTIVE,
    KEY_BYTES,
    KEY_BYTES_MIN,
    KEY_DUE,
    KEY_FORMER,
    KEY_NEXT,
    KEY_OLDER,
    KEY_REVOKED,
    is_rotating,
    older_keys,
    write_older_keys,
)
from cluster.membership.removal import tombstone
from cluster.node.engine.corosync_files import replace_key
from cluster.node.engine.reloading import is_lagging
from cluster.node.membership.stalled_ring import settling_s
from cluster.node.store.applied import applied_everywhere
from cluster.node.store.local_store import LocalStore
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Remove, Write, digest_of
from cluster.replica.phases import Phase
from cluster.replication.records import unchanged

POLL_S = 0.5
HEARD_S = 1.0  # a member that is finishing a workflow installs the key at a later poll
# How long to wait for quorum before trying the other key, and how long to keep each. The times differ so that two nodes
# that alternate will meet.
PATIENCE_S, FORMER_S, NEW_S = 3.0, 20.0, 10.0
NOT_SEEKING = (Phase.ACTIVE, Phase.FAILED)  # no key helps a store that has failed

log = logging.getLogger(__name__)


class KeyRotation:
    def __init__(
        self,
        authkey: Path,
        local_store: LocalStore,
        busy: Callable[[], bool],
        clock_s: Callable[[], float] = time.monotonic,
    ) -> None:
        self._authkey, self._local_store, self._busy, self._clock_s = authkey, local_store, busy, clock_s
        self._try_at_s: float | None = None  # when this node, which cannot write, tries the other key
        self._tries_former = False
        self._has_tried = False  # so corosync may still use the former key

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            if not self._local_store.is_open or self._busy():
                continue
            try:
                self.install()
                await self._lead()
                await self._seek()
            except OSError as error:
                log.debug("The corosync key cannot be written yet: %s", error)  # the next poll retries
            except QuireError as error:
                log.info("The corosync key is not rotated yet: %s", error.message)

    def install(self) -> None:
        """On a member, replaces an older authkey with the store's."""
        key, document = self._local_store.tree.read(KEY), self._local_store.document()
        if key is None or len(key) < KEY_BYTES_MIN or document is None or not self._local_store.is_listed:
            return
        if self._authkey.exists() and self._is_older(self._authkey.read_bytes(), key):
            replace_key(self._authkey, key)
            log.info("Installed the cluster's current corosync key.")

    def _is_older(self, present: bytes, key: bytes) -> bool:
        """A readmitted node has a newer key on disk than in its store, until it has synchronized."""
        return present not in (key, self._local_store.tree.read(KEY_NEXT)) and (
            self._local_store.replica.writable or present == self._local_store.tree.read(KEY_FORMER)
        )

    async def _lead(self) -> None:
        tree = self._local_store.tree
        key = tree.read(KEY)
        if key is not None and is_rotating(tree) and not tree.read(KEY_NEXT):
            await self._activate(key)
        elif self._leads():
            await self._stage_and_commit()

    async def _stage_and_commit(self) -> None:
        tree = self._local_store.tree
        due, listed = tree.read(KEY_DUE), unchanged(tree, CONFIGURATION)
        if due is not None and not is_rotating(tree) and self._authkey.exists() and self._is_replicated():
            await self._propose([Expect(KEY_DUE, digest_of(due)), *self.beginning()])
        if not (staged := tree.read(KEY_NEXT)) or await is_lagging(self._local_store):  # see `reload_members`
            return
        if await applied_everywhere(self._local_store.driver) and self._leads():
            await self._propose([listed, Expect(KEY_NEXT, digest_of(staged)), Write(KEY, staged), Remove(KEY_NEXT)])

    async def _activate(self, key: bytes) -> None:
        if not self._leads(needs_all=False) or not self._is_replicated():
            return
        await asyncio.sleep(HEARD_S)
        if not await applied_everywhere(self._local_store.driver) or not self._leads(needs_all=False):
            return
        await self._local_store.connection.engine.reload()
        is_revoked = self._local_store.tree.find(KEY_REVOKED)
        revoked = [Remove(KEY_FORMER, missing_ok=True), Remove(KEY_REVOKED)] if is_revoked else []
        await self._propose([Expect(KEY, digest_of(key)), Write(KEY_ACTIVE, digest_of(key).encode()), *revoked])
        log.info("The members use the new corosync key.")

    def beginning(self) -> list[AnyOperation]:
        """The change that stages a new key."""
        tree = self._local_store.tree
        return [
            unchanged(tree, CONFIGURATION),
            unchanged(tree, KEY),
            Mkdir("priv", parents=True),
            Write(KEY_OLDER, self._older()),
            Write(KEY_FORMER, self._authkey.read_bytes()),
            Write(KEY_NEXT, secrets.token_bytes(KEY_BYTES), create=True),
            Remove(KEY_DUE, missing_ok=True),
            *self._drop_tombstones(),
        ]

    def _drop_tombstones(self) -> list[AnyOperation]:
        """All nodes are online, so the tombstones of undone removals can go. Otherwise a node that is removed now could
        use the old key to get the new one in their name. A retired installation still needs its tombstone."""
        tree, document = self._local_store.tree, self._local_store.document()
        paths = [tombstone.stone_path(node.name) for node in document.nodes()] if document is not None else []
        return [_dropped(path, data) for path in paths if (data := tree.read(path)) is not None]

    def _older(self) -> bytes:
        """A node that was offline during several rotations authenticates with the key that it had then."""
        former, older = self._local_store.tree.read(KEY_FORMER), older_keys(self._local_store.tree.read(KEY_OLDER))
        return write_older_keys([former, *older] if former is not None else older)

    async def _seek(self) -> None:
        """Without quorum during a rotation, alternates between the new key and the previous one."""
        tree, now_s = self._local_store.tree, self._clock_s()
        staged, former = self._newest(KEY_NEXT), self._newest(KEY_FORMER)
        key = staged or tree.read(KEY)
        changing = former is not None and (bool(staged) or is_rotating(tree))
        present = self._authkey.read_bytes() if self._authkey.exists() else b""
        if former and present == staged and self._local_store.replica.writable:
            await self._reload_with(former)  # a majority has met on a key that an absent node may not know
        if self._has_tried and self._local_store.replica.writable and not staged:
            await asyncio.sleep(HEARD_S)  # the majority may have met on the former key, which a readmitted node lacks
            await self._local_store.connection.engine.reload()
            self._has_tried = False
        if not changing or self._local_store.replica.phase in NOT_SEEKING or present not in (key, former):
            self._try_at_s, self._tries_former = None, False
            return
        if self._try_at_s is None:
            self._try_at_s, self._tries_former = now_s + PATIENCE_S, present == former
        if now_s < self._try_at_s or await self._may_settle(now_s - self._try_at_s):
            return
        if self._local_store.replica.writable or self._authkey.read_bytes() != present:  # meanwhile
            return
        self._tries_former, self._has_tried = not self._tries_former, True
        self._try_at_s = now_s + (FORMER_S if self._tries_former else NEW_S)
        chosen = former if self._tries_former else key
        assert chosen is not None
        await self._reload_with(chosen)  # `install` restores the new key afterwards, unless it is only staged
        log.warning("No quorum during the key rotation: trying the %s key.", "former" if self._tries_former else "new")

    async def _may_settle(self, waited_s: float) -> bool:
        """The ring may have all members, and a reload would split it by the key that each has on disk."""
        quorum = (await self._local_store.connection.engine.status()).quorum
        return (quorum is None or quorum.quorate) and waited_s < settling_s(self._local_store.document())

    def _newest(self, path: str) -> bytes | None:
        """After a power cut, the last changes are in the log, but not in the tree until there is quorum."""
        replica = self._local_store.replica
        pending = () if replica.writable else replica.machine.uncommitted_writes(path)
        return next(iter(pending), self._local_store.tree.read(path))

    async def _reload_with(self, key: bytes) -> None:
        replace_key(self._authkey, key)
        await self._local_store.connection.engine.reload()

    def _leads(self, *, needs_all: bool = True) -> bool:
        replica, document = self._local_store.replica, self._local_store.document()
        if document is None or not replica.writable:
            return False
        present, configured = set(replica.members), {node.node_id for node in document.nodes()}
        return (present == configured if needs_all else present <= configured) and replica.node_id == min(present)

    def _is_replicated(self) -> bool:
        replica = self._local_store.replica
        index = replica.machine.log.commit.index
        return all(replica.view.acked.get(node_id, 0) >= index for node_id in replica.members)

    async def _propose(self, operations: Sequence[AnyOperation]) -> None:
        await self._local_store.driver.propose(tuple(operations), user="root@pam", door="node")


def _dropped(path: str, stone: bytes) -> AnyOperation:
    try:
        retired = tombstone.read(stone).of_retired()
    except Unavailable:
        retired = None
    return Write(tombstone.stone_path(retired.name), tombstone.write(retired)) if retired else Remove(path)
