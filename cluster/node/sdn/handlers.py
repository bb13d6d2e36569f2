"""Handlers for zones, VNets, subnets and port forwards, and for applying them."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control import sdn_requests as requests
from cluster.control.access_requests import flag
from cluster.control.responses import TaskStarted
from cluster.network.sdn import edits
from cluster.network.sdn.applied import resolve
from cluster.network.sdn.files import KINDS, PATHS, Config, Kind
from cluster.network.sdn.identifiers import acl_path, forward_id
from cluster.network.sdn.ipam import allocations
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Store
from cluster.node.guests.tasks import Task
from cluster.node.sdn import permissions, rows
from cluster.node.sdn.changes import SdnChanges
from cluster.node.sdn.permissions import ALLOCATE, ZONES, path_of, vnet_path
from cluster.node.sdn.rollout import Rollout
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.operations import digest_of

PROBLEMS_MAX = 200


@dataclass(frozen=True)
class SdnHandlers:
    store: Store
    changes: SdnChanges
    rollout: Rollout
    tasks: TaskRunner
    rights: Rights

    @handles(requests.SdnList, require.active_user)
    async def list_objects(self, request: requests.SdnList) -> list[requests.ObjectRow]:
        kind, configs = request.kind, self._configs(request.view)
        if request.vnet:
            self._check_readable_vnet(request.user, request.vnet, configs)
        names = [
            name
            for name in sorted({name for each in configs for name in each.of(kind)})
            if request.vnet in ("", _having(kind, name, configs).of(kind)[name].get("vnet"))
            and permissions.may_read(self.rights, request.user, path_of(kind, name, *configs))
        ]
        return self._rows(kind, names, request.view, configs)

    @handles(requests.SdnRead, require.active_user)
    async def read(self, request: requests.SdnRead) -> requests.ObjectRow:
        kind, name, configs = request.kind, request.name, self._configs(request.view)
        if request.vnet:
            self._check_readable_vnet(request.user, request.vnet, configs)
        else:
            permissions.demand_read(self.rights, request.user, path_of(kind, name, *configs))
        edits.existing(_having(kind, name, configs), kind, name, request.vnet)
        return self._rows(kind, [name], request.view, configs)[0]

    def _check_readable_vnet(self, user: str, vnet: str, configs: list[Config]) -> None:
        """A VNet that is not applied yet exists in every view."""
        known = [*configs, self.changes.pending()]
        permissions.demand_read(self.rights, user, vnet_path(vnet, *known))
        edits.existing(_having("vnets", vnet, known), "vnets", vnet)

    def _check_changeable(self, user: str, kind: Kind, name: str, vnet: str, config: Config) -> None:
        """`vnet` is the VNet in the path of a subnet."""
        is_missing = vnet and name not in config.of(kind)
        self.rights.demand(user, vnet_path(vnet, config) if is_missing else path_of(kind, name, config), ALLOCATE)
        if vnet:
            edits.existing(config, "vnets", vnet)

    def _configs(self, view: requests.View) -> list[Config]:
        """The pending config comes first."""
        pending = [self.changes.pending()] if view != "running" else []
        return pending + ([self.changes.running().config] if view != "config" else [])

    def _rows(
        self, kind: Kind, names: list[str], view: requests.View, configs: list[Config]
    ) -> list[requests.ObjectRow]:
        digest = digest_of(self.store.tree.read(PATHS[kind]) or b"")
        targets = self._targets(configs[0]) if kind == "port-forwards" else {}
        found = []
        for name in names:
            if view == "pending":
                row = rows.pending_row(kind, name, configs[1].of(kind).get(name), configs[0].of(kind).get(name))
            else:
                row = rows.row_of(kind, name, configs[0].of(kind)[name])
            if view != "running":
                row["digest"] = digest
            if name in targets:
                row["ip"] = targets[name]
            found.append(row)
        return found

    def _targets(self, config: Config) -> dict[str, str]:
        """The address that each port forward leads to now."""
        vnets = resolve(config, 0, allocations(self.store.tree.read)).vnets.values()
        forwards = [each for vnet in vnets for subnet in vnet.subnets for each in subnet.port_forwards]
        return {forward_id(each.protocol, each.port): each.address for each in reversed(forwards)}

    @handles(requests.SdnCreate, require.active_user)
    async def create(self, request: requests.SdnCreate) -> None:
        def edit(config: Config) -> str:
            self.rights.demand(request.user, _parent_path(request.kind, request.settings, config), ALLOCATE)
            return edits.create(config, request.kind, request.name, request.settings)

        await self.changes.edit(request.kind, edit, request.user, request.lock_token)

    @handles(requests.SdnUpdate, require.active_user)
    async def update(self, request: requests.SdnUpdate) -> None:
        kind, name = request.kind, request.name

        def edit(config: Config) -> str:
            vnet = request.settings.get("vnet", "") if kind == "subnets" else ""
            self._check_changeable(request.user, kind, name, vnet, config)
            parent = _parent_path(kind, edits.existing(config, kind, name, vnet), config)
            edits.update(config, kind, name, request.settings, request.delete)
            if (new_parent := _parent_path(kind, config.of(kind)[name], config)) != parent:
                self.rights.demand(request.user, new_parent, ALLOCATE)
            return name

        await self.changes.edit(kind, edit, request.user, request.lock_token, request.digest)

    @handles(requests.SdnDelete, require.active_user)
    async def delete(self, request: requests.SdnDelete) -> None:
        def edit(config: Config) -> str:
            self._check_changeable(request.user, request.kind, request.name, request.vnet, config)
            if request.purge:
                edits.empty_vnet(config, request.name)
            edits.delete(config, request.kind, request.name, request.vnet)
            return request.name

        await self.changes.edit(request.kind, edit, request.user, request.lock_token)

    @handles(requests.SdnApply, permissions.administer)
    async def apply(self, request: requests.SdnApply) -> TaskStarted:
        applied = await self.changes.apply(request.user, request.lock_token, release_lock=request.release_lock)

        async def work(task: Task) -> None:
            for warning in applied.warnings:
                task.warn(warning)
            await self.rollout.follow(task, applied.sdn, applied.invalid)

        return {"upid": self.tasks.start("reloadnetworkall", "", request.user, work)}

    @handles(requests.SdnRollback, permissions.administer)
    async def roll_back(self, request: requests.SdnRollback) -> None:
        await self.changes.roll_back(request.user, request.lock_token, release_lock=request.release_lock)

    @handles(requests.SdnLock, permissions.administer)
    async def lock(self, request: requests.SdnLock) -> str:
        return await self.changes.lock(request.user, allow_pending=request.allow_pending)

    @handles(requests.SdnUnlock, permissions.administer)
    async def unlock(self, request: requests.SdnUnlock) -> None:
        await self.changes.unlock(request.user, request.lock_token, force=request.force)

    @handles(requests.SdnStatus, require.active_user)
    async def status(self, request: requests.SdnStatus) -> requests.SdnStatusRow:
        pending, running = self.changes.pending(), self.changes.running()
        changed = [
            path_of(kind, name, pending, running.config)
            for kind in KINDS
            for name in pending.of(kind) | running.config.of(kind)
            if pending.of(kind).get(name) != running.config.of(kind).get(name)
        ]
        count = sum(permissions.may_read(self.rights, request.user, path) for path in changed)
        row = requests.SdnStatusRow(version=running.version, pending=count, locked=flag(self.changes.is_locked()))
        selection = await self.changes.preview(running.config, pending)
        problems = [
            requests.SdnProblemRow(
                kind=each.kind,
                id=each.name,
                key=each.key,
                severity="warning" if each.is_warning else "error",
                message=message,
            )
            for each, message in selection.messages()
            if permissions.may_read(self.rights, request.user, path_of(each.kind, each.name, pending, running.config))
        ]
        if problems:
            row["problems"] = problems[:PROBLEMS_MAX]
        return row


def _having(kind: Kind, name: str, configs: list[Config]) -> Config:
    return next((each for each in configs if name in each.of(kind)), configs[0])


def _parent_path(kind: Kind, settings: dict[str, str], config: Config) -> str:
    if kind == "zones":
        return ZONES
    return acl_path(settings.get("zone", "")) if kind == "vnets" else vnet_path(settings.get("vnet", ""), config)
