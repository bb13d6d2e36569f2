"""Creates, destroys, marks and describes OSDs."""

from __future__ import annotations

import asyncio
import contextlib
import re
import uuid
from pathlib import Path, PurePath

from msgspec.structs import replace

from cluster.ceph import api_reports
from cluster.ceph.disks import ExtraDevice, LocalOsd, OsdSpec
from cluster.control import ceph_requests as requests
from cluster.control.preview_requests import Consequence
from cluster.errors import Conflict, NotFound, wrong_field
from cluster.message import Message
from cluster.node.access import require
from cluster.node.ceph.forecasts import consequences
from cluster.node.ceph.handlers.base import CephHandlers, may_audit, may_modify
from cluster.node.dispatch import handles
from cluster.node.tasks.task_runner import TaskContext


class OsdHandlers(CephHandlers):
    @handles(requests.CreateCephOsd, require.root)
    async def create(self, request: requests.CreateCephOsd) -> str:
        self.client()
        if request.osds_per_device > 1 and (request.db_dev or request.wal_dev):
            raise wrong_field("osds-per-device", Message("cannot be combined with db_dev or wal_dev"))
        uuids = tuple(str(uuid.uuid4()) for _ in range(request.osds_per_device))
        spec = OsdSpec(
            uuid=uuids[0],
            disk=await self.ceph.host.disk(request.dev),
            encrypted=request.encrypted,
            device_class=request.crush_device_class,
            db=await self._extra("db_dev", request.db_dev, request.db_dev_size),
            wal=await self._extra("wal_dev", request.wal_dev, request.wal_dev_size),
            siblings=uuids if len(uuids) > 1 else (),
        )
        await self.ceph.osds.check_create(spec)

        async def work(task: TaskContext) -> None:
            for each in uuids:
                await self.ceph.osds.create(replace(spec, uuid=each), task.log)

        return self.start("cephcreateosd", PurePath(spec.disk.path).name, request.user, work)

    @handles(requests.DestroyCephOsd, require.root)
    async def destroy(self, request: requests.DestroyCephOsd) -> str:
        osd = (await self.client().maps()).osd(request.osdid)
        warnings = await self.ceph.osds.check_destroy(request.osdid)

        async def work(task: TaskContext) -> None:
            await self.ceph.osds.destroy(request.osdid, task.log, cleanup=request.cleanup, uuid=osd.uuid if osd else "")
            for each in warnings:
                task.warn(each)

        return self.start("cephdestroyosd", f"osd.{request.osdid}", request.user, work)

    @handles(requests.ChangeCephOsd, may_modify)
    async def change(self, request: requests.ChangeCephOsd) -> None:
        client = self.client_for_change()
        if request.action == "in":
            await self.ceph.osds.mark_in(request.osdid)
        elif request.action == "out":
            await self.ceph.osds.mark_out(request.osdid)
        elif (osd := (await client.maps()).osd(request.osdid)) is None:
            raise NotFound(Message("osd.{id} does not exist.", id=request.osdid))
        elif not osd.is_up:
            raise Conflict(Message("osd.{id} is down. Start it first.", id=osd.id))
        else:
            await client.command("osd deep-scrub" if request.deep else "osd scrub", who=str(osd.id))

    @handles(requests.PreviewCephOsdOut, may_audit)
    async def preview_out(self, request: requests.PreviewCephOsdOut) -> list[Consequence]:
        self.client()
        return consequences(await self.ceph.osds.forecast_out(request.osdid))

    @handles(requests.ShowCephOsd, require.audit)
    async def show(self, request: requests.ShowCephOsd) -> requests.CephOsdDetails:
        osd = await self._local(request.osdid)
        metadata = await self.client().command("osd metadata", id=osd.id)
        pid, memory = await asyncio.to_thread(_process_of, osd.id)
        local = {"id": osd.id, "encrypted": int(osd.encrypted), "pid": pid, "mem_usage": memory}
        return {"osd": api_reports.osd_details(metadata) | local, "devices": api_reports.osd_devices(metadata)}

    @handles(requests.ShowCephOsdVolume, require.audit)
    async def volume(self, request: requests.ShowCephOsdVolume) -> requests.CephOsdVolume:
        volume = next((each for each in (await self._local(request.osdid)).volumes if each.role == request.type), None)
        if volume is None:
            raise NotFound(Message("osd.{id} has no {type} volume.", id=request.osdid, type=request.type))
        return {
            "creation_time": volume.created,
            "lv_name": PurePath(volume.lv_path).name,
            "lv_path": volume.lv_path,
            "lv_size": volume.size,
            "lv_uuid": volume.lv_uuid,
            "vg_name": PurePath(volume.lv_path).parent.name,
        }

    async def _extra(self, name: str, path: str, size_gib: float) -> ExtraDevice | None:
        if size_gib and not path:
            raise wrong_field(name, Message("is required"))
        return ExtraDevice(await self.ceph.host.disk(path), int(size_gib * 2**30)) if path else None

    async def _local(self, osd_id: int) -> LocalOsd:
        """The disk of a destroyed OSD may still have the same ID."""
        osd = (await self.client().maps()).osd(osd_id)
        for each in await self.ceph.host.osds():
            if osd and each.uuid == osd.uuid:
                return each
        raise NotFound(
            Message("{daemon} does not exist on {node}.", daemon=f"osd.{osd_id}", node=self.ceph.context.node)
        )


def _process_of(osd_id: int) -> tuple[int, int]:
    """The PID and the resident bytes of the OSD's systemd unit, or zeros."""
    with contextlib.suppress(OSError, IndexError):
        for processes in Path("/sys/fs/cgroup/system.slice").glob(f"*/ceph-osd@{osd_id}.service/cgroup.procs"):
            pid = processes.read_text().split()[0]
            return int(pid), int(re.findall(r"VmRSS:\s*(\d+)", Path("/proc", pid, "status").read_text())[0]) << 10
    return 0, 0
