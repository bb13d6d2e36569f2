"""Live migration by libvirt, with every connection a UNIX socket that has the same path on both nodes.

A machine's mark is a definition in libvirt, which removes it together with a machine that has migrated.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import socket
import struct
from collections.abc import AsyncIterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, get_args
from urllib.parse import quote
from xml.etree import ElementTree as ET

from cluster.control.line import BULK_BYTES, Line, StreamLine
from cluster.errors import NotFound, TaskFailed, Unavailable
from cluster.hypervisor import library as c
from cluster.hypervisor.libvirt_connection import (
    KEEPALIVE_S,
    KEEPALIVES,
    Connection,
    checked,
    description,
    taken,
    typed_values,
)
from cluster.hypervisor.libvirt_statistics import sampled_dirty_rate
from cluster.hypervisor.migration_target import Software, can_detect_zeroes, enable_discard, needs_discard, raw_disks
from cluster.hypervisor.migrator import Carry, Channel, Progress
from cluster.hypervisor.nfs_disks import drop_exemptions

FOLDER = Path("/run/libvirt/quire")
SEND_S = 48 * 3600.0
SAMPLE_S, LOOK_S, LOOKS_MAX = 1, 0.1, 600
# UNSAFE: libvirt takes a folder for shared only on file systems that it knows; here storage.cfg says so.
FLAGS = c.LIVE | c.PEER_TO_PEER | c.UNDEFINE_SOURCE | c.ARRIVE_PAUSED | c.UNSAFE | c.ABORT_ON_ERROR | c.AUTO_CONVERGE
SOCKET_PATH_MAX = 107  # bytes
CREDENTIALS = struct.Struct("iII")


class LibvirtMigrator:
    """`sockets` are where libvirt itself may listen."""

    def __init__(self, libvirt: Connection, sockets: Sequence[Path]) -> None:
        self._libvirt, self._sockets = libvirt, sockets
        self._qemu_uid: int | None = None

    async def reclaim(self, guest_id: int) -> None:
        """On a file system that it does not know as shared, the other node's libvirt has given the disks to root."""
        uid = await self._uid()

        def own(lib: c.Libvirt, domain: Any) -> None:
            machine = description(lib, domain)
            disks = (each.get("file") for each in machine.iterfind("devices/disk[@device='disk']/source"))
            for path in filter(None, (*disks, machine.findtext("os/nvram"))):
                with contextlib.suppress(OSError):  # a file server that refuses us has refused libvirt too
                    os.chown(path, uid, -1)

        await self._libvirt.on(guest_id, own)

    async def dirty_rate(self, guest_id: int) -> int:
        with contextlib.suppress(TaskFailed):  # it is being sampled for somebody else
            await self._libvirt.on(guest_id, lambda lib, one: lib.main.virDomainStartDirtyRateCalc(one, SAMPLE_S, 0))
        await asyncio.sleep(SAMPLE_S)
        for _ in range(20):
            await asyncio.sleep(LOOK_S)
            if (rate := await self._libvirt.on(guest_id, sampled_dirty_rate)) is not None:
                return int(rate)
        raise TaskFailed("QEMU did not report the dirty page rate.")

    async def mark(self, guest_id: int) -> None:
        def define(lib: c.Libvirt, domain: Any) -> None:
            xml = ET.tostring(description(lib, domain, c.XML_MIGRATABLE))
            lib.main.virDomainFree(checked(lib, lib.main.virDomainDefineXML(lib.main.virDomainGetConnect(domain), xml)))

        await self._libvirt.on(guest_id, define)

    @contextlib.asynccontextmanager
    async def listening(self, guest_id: int, carry: Carry) -> AsyncIterator[None]:
        def accept(channel: Channel, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            carry(channel, StreamLine(reader, writer, BULK_BYTES))

        uid = await self._uid()
        with contextlib.ExitStack() as afterwards:
            folder = _new_folder(guest_id)
            afterwards.callback(shutil.rmtree, folder, ignore_errors=True)
            for channel in get_args(Channel):
                path = _socket(guest_id, channel)
                server = await asyncio.start_unix_server(partial(accept, channel), path, limit=BULK_BYTES)
                afterwards.callback(server.close)
                path.chmod(0o600)
                if channel != "control":  # which leads to the other node's libvirt, and is not for QEMU
                    os.chown(path, uid, -1)
            folder.chmod(0o711)
            yield

    async def send(self, guest_id: int, paths: Mapping[str, str], mirrored: frozenset[str]) -> list[str]:
        uri = f"qemu+unix:///system?socket={_socket(guest_id, 'control')}".encode()

        def migrate(lib: c.Libvirt, domain: Any) -> list[str]:
            machine = description(lib, domain, c.XML_MIGRATABLE)
            wanted = [("migrate_disks", device) for device in _devices(machine, mirrored)]
            name, discarding = machine.findtext("name", ""), []
            sparse = frozenset(filter(_is_sparse, raw_disks(machine, mirrored)))
            if sparse or name != _usual_name(guest_id):
                source, target = _software(lib, lib.main.virDomainGetConnect(domain)), _software_at(lib, uri)
                if can_detect_zeroes(source, target):
                    wanted += [("migrate_disks_detect_zeroes", device) for device in _devices(machine, sparse)]
                if needs_discard(source, target):
                    discarding = enable_discard(machine, sparse)
                name = name if target.apparmor else _usual_name(guest_id)  # the only one that release 0.2.0 connects to
            if mirrored:
                wanted.append(("disks_uri", _socket_uri(guest_id, "disks", name)))
            wanted.append(("migrate_uri", _socket_uri(guest_id, "memory", name)))
            drop_exemptions(machine, mirrored)
            wanted.append(("destination_xml", _relocated(machine, paths)))
            texts = [(key.encode(), lib.ffi.new("char[]", text.encode())) for key, text in wanted]
            parameters = lib.ffi.new("virTypedParameter[]", [(key, c.STRING, {"s": text}) for key, text in texts])
            # No synchronous writes: QEMU 7.2 crashes on the source when the target is lost during one.
            flags = FLAGS | (c.WITH_DISKS if mirrored else 0)
            checked(lib, lib.main.virDomainMigrateToURI3(domain, uri, parameters, len(texts), flags))
            return [
                f"Discard is enabled for {paths[each]} until the VM stops, to keep it sparse." for each in discarding
            ]

        try:
            return list(await self._libvirt.on(guest_id, migrate, SEND_S))
        except NotFound:
            raise TaskFailed("QEMU exited on one of the two nodes.") from None

    async def progress(self, guest_id: int) -> Progress | None:
        found: Progress | None = await self._libvirt.on(guest_id, _progress)
        return found

    async def allow_pause(self, guest_id: int, pause_s: float) -> None:
        pause_ms = max(round(pause_s * 1000), 1)
        await self._libvirt.on(guest_id, lambda lib, one: lib.main.virDomainMigrateSetMaxDowntime(one, pause_ms, 0))

    async def has_stayed(self, guest_id: int) -> bool:
        for _ in range(LOOKS_MAX):
            try:
                with contextlib.suppress(TaskFailed):  # the job or the machine ended between two calls
                    if (stayed := await self._libvirt.on(guest_id, _stayed)) is not None:
                        return bool(stayed)
            except NotFound:
                return False
            await asyncio.sleep(LOOK_S)
        raise Unavailable("libvirt did not abort the migration.")

    async def unmark(self, guest_id: int) -> None:
        def undefine(lib: c.Libvirt, domain: Any) -> None:
            if checked(lib, lib.main.virDomainIsPersistent(domain)):
                checked(lib, lib.main.virDomainUndefineFlags(domain, c.KEEP_NVRAM | c.KEEP_TPM))

        with contextlib.suppress(NotFound):
            await self._libvirt.on(guest_id, undefine)

    async def expect(self, guest_id: int) -> None:
        os.chown(_new_folder(guest_id), await self._uid(), -1)

    async def connect(self, guest_id: int, channel: Channel) -> Line:
        own = next(filter(Path.exists, self._sockets), self._sockets[0])
        usual = _socket(guest_id, channel)
        path = own if channel == "control" else next(usual.parent.glob(f"{channel}.*"), usual)
        try:
            reader, writer = await asyncio.open_unix_connection(path)
        except OSError as error:
            raise Unavailable(f"Cannot connect to the incoming VM at {path}: {error.strerror}.") from None
        peer = writer.get_extra_info("socket").getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size)
        if channel != "control" and CREDENTIALS.unpack(peer)[1] != self._qemu_uid:  # its folder may hold any link
            writer.close()
            raise Unavailable(f"The process listening at {path} is not QEMU.")
        return StreamLine(reader, writer)

    async def _uid(self) -> int:
        if self._qemu_uid is None:
            self._qemu_uid = await self._libvirt.call(qemu_uid)
        return self._qemu_uid


