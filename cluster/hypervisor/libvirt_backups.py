"""`backups.py` by libvirt's backups in pull mode, with bitmaps of QEMU's that no image holds.

A bitmap is made before the moment and read after it, so it marks too much at worst.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Any
from xml.etree import ElementTree as ET

from cluster.errors import QuireError, TaskFailed, Unavailable
from cluster.guests.disks import IOTHREADS_FROM
from cluster.hypervisor import library as c
from cluster.hypervisor.backups import OWNER, Export
from cluster.hypervisor.block_exports import flush, private_folder
from cluster.hypervisor.freezing import frozen
from cluster.hypervisor.libvirt_connection import CALL_TIMEOUT_S, Connection, checked, description, taken
from cluster.message import Message
from cluster.process import aio
from cluster.shielding import shielded

LOOK_S = 0.02
log = logging.getLogger(__name__)


class LibvirtBackups:
    def __init__(
        self, libvirt: Connection, uri: str, monitor: Callable[..., Awaitable[Any]],
        ask_agent: Callable[..., Awaitable[Any]],
    ) -> None:  # fmt: skip
        self._libvirt, self._uri, self._monitor, self._ask_agent = libvirt, uri, monitor, ask_agent
        self._pulled: set[tuple[int, str]] = set()

    async def begin(
        self,
        guest_id: int,
        paths: Mapping[str, str],
        buffer: str,
        mark: str,
        bases: Sequence[str],
        owner: str = OWNER,
    ) -> dict[str, Export]:
        disks = await self._disks(guest_id)
        # An RBD image has no path, and two Ceph clusters may have an image of the same name.
        paths = {
            key: f"ua-{key}/{path.split(':')[1]}" if path.startswith("rbd:") else path for key, path in paths.items()
        }
        if missing := [key for key, path in paths.items() if path not in disks]:
            raise TaskFailed(f"The running VM does not have {', '.join(missing)}. Stop it and try again.")
        written = {key: disks[path] for key, path in paths.items() if disks[path].find("readonly") is None}
        if not written:
            return {}
        await self._check_iothreads(guest_id)
        blocks = await self._monitor(guest_id, "query-block")
        nodes = {key: _inserted(blocks, disk) for key, disk in written.items()}
        socket = str(await private_folder(self._monitor, guest_id) / f"{owner}.sock")
        wanted = ET.Element("domainbackup", mode="pull")
        ET.SubElement(wanted, "server", transport="unix", socket=socket)
        listed = ET.SubElement(wanted, "disks")
        for key, disk in written.items():
            entry = ET.SubElement(listed, "disk", name=_device(disk), backup="yes", type="file", exportname=key)
            ET.SubElement(entry, "scratch", file=(scratch := f"{buffer}/{key}.qcow2"))
            await _create_scratch(scratch, nodes[key]["image"]["virtual-size"])
        await self._forget(guest_id, lambda name: name in (f"{owner}-changes", f"{owner}/{mark}"))
        await self._at_once(guest_id, [_add(node["node-name"], f"{owner}/{mark}") for node in nodes.values()])
        # If canceled, wait, so that `end` finds the job.
        await shielded(self._libvirt.on(guest_id, partial(_begin, wanted)))
        return {key: await self._export(guest_id, key, node, socket, bases, owner) for key, node in nodes.items()}

    async def _check_iothreads(self, guest_id: int) -> None:
        """Quire starts its own VMs without IO threads on such a QEMU, but an adopted VM keeps them."""
        if (await self._libvirt.on(guest_id, description)).find("devices/*/driver[@iothread]") is None:
            return
        version = (await self._monitor(guest_id, "query-version"))["qemu"]
        if (version["major"], version["minor"]) < IOTHREADS_FROM:
            raise TaskFailed(
                Message(
                    "This QEMU version crashes when it backs up a running VM with IO threads. "
                    "Shut the VM down first, or upgrade to Debian 13."
                )
            )

    async def _export(
        self, guest_id: int, key: str, node: Any, socket: str, bases: Sequence[str], owner: str
    ) -> Export:
        """The base's own bitmap goes on, for this backup may fail."""
        has, name = {each.get("name") for each in node.get("dirty-bitmaps", ()) if each["recording"]}, node["node-name"]
        base = next((each for each in bases if f"{owner}/{each}" in has), "")
        if not base:
            return Export(socket)
        bitmap, changes = f"{owner}-changes", f"{owner}-changes-{key}"
        merge = {"node": name, "target": bitmap, "bitmaps": [f"{owner}/{base}"]}
        await self._at_once(
            guest_id, [_add(name, bitmap, disabled=True), {"type": "block-dirty-bitmap-merge", "data": merge}]
        )
        export = {"type": "nbd", "id": changes, "node-name": name, "name": changes, "bitmaps": [bitmap]}
        await self._monitor(guest_id, "block-export-add", export)
        return Export(socket, base, changes, bitmap)

    async def end(self, guest_id: int, owner: str = OWNER) -> None:
        is_backing_up = partial(_is_backing_up, owner)
        if await self._libvirt.on(guest_id, is_backing_up):
            await self._libvirt.on(guest_id, lambda lib, domain: lib.main.virDomainAbortJob(domain))
            for _ in range(int(CALL_TIMEOUT_S / LOOK_S)):
                if not await self._libvirt.on(guest_id, is_backing_up):
                    break
                await asyncio.sleep(LOOK_S)
            else:
                raise Unavailable("libvirt did not abort the backup.")
        await self._forget(guest_id, lambda name: name == f"{owner}-changes")

    async def forget(self, guest_id: int, is_unwanted: Callable[[str], bool], owner: str = OWNER) -> None:
        await self._forget(guest_id, lambda name: name.startswith(f"{owner}/") and is_unwanted(name.partition("/")[2]))

    @contextlib.asynccontextmanager
    async def frozen(self, guest_id: int, warn: Callable[[str], None]) -> AsyncIterator[None]:
        uuid = self._libvirt.adopted().get(guest_id, "")
        timer = (sys.executable, "-P", "-m", "cluster.hypervisor.thaw_timer", self._uri, str(guest_id), uuid)
        async with frozen(lambda command, wait_s: self._ask_agent(guest_id, command, None, wait_s), timer, warn):
            yield

    async def thaw(self, guest_id: int) -> None:
        try:
            await self._ask_agent(guest_id, "guest-fsfreeze-thaw")
        except QuireError as error:
            log.info("VM %d is not thawed: %s", guest_id, error.message)

    async def pull(self, guest_id: int, path: str, limit_kib_s: int = 0) -> float:
        try:
            disks = await self._disks(guest_id)
            return await self._pull(guest_id, path, disks[path], limit_kib_s << 10) if path in disks else 1.0
        except BaseException:
            self._pulled.discard((guest_id, path))
            raise

    async def _pull(self, guest_id: int, path: str, disk: ET.Element, rate: int) -> float:
        device = _device(disk).encode()
        if (share := await self._libvirt.on(guest_id, lambda lib, domain: _pulled(lib, domain, device))) is not None:
            self._pulled.add((guest_id, path))  # a previous daemon may have started it
            return float(share)
        was_begun = (guest_id, path) in self._pulled
        self._pulled.discard((guest_id, path))
        if (await self._disks(guest_id))[path].find("backingStore/source") is None:
            # QEMU drops the backup from the image's header, and keeps the tables of what it has copied in memory.
            node = _inserted(await self._monitor(guest_id, "query-block"), disk)["node-name"]
            await flush(self._monitor, guest_id, node)
            return 1.0
        if was_begun:
            raise TaskFailed("QEMU could not copy the whole disk. Is the storage full, or the backup gone?")
        self._pulled.add((guest_id, path))
        await self._libvirt.on(
            guest_id, lambda lib, domain: lib.main.virDomainBlockPull(domain, device, rate, c.PULL_BANDWIDTH_BYTES)
        )
        return 0.0

    async def screen(self, guest_id: int) -> bytes:
        file = await private_folder(self._monitor, guest_id) / "quire-screen.ppm"
        await self._monitor(guest_id, "screendump", {"filename": str(file)})
        try:
            return await asyncio.to_thread(file.read_bytes)
        except FileNotFoundError:
            raise TaskFailed("The VM has stopped.") from None

    async def _disks(self, guest_id: int) -> dict[str, ET.Element]:
        """By their paths."""
        disks = (await self._libvirt.on(guest_id, description)).iterfind("devices/disk")
        return {
            one.get("file") or one.get("dev") or f"{_alias(disk)}/{one.get('name')}": disk
            for disk in disks
            for one in disk.iterfind("source")
        }

    async def _forget(self, guest_id: int, is_unwanted: Callable[[str], bool]) -> None:
        for node in await self._monitor(guest_id, "query-named-block-nodes", {"flat": True}):
            for name in (each.get("name", "") for each in node.get("dirty-bitmaps", ())):
                if is_unwanted(name):
                    await self._monitor(
                        guest_id, "block-dirty-bitmap-remove", {"node": node["node-name"], "name": name}
                    )

    async def _at_once(self, guest_id: int, actions: list[Any]) -> None:
        await self._monitor(guest_id, "transaction", {"actions": actions})


