"""OSDs directly on a lab node's loop devices. The steps are those of ceph-volume, which needs device-mapper."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
from functools import partial
from pathlib import Path

import msgspec

from cluster import codec
from cluster.ceph.disks import Disk, LocalOsd, OsdSpec, OsdVolume
from cluster.ceph.maps import Daemon
from cluster.errors import Conflict, NotFound
from cluster.message import Message
from cluster.node.ceph.host import processes
from cluster.node.ceph.host.files import KEYRINGS, CephFiles, write
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.host.programs import run
from cluster.node.ceph.host.volumes.creation import MARKER, abort
from cluster.node.host.files import text_of

VOLUMES = Path("/var/lib/ceph/volumes")  # one record for each OSD, in place of its volume group
LOOP_MAJOR, LABEL_BYTES, UNREGISTERED = 7, 1 << 20, -1
_BOOTSTRAP = ("--name", "client.bootstrap-osd", "--keyring", f"/{KEYRINGS['client.bootstrap-osd']}")


class LoopOsds:
    """Implements these methods of `CephHost` for the device files in `devices`."""

    def __init__(self, node: str, devices: Path, files: CephFiles) -> None:
        self._node, self._devices, self._files = node, devices, files
        self._lock = asyncio.Lock()

    async def disks(self) -> list[Disk]:
        return await asyncio.to_thread(lambda: [self._describe(each) for each in self._loop_devices()])

    async def disk(self, path: str) -> Disk:
        for each in await self.disks():
            if each.path == path:
                return each
        raise NotFound(Message("{device} is not a whole disk of this node.", device=path))

    async def osds(self) -> list[LocalOsd]:
        return [each for each in _records() if each.id != UNREGISTERED]

    async def check_osd(self, spec: OsdSpec) -> None:
        if spec.encrypted or spec.db or spec.wal or len(spec.siblings) > 1:
            raise Conflict(Message("Demo nodes support only one unencrypted OSD per disk, without DB or WAL disks."))
        disk = next((each for each in await self.disks() if each.identity == spec.disk.identity), None)
        if disk is None or disk.path != spec.disk.path:
            raise Conflict(
                Message(
                    "{device} was removed, replaced or renamed after it was selected. Select it again.",
                    device=spec.disk.path,
                )
            )
        if disk.obstacle:
            raise Conflict(disk.obstacle)

    async def create_osd(self, spec: OsdSpec, log: Log) -> int:
        async with self._lock:
            await self.check_osd(spec)
            await self._record(spec, UNREGISTERED)
            step = partial(run, log=log, more={MARKER: spec.uuid})
            key = (await run("ceph-authtool", "--gen-print-key")).strip()
            parameters = {"cephx_secret": key, "crush_device_class": spec.crush_class}
            write(secret := _secret_of(spec.uuid), json.dumps(parameters), 0o600)
            reused = () if spec.reused_id is None else (str(spec.reused_id),)
            osd_id = int(await step("ceph", *_BOOTSTRAP, "-i", str(secret), "osd", "new", spec.uuid, *reused))
            secret.unlink()
            await self._record(spec, osd_id)
            daemon = Daemon("osd", str(osd_id))
            await self._files.create_service(daemon, f"[{daemon}]\nkey = {key}\n")
            data = self._files.data_of(daemon)
            (data / "block").symlink_to(spec.disk.path)
            await step("ceph-osd", "--mkfs", "--id", daemon.id, "--osd-uuid", spec.uuid, *processes.arguments())
            await asyncio.to_thread(processes.start, daemon)
            return osd_id

    async def remove_osd(self, uuid: str, log: Log, *, wipe: bool) -> None:
        async with self._lock:
            await abort(uuid)
            for osd in (each for each in _records() if each.uuid == uuid):
                log(f"Removing the OSD on {osd.volumes[0].devices[0]}")
                await asyncio.to_thread(self._remove, osd, wipe)

    async def wipe_osds(self, disk: Disk, log: Log) -> None:
        for osd in (each for each in _records() if disk.path in each.devices):
            await self.remove_osd(osd.uuid, log, wipe=False)
        await asyncio.to_thread(_erase_label, Path(disk.path))

    async def deactivate_osd(self, uuid: str) -> None:
        for osd in (each for each in _records() if each.uuid == uuid):
            await asyncio.to_thread(self._deactivate, osd)

    def _deactivate(self, osd: LocalOsd) -> None:
        data = self._files.data_of(osd.daemon)
        if osd.id != UNREGISTERED and text_of(data / "fsid").strip() in ("", osd.uuid):  # the ID may be reused
            processes.disable(osd.daemon)
            shutil.rmtree(data, ignore_errors=True)

    def _remove(self, osd: LocalOsd, wipe: bool) -> None:
        self._deactivate(osd)
        if wipe and (device := Path(osd.volumes[0].devices[0])) in self._loop_devices():
            _erase_label(device)
        _secret_of(osd.uuid).unlink(missing_ok=True)
        (VOLUMES / f"{osd.uuid}.json").unlink()

    async def _record(self, spec: OsdSpec, osd_id: int) -> None:
        volume = OsdVolume(role="block", devices=(spec.disk.path,), size=spec.disk.size)
        osd = LocalOsd(id=osd_id, uuid=spec.uuid, fsid=await self._files.fsid(), encrypted=False, volumes=(volume,))
        await asyncio.to_thread(write, VOLUMES / f"{spec.uuid}.json", codec.to_json(osd).decode())

    def _loop_devices(self) -> list[Path]:
        found = sorted(self._devices.iterdir())
        return [each for each in found if each.is_block_device() and os.major(each.lstat().st_rdev) == LOOP_MAJOR]

    def _describe(self, device: Path) -> Disk:
        path, serial = str(device), f"DEMO-{self._node}-{device.name}".upper()
        users = [each.id for each in _records() if path in each.volumes[0].devices]
        osds = tuple(each for each in users if each != UNREGISTERED)
        with device.open("rb") as file:
            is_empty, size = file.read(LABEL_BYTES) == bytes(LABEL_BYTES), file.seek(0, os.SEEK_END)
        obstacle = ""
        if osds:
            obstacle = Message("{device} is in use by {holder}.", device=path, holder=f"osd.{osds[0]}")
        elif users or not is_empty:
            obstacle = Message("{device} holds data ({used}). Wipe it first.", device=path, used="BlueStore")
        return Disk(
            path=path,
            identity=serial,
            size=size,
            device_class="ssd",
            serial=serial,
            model="Loop device",
            obstacle=obstacle,
            osds=osds,
            ceph_devices=(path,) if obstacle else (),
        )


def _records() -> list[LocalOsd]:
    texts = (text_of(each) for each in sorted(VOLUMES.glob("*.json")))
    return [msgspec.json.decode(each, type=LocalOsd) for each in texts if each]


def _erase_label(device: Path) -> None:
    with device.open("r+b", buffering=0) as file:
        file.write(bytes(LABEL_BYTES))
        os.fsync(file)


def _secret_of(uuid: str) -> Path:
    return Path(f"/run/ceph/{uuid}.json")