def _usual_name(guest_id: int) -> str:
    return f"quire-{guest_id}"


def _socket(guest_id: int, channel: Channel, name: str = "") -> Path:
    """libvirt's AppArmor profile lets a domain create only sockets that end in its own name."""
    return FOLDER / str(guest_id) / f"{channel}.tunnelmigrate.dest.{name or _usual_name(guest_id)}"


def _socket_uri(guest_id: int, channel: Channel, name: str) -> str:
    """Renames the listening socket for this domain. Raises TaskFailed."""
    path = _socket(guest_id, channel, name)
    if len(bytes(path)) > SOCKET_PATH_MAX:
        raise TaskFailed(f"The libvirt name of VM {guest_id} is too long for live migration. Migrate it offline.")
    _socket(guest_id, channel).rename(path)
    return f"unix://{quote(str(path))}"


def _is_sparse(path: str) -> bool:
    try:
        status = os.stat(path)
    except OSError:  # deleted or unreachable by name, while QEMU still has it open
        return False
    return status.st_blocks * 512 < status.st_size


def _software(lib: c.Libvirt, connection: Any) -> Software:
    libvirt, qemu = lib.ffi.new("unsigned long *"), lib.ffi.new("unsigned long *")
    checked(lib, lib.main.virConnectGetLibVersion(connection, libvirt))
    checked(lib, lib.main.virConnectGetVersion(connection, qemu))
    return Software(
        libvirt[0], qemu[0], _capabilities(lib, connection).find("host/secmodel[model='apparmor']") is not None
    )