async def _create_scratch(path: str, size: int) -> None:
    """libvirt would create it with a job in QEMU, during which any `query-named-block-nodes` crashes QEMU 7.2."""
    words = ("qemu-img", "create", "-q", "-f", "qcow2", "--", path, str(size))
    (await aio.run(*words, timeout_s=CALL_TIMEOUT_S, umask=0o077)).check("qemu-img")


def _add(node: str, name: str, *, disabled: bool = False) -> dict[str, Any]:
    bitmap = {"node": node, "name": name, "disabled": disabled, "granularity": 64 << 10}  # a cluster of the backup
    return {"type": "block-dirty-bitmap-add", "data": bitmap}


def _device(disk: ET.Element) -> str:
    return next(disk.iterfind("target")).attrib["dev"]


def _alias(disk: ET.Element) -> str:
    return next(disk.iterfind("alias")).attrib["name"]


def _inserted(blocks: list[Any], disk: ET.Element) -> Any:
    return next(each["inserted"] for each in blocks if _alias(disk) in each.get("qdev", "").split("/"))


def _begin(backup: ET.Element, lib: c.Libvirt, domain: Any) -> Any:
    return lib.main.virDomainBackupBegin(domain, ET.tostring(backup), lib.ffi.NULL, c.BACKUP_REUSE)


def _is_backing_up(owner: str, lib: c.Libvirt, domain: Any) -> bool:
    """A backup that is somebody else's does not count."""
    told = lib.main.virDomainBackupGetXMLDesc(domain, 0)
    if told == lib.ffi.NULL and lib.main.virGetLastErrorCode() == c.NO_BACKUP:
        lib.main.virResetLastError()
        return False
    return f"/{owner}.sock" in taken(lib, checked(lib, told))


def _pulled(lib: c.Libvirt, domain: Any, device: bytes) -> float | None:
    job = lib.ffi.new("virDomainBlockJobInfo *")
    if not checked(lib, lib.main.virDomainGetBlockJobInfo(domain, device, job, 0)):
        return None
    return float(min(job.cur / max(job.end, 1), 0.999))
