"""Live migration by libvirt. A tunneled connection is a UNIX socket that has the same path on both nodes.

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
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, get_args
from urllib.parse import quote
from xml.etree import ElementTree as ET

from cluster.control.line import BULK_BYTES, Line, StreamLine
from cluster.deadline import time_limit
from cluster.errors import NotFound, TaskFailed, Unavailable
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
from cluster.hypervisor.migrating_qemu import MigratingQemu, has_backlog, pace
from cluster.hypervisor.migration_abort import MigrationAbort
from cluster.hypervisor.migration_bandwidth import initial_mib_s, shares
from cluster.hypervisor.migration_target import (
    Software,
    can_detect_zeroes,
    enable_discard,
    multifd_channels,
    needs_discard,
    raw_disks,
)
from cluster.hypervisor.migration_xml import devices, exempt_shared, relocate, writable_files
from cluster.hypervisor.migrator import Carry, Channel, Direct, Outgoing, Progress, Sent
from cluster.hypervisor.nfs_disks import drop_exemptions
from cluster.shielding import shielded

FOLDER = Path("/run/libvirt/quire")
SEND_S = 48 * 3600.0
SAMPLE_S, LOOK_S, LOOKS_MAX = 1, 0.1, 600
# UNSAFE: libvirt takes a folder for shared only on file systems that it knows; here storage.cfg says so.
FLAGS = c.LIVE | c.PEER_TO_PEER | c.UNDEFINE_SOURCE | c.ARRIVE_PAUSED | c.UNSAFE | c.ABORT_ON_ERROR | c.AUTO_CONVERGE
SOCKET_PATH_MAX = 107  # bytes
CREDENTIALS = struct.Struct("iII")
STATISTICS_S = 1.0  # for the event that follows a migration

Parameters = list[tuple[str, str | int]]

log = logging.getLogger(__name__)


class LibvirtMigrator:
    """`sockets` are where libvirt itself may listen."""

    def __init__(self, libvirt: Connection, sockets: Sequence[Path], monitor: Monitor) -> None:
        self._libvirt, self._sockets, self._monitor = libvirt, sockets, monitor
        self._account: tuple[int, int] | None = None
        self._leaving: dict[int, MigratingQemu] = {}
        self._sizes: dict[int, asyncio.Future[tuple[int, int]]] = {}
        libvirt.job_completed = self._on_job_completed

    async def reclaim(self, guest_id: int) -> None:
        """On a file system that it does not know as shared, the other node's libvirt has given the disks to root."""
        uid = await self._uid()
        await self._libvirt.on(guest_id, lambda lib, domain: _give(writable_files(description(lib, domain)), uid))

    async def software(self) -> Software:
        return await self._libvirt.call(_software)

    async def qemu_group(self) -> int:
        return (await self._ids())[1]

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
    async def listening(self, guest_id: int, carry: Carry, direct: Direct | None) -> AsyncIterator[None]:
        abort = MigrationAbort(self._libvirt, self._monitor, guest_id)

        def accept(channel: Channel, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            line = StreamLine(reader, writer, BULK_BYTES)
            carry(channel, abort.guard(line) if direct and channel == "control" else line)

        uid = await self._uid()
        name = await self._libvirt.on(guest_id, lambda lib, one: lib.ffi.string(lib.main.virDomainGetName(one)))
        with contextlib.closing(abort), contextlib.ExitStack() as afterwards:
            try:
                self._leaving[guest_id] = qemu = MigratingQemu(os.fsdecode(name))
            except (OSError, ValueError) as error:
                log.warning("Cannot find the QEMU process of VM %d: %s", guest_id, error)
            else:
                afterwards.callback(qemu.close)
                afterwards.callback(self._leaving.pop, guest_id)
                if direct:
                    afterwards.callback(qemu.disconnect, direct.address, direct.ports)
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
            try:
                yield
            except BaseException:
                if direct and guest_id in self._leaving:
                    await shielded(abort.cancel(self._leaving[guest_id], direct))
                raise

    async def send(self, guest_id: int, outgoing: Outgoing) -> Sent:
        self._sizes[guest_id] = size = asyncio.get_running_loop().create_future()
        try:
            notes = await self._libvirt.on_separately(guest_id, partial(_migrate, guest_id, outgoing), SEND_S)
            async with time_limit(STATISTICS_S):
                memory, disks = await size
            return Sent(memory, disks, notes)
        except TimeoutError:
            return Sent(notes=notes)
        except NotFound:
            raise TaskFailed("QEMU exited on one of the two nodes.") from None
        finally:
            del self._sizes[guest_id]

    async def released(self, guest_id: int) -> None:
        qemu = self._leaving.get(guest_id)
        await (asyncio.Event().wait() if qemu is None else qemu.kill_when_confirmed())

    async def divide_limit(self, guest_id: int, direct: Direct, *, memory: bool) -> None:
        """The kernel takes over limiting the disks, because QEMU also charges a mirror for the holes that it skips."""
        jobs = await self._monitor(guest_id, "query-block-jobs", None)
        if not jobs or (qemu := self._leaving.get(guest_id)) is None:
            return
        with qemu.connections(direct.address, direct.ports[1:]) as disks:
            if len(disks) < len(jobs):
                return
            own, *others = shares(direct.limit, [memory, *map(has_backlog, disks)])
            for connection, rate in zip(disks, others, strict=True):
                pace(connection, rate)
        await self._monitor(guest_id, "migrate-set-parameters", {"max-bandwidth": own})
        for job in jobs:
            if job["speed"]:
                await self._monitor(guest_id, "block-job-set-speed", {"device": job["device"], "speed": 0})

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
        flags = await self._libvirt.call(topology_flags) if channel == "control" else None
        own = next(filter(Path.exists, self._sockets), self._sockets[0])
        usual = _socket(guest_id, channel)
        path = own if channel == "control" else next(usual.parent.glob(f"{channel}.*"), usual)
        try:
            reader, writer = await asyncio.open_unix_connection(path)
        except OSError as error:
            raise Unavailable(f"Cannot connect to the incoming VM at {path}: {error.strerror}.") from None
        peer = writer.get_extra_info("socket").getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size)
        if channel != "control" and CREDENTIALS.unpack(peer)[1] != await self._uid():  # its folder may hold any link
            writer.close()
            raise Unavailable(f"The process listening at {path} is not QEMU.")
        line = StreamLine(reader, writer)
        return IncomingControl(line, flags) if flags else line

    async def _uid(self) -> int:
        return (await self._ids())[0]

    async def _ids(self) -> tuple[int, int]:
        if self._account is None:
            self._account = await self._libvirt.call(_qemu_account)
        return self._account

    def _on_job_completed(self, guest_id: int, statistics: Mapping[str, Any]) -> None:
        if (size := self._sizes.get(guest_id)) is not None and not size.done():
            size.set_result((statistics.get("memory_processed", 0), statistics.get("disk_processed", 0)))


