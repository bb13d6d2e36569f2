"""Handlers that create, join, leave and rename a cluster, remove a node, and preview those operations."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from cluster.ceph.safety import refuse
from cluster.control import membership_requests as requests
from cluster.control.membership_requests import Preview
from cluster.control.responses import TaskStarted
from cluster.control.token_requests import TokenRetire
from cluster.corosync import conf
from cluster.errors import NoQuorum, QuireError, TokenRefused, wrong_field
from cluster.membership.host import Host
from cluster.membership.removal.plan import check_plan
from cluster.membership.removal.remove_node import read_plan
from cluster.membership.removal.tombstone import UNDO_S
from cluster.membership.removal.undo import preview_undo, removed_nodes
from cluster.membership.workflow.clock import SystemClock
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rotation import Rotation
from cluster.node.certificates import first_start
from cluster.node.certificates.served import ServedCertificate
from cluster.node.dispatch import handles
from cluster.node.evacuation.ceph import CephRetirement
from cluster.node.evacuation.service import Evacuation
from cluster.node.guests.tasks import Task
from cluster.node.membership.preconditions import check_clustered, check_standalone, cluster_document
from cluster.node.membership.workflows import Workflows
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore


@dataclass(frozen=True)
class MembershipHandlers:
    options: Options
    store: LocalStore
    host: Host
    workflows: Workflows
    rotation: Rotation
    served: ServedCertificate
    configuration_fault: Callable[[], str]
    evacuation: Evacuation
    ceph: CephRetirement

    @handles(requests.ClusterConfig, require.no_user)
    async def configuration(self, request: requests.ClusterConfig) -> requests.ClusterConfiguration:
        if (document := self.store.document()) is None:
            return {"totem": None, "nodes": [], "digest": "", "fault": self.configuration_fault()}
        return {
            "totem": document.totem_section(),
            "nodes": [{**section, "node": section.get("name", "")} for section in document.node_sections()],
            "digest": conf.digest(document.source),
            "fault": self.configuration_fault(),
        }

    @handles(requests.CreateCluster, require.root)
    async def create(self, request: requests.CreateCluster) -> TaskStarted:
        check_standalone(self.store)
        return {"upid": self.workflows.create(request)}

    @handles(requests.JoinCluster, require.root)
    async def join(self, request: requests.JoinCluster) -> TaskStarted:
        if not request.force:
            check_standalone(self.store)
        return {"upid": self.workflows.join(request)}

    @handles(requests.RetireNode, require.root)
    async def retire_node(self, request: requests.RetireNode) -> None:
        check_clustered(self.store)
        await self._retire(request, may_declare_lost=True)

    async def _retire(self, request: requests.RetireNode, *, may_declare_lost: bool) -> None:
        await self.workflows.retire_node(request, may_declare_lost=may_declare_lost)
        if not request.dry_run:
            await self.rotation.after_removal()

    @handles(TokenRetire, require.no_user)
    async def retire_with_token(self, request: TokenRetire) -> None:
        cluster_document(self.store)
        name = request.node
        token = await self.workflows.tokens.check(request.token.reveal(), request.cluster, request.time, name)
        if not token.replaces:
            raise TokenRefused(Message("Replacing a node needs the password of root@pam, not a join token."))
        if await self.workflows.installation_id(name) != token.replaces:
            raise TokenRefused(f"The join token {token.name} cannot replace this installation of {name}.")
        user = f"join token {token.name}"
        retirement = requests.RetireNode(name, request.address, request.links, request.dry_run, user)
        await self._retire(retirement, may_declare_lost=False)

    @handles(requests.FormerStores, require.no_user)
    async def state_before_join(self, request: requests.FormerStores) -> requests.StateBeforeJoin:
        joined = await self.workflows.joined()
        return {"joined": joined, "copies": await asyncio.to_thread(_store_backups, self.options.backup_dir)}

    @handles(requests.UndoJoin, require.root)
    async def undo_join(self, request: requests.UndoJoin) -> TaskStarted:
        return {"upid": await self.workflows.undo_join(request)}

    @handles(requests.LeaveCluster, require.root)
    async def leave(self, request: requests.LeaveCluster) -> TaskStarted:
        check_clustered(self.store)
        prepare = partial(self._evacuate, self.host.name) if request.evacuate else None
        return {"upid": self.workflows.leave(request, prepare)}

    @handles(requests.Rename, require.root)
    async def rename(self, request: requests.Rename) -> TaskStarted:
        check_clustered(self.store)
        return {"upid": self.workflows.rename(request)}

    @handles(requests.Plan, require.root)
    async def preview(self, request: requests.Plan) -> Preview:
        operation = request.asked
        try:
            if isinstance(operation, requests.LeaveCluster | requests.AddNode | requests.Rename):
                check_clustered(self.store)
            elif isinstance(operation, requests.CreateCluster) or not operation.force:
                check_standalone(self.store)
        except QuireError as error:
            return Preview((), obstacle=error.message)
        preview = await self.workflows.preview(operation)
        if isinstance(operation, requests.LeaveCluster) and operation.evacuate:
            obstacle = preview.obstacle or (await self.evacuation.plan(self.host.name))["obstacle"]
            return Preview((Message("Migrate the guests"), *preview.steps), preview.warnings, obstacle)
        return preview

    @handles(requests.RemovalPlan, require.no_user)
    async def preview_removal(self, request: requests.RemovalPlan) -> requests.RemovalPreview:
        check_clustered(self.store)
        return await read_plan(self.host, request.node)

    @handles(requests.RemoveNode, require.root)
    async def remove_node(self, request: requests.RemoveNode) -> requests.RemovalResult:
        check_clustered(self.store)
        option = "evacuate" if request.evacuate else "retire-ceph" if request.retire_ceph else ""
        if option and (not request.task or request.node == self.host.name):
            raise wrong_field(option, "requires a task on another node")
        if request.task and not (request.retire_ceph or request.gone):
            refuse((await read_plan(self.host, request.node)).ceph)
        prepare = partial(self._vacate, request) if option else None
        return await self.workflows.remove_node(request, self.rotation.after_removal, prepare)

    @handles(requests.PlanEvacuation, require.root)
    async def preview_evacuation(self, request: requests.PlanEvacuation) -> requests.EvacuationPlan:
        check_clustered(self.store)
        plan = await self.evacuation.plan(request.node, evacuate=request.evacuate)
        if request.retire_ceph and (removal := await read_plan(self.host, request.node)).ceph:
            obstacle, notes = await self.ceph.review(removal)
            plan["obstacle"], plan["warnings"] = plan["obstacle"] or obstacle, [*plan["warnings"], *notes]
        return plan

    async def _vacate(self, request: requests.RemoveNode, task: Task) -> None:
        """Ceph is checked first and changed last, because destroying OSDs cannot be undone."""
        check_plan(plan := await read_plan(self.host, request.node))
        if plan.ceph:
            refuse((await self.ceph.review(plan))[0] if request.retire_ceph else plan.ceph)
        if request.evacuate:
            await self.evacuation.run(request.node, task)
        if plan.ceph:
            await self.ceph.run(plan, task)

    async def _evacuate(self, node: str, task: Task) -> None:
        check_plan(plan := await read_plan(self.host, node))
        refuse(plan.ceph)
        await self.evacuation.run(node, task)

    @handles(requests.RemovedNodes, require.no_user)
    async def list_removed(self, request: requests.RemovedNodes) -> list[requests.RemovedNode]:
        return [
            {
                "node": stone.name,
                "node_id": stone.node_id,
                "time_s": stone.time_s,
                "user": stone.user,
                "left": stone.left,
                "undo_until_s": stone.time_s + UNDO_S if stone.may_be_undone(time.time()) else 0,
            }
            for stone in await removed_nodes(self.host)
        ]

    @handles(requests.PlanUndoRemoval, require.root)
    async def preview_undo_removal(self, request: requests.PlanUndoRemoval) -> Preview:
        return await preview_undo(self.host, SystemClock(), request.node)

    @handles(requests.UndoRemoval, require.root)
    async def undo_removal(self, request: requests.UndoRemoval) -> requests.RemovalUndone:
        check_clustered(self.store)
        return {"warnings": list(await self.workflows.undo_removal(request))}

    @handles(requests.RenewCertificate, require.root)
    async def renew_certificate(self, request: requests.RenewCertificate) -> requests.CertificateRenewal:
        if not self.store.replica.writable:
            raise NoQuorum("The certificate cannot be written now: the cluster has no quorum.")
        due = first_start.node_files(
            self.store.tree, self.host.name, self.host.address, time.time(), renew=request.force
        )
        fingerprint = await self.host.refresh_certificate() if due else self.served.fingerprint
        return {"renewed": bool(due), "fingerprint": fingerprint}


def _store_backups(folder: Path) -> list[requests.StoreBackup]:
    found: list[requests.StoreBackup] = []
    for path in sorted(folder.glob("store-*.db"), reverse=True):
        with suppress(FileNotFoundError):  # the oldest backup may just have been pruned
            stat = path.stat()
            found.append({"name": path.name, "time_s": int(stat.st_mtime), "size": stat.st_size})
    return found
