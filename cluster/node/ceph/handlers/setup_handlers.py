"""Installs, initializes and purges Ceph, and sets its flags."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cluster.ceph import config, flags, releases, safety
from cluster.control import ceph_requests as requests
from cluster.errors import wrong_field
from cluster.message import Message
from cluster.node.access import require
from cluster.node.ceph.handlers.base import CephHandlers, may_modify
from cluster.node.dispatch import handles
from cluster.node.tasks.task_runner import TaskContext


@dataclass(frozen=True)
class SetupHandlers(CephHandlers):
    connected_nodes: Callable[[], Awaitable[list[str]]]

    @handles(requests.InstallCeph, require.root)
    async def install(self, request: requests.InstallCeph) -> str:
        host = self.ceph.host
        if request.version and request.version != (offered := releases.name_of(await host.available_version())):
            reason = Message("is not the release that apt offers ({release})", release=offered or "-")
            raise wrong_field("version", reason)

        async def work(task: TaskContext) -> None:
            await host.install(task.log)
            task.log(f"Ceph {await host.installed_version()} is installed")

        return self.start("cephinstall", "", request.user, work)

    @handles(requests.InitCeph, may_modify)
    async def init(self, request: requests.InitCeph) -> None:
        if request.disable_cephx:
            raise wrong_field("disable_cephx", Message("is not supported: any host could then read and write all data"))
        size, min_size = request.size or 0, request.min_size or 0
        await self.ceph.configuration.init(request.network, request.cluster_network, size, min_size, request.user)

    @handles(requests.PurgeCeph, require.root)
    async def purge(self, request: requests.PurgeCeph) -> str:
        removal = self.ceph.removal
        safety.refuse(self.ceph.lockout.reason())  # before any advice to delete the cluster's data
        if request.force and config.is_established(self.tree):
            self.ceph.storages.check_unused(request.user)
        await removal.check_purge(self.ceph.storages.describe_guest, force=request.force)
        return self.start(
            "cephpurge",
            "",
            request.user,
            lambda task: removal.purge(
                task.log,
                logs=request.logs,
                crashes=request.crash,
                force=request.force,
                connected_nodes=self.connected_nodes,
            ),
        )

    @handles(requests.UnlockCeph, require.root)
    async def unlock(self, request: requests.UnlockCeph) -> None:
        await self.ceph.lockout.lift(request.user, is_cluster_lost=request.gone_for_good)
        self.ceph.context.changed.emit()

    @handles(requests.ReadCephFlags, require.audit)
    async def read_flags(self, _request: requests.ReadCephFlags) -> list[requests.CephFlag]:
        if not config.is_established(self.tree):
            return []
        current = (await self.client().command("osd dump"))["flags"].split(",")
        return [
            {"name": name, "description": text, "value": 1 if flags.is_set(name, current) else 0}
            for name, text in flags.DESCRIPTIONS.items()
        ]

    @handles(requests.SetCephFlag, may_modify)
    async def set_flag(self, request: requests.SetCephFlag) -> None:
        await self.client_for_change().command("osd set" if request.value else "osd unset", key=request.flag)
        self.ceph.watch.refresh_soon()

    @handles(requests.SetCephFlags, may_modify)
    async def set_flags(self, request: requests.SetCephFlags) -> str:
        client = self.client_for_change()

        async def work(task: TaskContext) -> None:
            current = (await client.command("osd dump"))["flags"].split(",")
            for name, value in request.flags.items():
                if value != flags.is_set(name, current):
                    await client.command("osd set" if value else "osd unset", key=name)
                    task.log(f"{name} is {'set' if value else 'cleared'}")

        return self.start("cephsetflags", "", request.user, work)
