"""Live migration by libvirt. Each connection is a UNIX socket that has the same path on both nodes.

A machine's mark is a definition in libvirt, which removes it together with a machine that has migrated.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import shutil
import socket
import struct
from collections.abc import AsyncIterator, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, get_args
from urllib.parse import quote
from xml.etree import ElementTree as ET

from cluster.control.line import Line, StreamLine
from cluster.deadline import within
from cluster.errors import NotFound, QuireError, TaskFailed, Unavailable
from cluster.guests.disk_xml import update_monitors
from cluster.hypervisor import library as c
from cluster.hypervisor.block_exports import Monitor
from cluster.hypervisor.incoming_control import IncomingControl
from cluster.hypervisor.libvirt_connection import (
    KEEPALIVE_S,
    KEEPALIVES,
    Connection,
    checked,
    description,
    taken,
    typed_values,
)
from cluster.hypervisor.libvirt_cpus import topology_flags
from cluster.hypervisor.libvirt_statistics import sampled_dirty_rate
from cluster.hypervisor.migrating_qemu import MigratingQemu
from cluster.hypervisor.migration_target import Software, can_detect_zeroes, enable_discard, needs_discard, raw_disks
from cluster.hypervisor.migration_xml import devices, exempt_shared, relocate, writable_files
from cluster.hypervisor.migrator import Carry, Channel, Outgoing, Progress
from cluster.hypervisor.nfs_disks import drop_exemptions

FOLDER = Path("/run/libvirt/quire")
SEND_S = 48 * 3600.0
SAMPLE_S, LOOK_S, LOOKS_MAX = 1, 0.1, 600
# UNSAFE: libvirt takes a folder for shared only on file systems that it knows; here storage.cfg says so.
# No multifd: QEMU before 11.0 can crash when such a channel breaks. No TLS: the daemon's relays encrypt.
FLAGS = c.LIVE | c.PEER_TO_PEER | c.UNDEFINE_SOURCE | c.ARRIVE_PAUSED | c.UNSAFE | c.ABORT_ON_ERROR | c.AUTO_CONVERGE
SOCKET_PATH_MAX = 107  # bytes
CREDENTIALS = struct.Struct("iII")
QUERY_S = 1.0
DISCONNECTED = "client socket is closed"  # libvirt reports this instead of the cause if the target is lost too

log = logging.getLogger(__name__)


class LibvirtMigrator:
    """`sockets` are where libvirt itself may listen."""

    def __init__(self, libvirt: Connection, sockets: Sequence[Path], monitor: Monitor) -> None:
        self._libvirt, self._sockets, self._monitor = libvirt, sockets, monitor
        self._qemu_uid: int | None = None
        self._leaving: dict[int, MigratingQemu] = {}
        self._sending_memory: set[int] = set()

    async def reclaim(self, guest_id: int) -> None:
        """On a file system that it does not know as shared, the other node's libvirt has given the disks to root."""
        uid = await self._uid()
        await self._libvirt.on(guest_id, lambda lib, domain: _give(writable_files(description(lib, domain)), uid))

    async def software(self) -> Software:
        return await self._libvirt.call(_software)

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
        def accept(listener: socket.socket, channel: Channel) -> None:
            with contextlib.suppress(BlockingIOError, ConnectionError):
                carry(channel, listener.accept()[0])
            if channel == "memory":
                self._sending_memory.add(guest_id)

        loop, uid = asyncio.get_running_loop(), await self._uid()
        name = await self._libvirt.on(guest_id, lambda lib, one: lib.ffi.string(lib.main.virDomainGetName(one)))
        with contextlib.ExitStack() as afterwards:
            try:
                self._leaving[guest_id] = qemu = MigratingQemu(os.fsdecode(name))
            except (OSError, ValueError) as error:
                log.warning("Cannot find the QEMU process of VM %d: %s", guest_id, error)
            else:
                afterwards.callback(qemu.close)
                afterwards.callback(self._leaving.pop, guest_id)
            afterwards.callback(self._sending_memory.discard, guest_id)
            folder = _new_folder(guest_id)
            afterwards.callback(shutil.rmtree, folder, ignore_errors=True)
            for channel in get_args(Channel):
                path = _socket(guest_id, channel)
                listener = afterwards.enter_context(socket.socket(socket.AF_UNIX))
                listener.bind(bytes(path))
                listener.listen()
                listener.setblocking(False)
                loop.add_reader(listener, accept, listener, channel)
                afterwards.callback(loop.remove_reader, listener)
                path.chmod(0o600)
                if channel != "control":  # which leads to the other node's libvirt, and is not for QEMU
                    os.chown(path, uid, -1)
            folder.chmod(0o711)
            yield

    async def send(self, guest_id: int, outgoing: Outgoing) -> tuple[str, ...]:
        try:
            return tuple(await self._libvirt.on_separately(guest_id, partial(_migrate, guest_id, outgoing), SEND_S))
        except NotFound:
            reason = "QEMU exited on one of the two nodes"
        except TaskFailed as error:
            lost = "The connection to the target's libvirt was closed"
            reason = lost if DISCONNECTED in error.message else f"libvirt reported: {' '.join(error.message.split())}"
        cause, reason = await self._qemu_error(guest_id), reason.rstrip(".")
        raise TaskFailed(f"{reason}." if cause in reason else f"QEMU reported: {cause}. {reason}.")

    async def _qemu_error(self, guest_id: int) -> str:
        """QEMU keeps the error of an earlier migration until it sends memory again."""
        if guest_id in self._sending_memory:
            with contextlib.suppress(QuireError, TimeoutError):
                return str(
                    (await within(self._monitor(guest_id, "query-migrate", None), QUERY_S)).get("error-desc", "")
                )
        return ""

    async def released(self, guest_id: int) -> None:
        qemu = self._leaving.get(guest_id)
        await (asyncio.Event().wait() if qemu is None else qemu.kill_when_confirmed())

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
        if channel != "control":
            return StreamLine(*await asyncio.open_unix_connection(sock=await self.open(guest_id, channel)))
        flags = await self._libvirt.call(topology_flags)
        connection = await _connected(next(filter(Path.exists, self._sockets), self._sockets[0]))
        return IncomingControl(StreamLine(*await asyncio.open_unix_connection(sock=connection)), flags, _kill_incoming)

    async def open(self, guest_id: int, channel: Channel) -> socket.socket:
        uid, usual = await self._uid(), _socket(guest_id, channel)
        connection = await _connected(path := next(usual.parent.glob(f"{channel}.*"), usual))
        peer = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size)
        if CREDENTIALS.unpack(peer)[1] != uid:  # its folder may hold any link
            connection.close()
            raise Unavailable(f"The process listening at {path} is not QEMU.")
        return connection

    async def _uid(self) -> int:
        if self._qemu_uid is None:
            self._qemu_uid = await self._libvirt.call(qemu_uid)
        return self._qemu_uid