def _migrate(guest_id: int, outgoing: Outgoing, lib: c.Libvirt, domain: Any) -> tuple[str, ...]:
    """Returns notes for the task log."""
    uri, mirrored = f"qemu+unix:///system?socket={_socket(guest_id, 'control')}".encode(), outgoing.mirrored
    machine = description(lib, domain, c.XML_MIGRATABLE)
    source, target = _software(lib, lib.main.virDomainGetConnect(domain)), outgoing.target or _software_at(lib, uri)
    wanted: Parameters = [("migrate_disks", device) for device in devices(machine, mirrored)]
    sparse = frozenset(filter(_is_sparse, raw_disks(machine, mirrored)))
    if can_detect_zeroes(source, target):
        wanted += [("migrate_disks_detect_zeroes", device) for device in devices(machine, sparse)]
    discarding = enable_discard(machine, sparse) if needs_discard(source, target) else []
    # No synchronous writes: QEMU 7.2 crashes on the source when the target is lost during one.
    flags = FLAGS | (c.WITH_DISKS if mirrored else 0)
    if outgoing.direct:
        wanted += _direct(outgoing.direct, len(mirrored), multifd_channels(source.qemu, os.cpu_count() or 1))
        flags |= c.TLS | c.PARALLEL  # never TLS alone: GnuTLS can crash when it renews the keys of a two-way channel
    else:  # release 0.2.0 connects only to the usual name
        name = machine.findtext("name", "") if target.apparmor else _usual_name(guest_id)
        wanted.append(("migrate_uri", _socket_uri(guest_id, "memory", name)))
        if mirrored:
            wanted.append(("disks_uri", _socket_uri(guest_id, "disks", name)))
    shared = outgoing.shared.intersection(writable_files(machine))
    exempt = shared if source.uid == target.uid and machine.find("seclabel[@model='dac']") is None else frozenset()
    _give(exempt, source.uid)
    exempt_shared(machine, exempt, with_variables=outgoing.target is not None)  # release 0.2.0 reads only plain nvram
    drop_exemptions(machine, mirrored | outgoing.replicated)
    relocate(machine, outgoing.paths, outgoing.converted)
    wanted.append(("destination_xml", ET.tostring(machine, encoding="unicode")))
    values = [(key.encode(), *_typed(lib, key, value)) for key, value in wanted]
    parameters = lib.ffi.new("virTypedParameter[]", values)
    checked(lib, lib.main.virDomainMigrateToURI3(domain, uri, parameters, len(values), flags))
    _give(shared, target.uid)  # this node's libvirt may have given them to root after the VM resumed on the target
    return tuple(
        f"Discard is enabled for {outgoing.paths[each]} until the VM stops, to keep it sparse." for each in discarding
    )


def _direct(direct: Direct, disks: int, channels: int) -> Parameters:
    host = f"[{direct.address}]" if ":" in direct.address else direct.address
    return [
        ("migrate_uri", f"tcp://{host}:{direct.ports[0]}"),
        ("listen_address", direct.address),
        ("tls.destination", direct.name),
        ("parallel.connections", channels),
        # Not `disks_port`, which libvirt 9.0 keeps reserved until it restarts.
        *([("disks_uri", f"tcp://{host}:{direct.ports[1]}")] if disks else []),
        *([("bandwidth", initial_mib_s(direct.limit, disks))] if direct.limit else []),
    ]


def _typed(lib: c.Libvirt, key: str, value: str | int) -> tuple[int, dict[str, Any]]:
    if isinstance(value, str):
        return c.STRING, {"s": lib.ffi.new("char[]", value.encode())}
    return (c.ULLONG, {"ul": value}) if key == "bandwidth" else (c.INT, {"i": value})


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
    return Software(libvirt[0], qemu[0], host.find("host/secmodel[model='apparmor']") is not None, _account(host)[0])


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
    return _qemu_account(lib, connection)[0]


def _qemu_account(lib: c.Libvirt, connection: Any) -> tuple[int, int]:
    return _account(_capabilities(lib, connection))


def _account(capabilities: ET.Element) -> tuple[int, int]:
    uid, _, gid = capabilities.findtext("host/secmodel[model='dac']/baselabel", "+0:+0").partition(":")
    return int(uid), int(gid)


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
