"""Handlers that look for storages, test access to a new one, and report on a Ceph cluster."""

from __future__ import annotations

import asyncio
import contextlib
import os
import tempfile
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import replace
from pathlib import Path

from cluster.control import scan_requests as requests
from cluster.control.ceph_requests import CephReport
from cluster.control.scan_requests import Rows
from cluster.errors import Conflict, NotFound, Unavailable, wrong_field
from cluster.formats import ceph_conf
from cluster.message import Message
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.options import Options
from cluster.node.storage import drafts
from cluster.node.storage.volumes import LOOK_S, NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.process.pool import ProcessPool
from cluster.storage import definition, secrets, worker_calls
from cluster.storage.definition import PATH, Storage
from cluster.storage.measuring import Measured
from cluster.storage.pools.measuring import MeasuredPool
from cluster.storage.runtime import make_directory, remove_credentials
from cluster.storage.scanning import Scanner
from cluster.storage.settings import SETTINGS
from cluster.storage.shares import mounting
from cluster.storage.usage import Usage

CEPH = ("rbd", "cephfs")
_ALLOCATE = require.privilege("Datastore.Allocate", "/storage")


class ScanHandlers:
    """`read` returns a file of the store."""

    def __init__(
        self, options: Options, storages: StorageWatch, volumes: NodeVolumes, read: Callable[[str], bytes | None]
    ) -> None:
        self._options, self._storages, self._volumes, self._read = options, storages, volumes, read
        self._scanner = Scanner()

    @handles(requests.ScanNfs, _ALLOCATE)
    async def nfs(self, request: requests.ScanNfs) -> Rows:
        self._check("nfs", server=request.server)
        return await self._scanner.nfs(request.server)

    @handles(requests.ScanCifs, _ALLOCATE)
    async def cifs(self, request: requests.ScanCifs) -> Rows:
        self._check("cifs", server=request.server, username=request.username, domain=request.domain)
        secrets.stored_form("cifs", secrets.PASSWORD, request.password.reveal(), {})
        return await self._scanner.cifs(request.server, request.username, request.password.reveal(), request.domain)

    @handles(requests.ScanLvm, _ALLOCATE)
    async def lvm(self, request: requests.ScanLvm) -> Rows:
        self._check("lvmthin")
        return await self._scanner.volume_groups()

    @handles(requests.ScanLvmThin, _ALLOCATE)
    async def lvm_thin(self, request: requests.ScanLvmThin) -> Rows:
        self._check("lvmthin")
        return await self._scanner.thin_pools(request.vg)

    @handles(requests.ScanZfs, _ALLOCATE)
    async def zfs(self, request: requests.ScanZfs) -> Rows:
        self._check("zfspool")
        return await self._scanner.zfs()

    @handles(requests.ScanCeph, _ALLOCATE)
    async def ceph(self, request: requests.ScanCeph) -> Rows:
        given = {"monhost": request.monhost, "username": request.username, secrets.KEYRING: request.keyring.reveal()}
        async with self._candidate(request.type, {key: value for key, value in given.items() if value}) as (
            storage,
            processes,
        ):
            names = await worker_calls.ask(processes, storage, "ceph_report", {"name": "choices"}, LOOK_S)
        return [{"name": each} for each in names]

    @handles(requests.StorageTest, _ALLOCATE)
    async def test(self, request: requests.StorageTest) -> requests.Access:
        async with self._candidate(request.type, request.settings) as (storage, processes):
            if storage.can.is_mounted:
                usage = await _try_share(storage, processes)
            elif storage.can.is_pool:
                usage = await _measure(MeasuredPool(storage))
            else:
                raise wrong_field("type", Message("must be a network share or a pool"))
        return {"total": usage.total, "avail": usage.available}

    async def report(self, request: CephReport) -> dict[str, object] | list[dict[str, object]]:
        here = (each for each in self._storages.all() if each.is_for(self._options.name) and not each.disabled)
        name = next((each.name for each in here if each.kind in CEPH and request.storage in ("", each.name)), None)
        if name is None and not request.storage:
            raise NotFound(
                Message("Ceph is not deployed, and {node} has no enabled Ceph storage.", node=self._options.name)
            )
        if name is None:
            raise NotFound(Message("Node {node} has no such Ceph storage.", node=self._options.name))
        self._check("rbd")
        report: dict[str, object] | list[dict[str, object]] = await self._volumes.look(
            name, "ceph_report", name=request.report
        )
        return report

    def _check(self, kind: str, **given: str) -> None:
        for key, value in given.items():
            if (value or key == "server") and (problem := SETTINGS[kind][key].problem(value)):
                raise wrong_field(key, problem)
        if self._options.engine == "simulated" or self._options.simulated_hardware:
            raise Conflict(Message("A simulated node has no real storage."))

    @contextlib.asynccontextmanager
    async def _candidate(self, kind: str, given: Mapping[str, str]) -> AsyncIterator[tuple[Storage, ProcessPool]]:
        """The storage as it would be defined, with a temporary runtime directory."""
        name, processes = "candidate", ProcessPool()
        files = drafts.added(b"", kind, name, given, has_ceph_conf=self._read(ceph_conf.PATH) is not None)
        self._check(kind)
        make_directory(self._options.storage_runtime)
        runtime = Path(tempfile.mkdtemp(prefix=".test-", dir=self._options.storage_runtime))
        try:
            storage = definition.storages(files[PATH])[1]
            files[ceph_conf.PATH] = self._read(ceph_conf.PATH) or b""
            yield secrets.with_secrets(storage, files.get, str(runtime)), processes
        finally:
            await processes.close()
            await asyncio.to_thread(_remove, runtime)


async def _measure(probe: Measured | MeasuredPool) -> Usage:
    try:
        return await probe.usage()
    finally:
        await probe.close()


async def _try_share(storage: Storage, processes: ProcessPool) -> Usage:
    """Mounts it at a private path, and checks that root may write to it."""
    storage = replace(storage, path=f"{storage.runtime}/share", properties={**storage.properties, "mkdir": "0"})
    try:
        await mounting.mount(storage, processes)
        probe = f"{storage.path}/.quire-test-{os.urandom(8).hex()}"
        for command in ("touch", "rm"):
            ran = await processes.run(command, probe, timeout_s=mounting.UNMOUNT_S, environment=SYSTEM_ENVIRONMENT)
            if ran.status and {"images", "rootdir", "backup"} & set(storage.content):
                reason = ran.stderr.rpartition(": ")[2]
                raise Unavailable(
                    Message("The share is mounted, but root cannot write to it: {reason}.", reason=reason)
                )
        return await _measure(Measured(storage))
    finally:
        await mounting.unmount(storage.path, ProcessPool(), lazily=True)


def _remove(runtime: Path) -> None:
    """Never recursively: the share may still be mounted."""
    remove_credentials(runtime, keep=())
    for each in runtime.glob("*.mounted"):
        each.unlink()
    for each in (runtime / "share", runtime):
        with contextlib.suppress(OSError):
            os.rmdir(each)