async def _connected(path: Path) -> socket.socket:
    with contextlib.ExitStack() as on_failure:
        connection = on_failure.enter_context(socket.socket(socket.AF_UNIX))
        connection.setblocking(False)
        try:
            await asyncio.get_running_loop().sock_connect(connection, str(path))
        except OSError as error:
            raise Unavailable(f"Cannot connect to the incoming VM at {path}: {error.strerror}.") from None
        on_failure.pop_all()
    return connection


def _kill_incoming(name: str) -> None:
    with contextlib.suppress(OSError, ValueError), contextlib.closing(MigratingQemu(name)) as qemu:  # if it still runs
        qemu.kill_if_incoming()


def _migrate(guest_id: int, outgoing: Outgoing, lib: c.Libvirt, domain: Any) -> tuple[str, ...]:
    """Returns notes for the task log."""
    uri, mirrored = f"qemu+unix:///system?socket={_socket(guest_id, 'control')}".encode(), outgoing.mirrored
    machine = description(lib, domain, c.XML_MIGRATABLE)
    source, target = _software(lib, lib.main.virDomainGetConnect(domain)), outgoing.target or _software_at(lib, uri)
    wanted = [("migrate_disks", device) for device in devices(machine, mirrored)]
    sparse = frozenset(filter(_is_sparse, raw_disks(machine, mirrored)))
    if can_detect_zeroes(source, target):
        wanted += [("migrate_disks_detect_zeroes", device) for device in devices(machine, sparse)]
    discarding = enable_discard(machine, sparse) if needs_discard(source, target) else []
    # No synchronous writes: QEMU 7.2 crashes on the source when the target is lost during one.
    flags = FLAGS | (c.WITH_DISKS if mirrored else 0)
    is_confined = target.apparmor or (source.apparmor and outgoing.target is not None)
    name = machine.findtext("name", "") if is_confined else _usual_name(guest_id)  # release 0.2.0 knows only the latter
    wanted.append(("migrate_uri", _socket_uri(guest_id, "memory", name)))
    if mirrored:
        wanted.append(("disks_uri", _socket_uri(guest_id, "disks", name)))
    shared = outgoing.shared.intersection(writable_files(machine))
    exempt = shared if source.uid == target.uid and machine.find("seclabel[@model='dac']") is None else frozenset()
    _give(exempt, source.uid)
    exempt_shared(machine, exempt, with_variables=outgoing.target is not None)  # release 0.2.0 reads only plain nvram
    drop_exemptions(machine, mirrored | outgoing.replicated)
    relocate(machine, outgoing.paths, outgoing.converted)
    update_monitors(machine, outgoing.images)
    wanted.append(("destination_xml", ET.tostring(machine, encoding="unicode")))
    values = [(key.encode(), c.STRING, {"s": lib.ffi.new("char[]", value.encode())}) for key, value in wanted]
    parameters = lib.ffi.new("virTypedParameter[]", values)
    checked(lib, lib.main.virDomainMigrateToURI3(domain, uri, parameters, len(values), flags))
    _give(shared, target.uid)  # this node's libvirt may have given them to root after the VM resumed on the target
    return tuple(
        f"Discard is enabled for {outgoing.paths[each]} until the VM stops, to keep it sparse." for each in discarding
    )


def _give(paths: Iterable[str], uid: int) -> None:
    for path in paths:
        with contextlib.suppress(OSError):  # a file server that refuses us has refused libvirt too
            os.chown(path, uid, -1)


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
    host = _capabilities(lib, connection)
    return Software(libvirt[0], qemu[0], host.find("host/secmodel[model='apparmor']") is not None, _uid_in(host))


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
    return _uid_in(_capabilities(lib, connection))


def _uid_in(capabilities: ET.Element) -> int:
    return int(capabilities.findtext("host/secmodel[model='dac']/baselabel", "+0:+0").partition(":")[0])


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
