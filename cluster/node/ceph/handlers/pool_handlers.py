"""Creates, changes and deletes pools and file systems."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass, field

from msgspec.structs import replace

from cluster.ceph import api_reports
from cluster.ceph.pools import PoolSettings, PoolSpec, parse_erasure_coding, risk
from cluster.control import ceph_requests as requests
from cluster.control.preview_requests import Consequence
from cluster.errors import InvalidInput, QuireError, wrong_field
from cluster.guests.properties import size_bytes, size_text
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.ceph.components.file_systems import pools_of
from cluster.node.ceph.components.pools import find
from cluster.node.ceph.forecasts import consequences
from cluster.node.ceph.handlers.base import CephHandlers, may_audit, may_modify
from cluster.node.dispatch import handles
from cluster.node.tasks.task_runner import TaskContext

PG_NUM = 128
AUTOSCALE_MODE = "on"  # with Proxmox VE's default, warn, Ceph 16.2.15 warns about every pool


def _demand(rights: Rights, user: str, changes_storage: bool) -> None:
    rights.demand(user, "/", "Sys.Modify")
    if changes_storage:
        rights.demand(user, "/storage", "Datastore.Allocate")


def _adds_storage(request: requests.CreateCephPool) -> bool:
    return bool(request.erasure_coding) if request.add_storages is None else request.add_storages


def _may_create_pool(rights: Rights, request: requests.CreateCephPool) -> None:
    _demand(rights, request.user, _adds_storage(request))


def _may_create_fs(rights: Rights, request: requests.CreateCephFs) -> None:
    _demand(rights, request.user, request.add_storage)


def _may_destroy(rights: Rights, request: requests.DestroyCephPool | requests.DestroyCephFs) -> None:
    _demand(rights, request.user, request.remove_storages)


@dataclass(frozen=True)
class CephPoolHandlers(CephHandlers):
    _creating: asyncio.Lock = field(default_factory=asyncio.Lock)

    @handles(requests.ShowCephPool, may_audit)
    async def show(self, request: requests.ShowCephPool) -> requests.Object:
        client, name = self.client(), request.name
        pool = await self.ceph.pools.settings(name)
        status = api_reports.pool_status(pool)
        if size := pool.get("target_size_bytes"):
            status["target_size"] = size_text(size)
        if request.verbose:
            df, scaling = await client.command("df"), await self.optional("osd pool autoscale-status") or ()
            status["application_list"] = list(pool["application_metadata"])
            status["statistics"] = next((each["stats"] for each in df["pools"] if each["name"] == name), {})
            status["autoscale_status"] = next((each for each in scaling if each["pool_name"] == name), {})
        return status

    @handles(requests.CreateCephPool, _may_create_pool)
    async def create(self, request: requests.CreateCephPool) -> str:
        self.check_quorum()
        pools, pgs = self.ceph.pools, request.pg_num or max(PG_NUM, request.pg_num_min or 0)
        settings = replace(
            _settings(request), pg_num=pgs, pg_autoscale_mode=request.pg_autoscale_mode or AUTOSCALE_MODE
        )
        if request.min_size and not request.size:
            settings = replace(settings, size=3)
        erasure = parse_erasure_coding(request.erasure_coding) if request.erasure_coding else None
        spec = PoolSpec(request.name, settings, _adds_storage(request), erasure)
        await pools.check_new(spec)

        async def work(task: TaskContext) -> None:
            async with self._creating:
                await pools.check_new(spec)
                try:
                    await pools.create(spec, request.user, task.log, task.warn)
                except QuireError:
                    with contextlib.suppress(QuireError):  # no image can use a data pool without the other pool
                        await pools.check_absent(spec.pool)
                        await pools.delete(spec.data_pool, task.log, remove_profile=not (erasure and erasure.profile))
                    raise

        return self.start("cephcreatepool", request.name, request.user, work)

    @handles(requests.ChangeCephPool, may_modify)
    async def change(self, request: requests.ChangeCephPool) -> str:
        self.client_for_change()
        pools, name, settings = self.ceph.pools, request.name, _settings(request)
        await pools.check_change(name, settings)
        return self.start(
            "cephsetpool", name, request.user, lambda task: pools.change(name, settings, task.log, task.warn)
        )

    @handles(requests.PreviewCephPool, may_audit)
    async def preview(self, request: requests.PreviewCephPool) -> list[Consequence]:
        self.client()
        settings = PoolSettings(size=request.size, min_size=request.min_size, crush_rule=request.crush_rule)
        try:
            forecast = await self.ceph.pools.forecast(request.name, settings, is_new=request.new)
        except InvalidInput as error:
            return [Consequence(level="bad", text=error.message)]
        return consequences(forecast, [risk(find(forecast.after, request.name))])

    @handles(requests.DestroyCephPool, _may_destroy)
    async def destroy(self, request: requests.DestroyCephPool) -> str:
        self.check_quorum()
        pools, options = self.ceph.pools, {"force": request.force, "remove_storages": request.remove_storages}
        await pools.check_destroy(request.name, request.user, **options)

        async def work(task: TaskContext) -> None:
            await pools.destroy(
                request.name, request.user, task.log, **options, remove_profile=request.remove_ecprofile
            )

        return self.start("cephdestroypool", request.name, request.user, work)

    @handles(requests.CreateCephFs, _may_create_fs)
    async def create_fs(self, request: requests.CreateCephFs) -> str:
        self.check_quorum()
        systems, name, add_storage = self.ceph.file_systems, request.name, request.add_storage
        await systems.check_new(name, add_storage=add_storage)

        async def work(task: TaskContext) -> None:
            async with self._creating:
                await systems.check_new(name, add_storage=add_storage)
                try:
                    pgs = request.pg_num or PG_NUM
                    await systems.create(name, request.user, task.log, task.warn, pg_num=pgs, add_storage=add_storage)
                except QuireError:
                    with contextlib.suppress(QuireError):  # Ceph refuses once they belong to a file system
                        for pool in pools_of(name):
                            await self.ceph.pools.delete(pool, task.log)
                    raise

        return self.start("cephfscreate", name, request.user, work)

    @handles(requests.DestroyCephFs, _may_destroy)
    async def destroy_fs(self, request: requests.DestroyCephFs) -> str:
        self.check_quorum()
        systems, options = self.ceph.file_systems, {"remove_storages": request.remove_storages}
        await systems.check_destroy(request.name, request.user, **options)

        async def work(task: TaskContext) -> None:
            await systems.destroy(request.name, request.user, task.log, **options, remove_pools=request.remove_pools)

        return self.start("cephdestroyfs", request.name, request.user, work)


def _settings(request: requests.ChangeCephPool) -> PoolSettings:
    size = size_bytes(request.target_size) if request.target_size else None
    if request.target_size and size is None:
        raise wrong_field("target_size", Message("is too large"))
    same = {key: getattr(request, key) for key in PoolSettings.__struct_fields__ if key != "target_size_bytes"}
    return PoolSettings(**same, target_size_bytes=size)