def _software_at(lib: c.Libvirt, uri: bytes) -> Software:
    connection = checked(lib, lib.main.virConnectOpen(uri))
    try:
        lib.main.virConnectSetKeepAlive(connection, KEEPALIVE_S, KEEPALIVES)
        return _software(lib, connection)
    finally:
        lib.main.virConnectClose(connection)


def _capabilities(lib: c.Libvirt, connection: Any) -> ET.Element:
    return ET.fromstring(taken(lib, checked(lib, lib.main.virConnectGetCapabilities(connection))))


def _new_folder(guest_id: int) -> Path:
    folder = FOLDER / str(guest_id)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(0o700, parents=True)
    FOLDER.chmod(0o711)
    return folder


def qemu_uid(lib: c.Libvirt, connection: Any) -> int:
    host = _capabilities(lib, connection)
    return int(host.findtext("host/secmodel[model='dac']/baselabel", "+0:+0").partition(":")[0])


def _devices(machine: ET.Element, paths: frozenset[str]) -> list[str]:
    """Raises TaskFailed: an image that is not mirrored would arrive empty."""
    found = {
        source.get("file"): target.attrib["dev"]
        for disk in machine.iterfind("devices/disk")
        if (source := disk.find("source")) is not None and (target := disk.find("target")) is not None
    }
    if missing := sorted(paths - found.keys()):
        raise TaskFailed(f"The running VM does not use {missing[0]}. Reboot it, or migrate it offline.")
    return [found[path] for path in sorted(paths)]


def _relocated(machine: ET.Element, paths: Mapping[str, str]) -> str:
    for source in machine.iterfind(".//source[@file]"):
        source.set("file", paths.get(source.attrib["file"], source.attrib["file"]))
    for variables in machine.iterfind("os/nvram"):
        variables.text = paths.get(variables.text or "", variables.text)
    return ET.tostring(machine, encoding="unicode")


def _progress(lib: c.Libvirt, domain: Any) -> Progress | None:
    kind, parameters, count = lib.ffi.new("int *"), lib.ffi.new("virTypedParameter **"), lib.ffi.new("int *")
    checked(lib, lib.main.virDomainGetJobStats(domain, kind, parameters, count, 0))
    told = typed_values(lib, parameters[0], count[0])
    lib.main.virTypedParamsFree(parameters[0], count[0])
    if kind[0] == c.JOB_NONE:
        return None
    return Progress(told.get("data_processed", 0), told.get("data_remaining", 0), told.get("memory_iteration", 0))


def _stayed(lib: c.Libvirt, domain: Any) -> bool | None:
    """None while that is not decided."""
    if checked(lib, lib.main.virDomainIsActive(domain)):
        if _progress(lib, domain) is None:
            return True
        checked(lib, lib.main.virDomainAbortJob(domain))
        return None
    state, reason = lib.ffi.new("int *"), lib.ffi.new("int *")
    checked(lib, lib.main.virDomainGetState(domain, state, reason, 0))
    return (state[0], reason[0]) != c.SHUT_OFF_MIGRATED
