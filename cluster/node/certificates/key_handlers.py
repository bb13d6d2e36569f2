"""Replaces all keys that the cluster has generated, in one change of the store.

Each node installs its files when it applies that change, and `KeyRotation` then reloads corosync. So the rotation
completes even if the task that waits for it is interrupted.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime

from msgspec.structs import replace

from cluster import codec
from cluster.control.membership_requests import KeyRotationPlan, PlanKeyRotation, RotateKeys
from cluster.control.responses import TaskStarted
from cluster.errors import Conflict, StoreRefusal
from cluster.health.releases import ROTATES_KEYS
from cluster.membership.host import Host
from cluster.membership.join import tokens
from cluster.membership.keys import KEY_OLDER, KEY_REVOKED, is_rotating
from cluster.membership.removal import tombstone
from cluster.membership.removal.undo import removed_nodes
from cluster.message import Message, listed
from cluster.model import ClusterState, NodeState
from cluster.node.access import require, tickets
from cluster.node.access.keys import CSRF_KEY, TICKET_FORMER_KEY, TICKET_KEY, TICKET_PUBLIC_KEY
from cluster.node.certificates import certificate_authority, custom, first_start, migration_authority
from cluster.node.certificates.first_start import AUTHORITY, AUTHORITY_KEY
from cluster.node.dispatch import handles
from cluster.node.membership.key_rotation import KeyRotation
from cluster.node.polling import until
from cluster.node.store.applied import applied_everywhere
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.replica.operations import AnyOperation, Remove, Write
from cluster.replication.records import unchanged
from cluster.store_files import own_secrets

COMPLETE_S = 120.0
STEPS = (
    Message("Replace the cluster CA, the migration CA and the node certificates."),
    Message("Replace the ticket and CSRF keys, and revoke the join tokens."),
)
CONSEQUENCES = Message("All users are signed out. Browsers and clients must trust the new CA or the new fingerprints.")
UNFINISHED = Message("Not every node uses the new keys yet. The rotation completes when all nodes are online.")


@dataclass(frozen=True)
class KeyHandlers:
    store: LocalStore
    host: Host
    corosync_key: KeyRotation
    tasks: TaskRunner
    state: Callable[[], ClusterState | None]
    is_changing_membership: Callable[[], bool]

    @handles(PlanKeyRotation, require.root)
    async def plan(self, request: PlanKeyRotation) -> KeyRotationPlan:
        warnings = [CONSEQUENCES]
        if removed := [each.name for each in await removed_nodes(self.host) if each.may_be_undone(time.time())]:
            warnings.append(Message("Undoing the removal will no longer let {names} return.", names=listed(removed)))
        steps = (*STEPS, Message("Replace the corosync key.")) if self.store.clustered else STEPS
        return KeyRotationPlan(steps, tuple(warnings), await self._obstacle(), await self._own_secrets())

    @handles(RotateKeys, require.root)
    async def start(self, request: RotateKeys) -> TaskStarted:
        await self._check()
        return {"upid": self.tasks.start("clusterkeys", "", request.user, self._rotate)}

    async def _rotate(self, task: TaskContext) -> None:
        task.step(Message("Generate the keys"), 0.1)
        no_other_rotation = unchanged(self.store.tree, AUTHORITY)
        ticket_keys = await asyncio.to_thread(tickets.new_ticket_keys)
        if not await applied_everywhere(self.store.driver):
            raise Conflict(Message("Not every node responds. No key was changed."))
        await self._check()
        stones = {
            tombstone.stone_path(each.name): tombstone.write(replace(each, locked_out=True))
            for each in await removed_nodes(self.host)
        }
        try:
            await self.store.driver.propose(
                [no_other_rotation, *writes(stones), *self._change(*ticket_keys)], user=task.user, door="workflow"
            )
        except StoreRefusal as error:
            raise Conflict(Message("The keys were not replaced: {reason}", reason=error.message)) from None
        await self.host.cluster_log(f"all cluster keys rotated by {task.user}")
        task.log("The new keys are stored. The rotation now completes even if this task is interrupted.")
        for line in await self._own_secrets():
            task.log(f"Change these yourself if they were disclosed. {line}")
        task.step(Message("Wait for the nodes"), 0.5)
        await until(self._is_complete, COMPLETE_S, UNFINISHED)
        for node in self._nodes():
            task.log(f"Fingerprint of {node.name}: {node.fingerprint}")

    def _change(self, ticket_key: bytes, ticket_public_key: bytes) -> list[AnyOperation]:
        tree, now = self.store.tree, datetime.now(UTC)
        files = {TICKET_KEY: ticket_key, TICKET_PUBLIC_KEY: ticket_public_key, CSRF_KEY: tickets.new_csrf_key()}
        files[AUTHORITY], files[AUTHORITY_KEY] = certificate_authority.new_authority(now)
        for node in self._nodes():
            files |= first_start.node_files(tree, node.name, node.address, now.timestamp(), renew=True, pending=files)
        if migration := migration_authority.read(tree.read(migration_authority.PATH)):
            files[migration_authority.PATH] = codec.to_json(migration_authority.create((), "", now, migration))
        corosync = [*self.corosync_key.beginning(), Write(KEY_REVOKED, b"")] if self.store.clustered else []
        obsolete = [Remove(path, missing_ok=True) for path in (TICKET_FORMER_KEY, tokens.PATH, KEY_OLDER)]
        return [*corosync, *writes(files), *obsolete]

    def _is_complete(self) -> bool:
        return not is_rotating(self.store.tree) and all(map(self._serves_new_certificate, self._nodes()))

    def _serves_new_certificate(self, node: NodeState) -> bool:
        issued = self.store.tree.read(first_start.certificate_paths(node.name)[0])
        is_served = issued is not None and node.fingerprint == certificate_authority.fingerprint(issued)
        return is_served or custom.given(self.store.tree, node.name) is not None

    async def _check(self) -> None:
        if obstacle := await self._obstacle():
            raise Conflict(obstacle)

    async def _obstacle(self) -> str:
        replica, nodes = self.store.replica, self._nodes()
        if absent := [
            each.name for each in nodes if not each.address or (not each.local and each.node_id not in replica.members)
        ]:
            return Message("Start or remove {names} first: an offline node would be locked out.", names=listed(absent))
        if not replica.writable:
            return Message("The keys cannot be rotated now: {reason}", reason=replica.reason)
        if older := await self.host.members_before(ROTATES_KEYS):
            return Message("Upgrade Quire on {names} first.", names=listed(older))
        totem = document.totem if (document := self.store.document()) else None
        if totem and (totem.get("key") or totem.get("keyfile") not in ("", "/etc/corosync/authkey")):
            return Message("corosync.conf sets its own key or keyfile, which Quire cannot rotate. Remove that setting.")
        if is_rotating(self.store.tree) or self.is_changing_membership():
            return Message("A key rotation or a membership change is in progress. Try again in a moment.")
        return ""

    async def _own_secrets(self) -> tuple[str, ...]:
        files = {path: self.store.tree.read(path) for path in await self.host.store_paths()}
        return await asyncio.to_thread(own_secrets.describe, files)

    def _nodes(self) -> tuple[NodeState, ...]:
        return state.nodes if (state := self.state()) else ()
