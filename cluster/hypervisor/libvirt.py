"""Machines by libvirt. They are transient: libvirt forgets one when it stops, and the tree keeps what it is."""

from __future__ import annotations

import asyncio
import base64
import json
import logging
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from socket import socket as Socket
from typing import Any
from xml.etree import ElementTree as ET

from cluster.control.line import Line, StreamLine
from cluster.deadline import time_limit
from cluster.errors import NotFound, QuireError, TaskFailed, Unavailable
from cluster.guests.disk_xml import add_source, update_monitors
from cluster.guests.source import RbdImage, Source
from cluster.hypervisor import kvm
from cluster.hypervisor import library as c
from cluster.hypervisor.backups import MachineBackups
from cluster.hypervisor.base import Abilities, Adopted, Foreign, Run, RunEvent, Usage
from cluster.hypervisor.cpus import Cpus
from cluster.hypervisor.libvirt_backups import LibvirtBackups
from cluster.hypervisor.libvirt_connection import (
    CALL_TIMEOUT_S,
    Connection,
    checked,
    description,
    listed_domains,
    taken,
)
from cluster.hypervisor.libvirt_cpus import LibvirtCpus, adapt_saved
from cluster.hypervisor.libvirt_migration import LibvirtMigrator, qemu_uid
from cluster.hypervisor.libvirt_statistics import qemu_pid, run_of, usage
from cluster.hypervisor.migrating_qemu import STATE_FOLDER
from cluster.hypervisor.migrator import Migrator
from cluster.hypervisor.nfs_disks import regain_ownership, take_ownership
from cluster.hypervisor.pid_links import PidLinks
from cluster.hypervisor.terminal import open_terminal
from cluster.message import Message

URI = "qemu:///system"
SOCKETS = (Path("/run/libvirt/libvirt-sock"), Path("/run/libvirt/virtqemud-sock"))  # Debian 12's, Debian 13's
START_TIMEOUT_S = 120.0
LONG_TIMEOUT_S = 3600.0
AGENT_TIMEOUT_S = 5
RETEST_KVM_S = 300.0
MIRROR_S, MIRROR_LOOK_S = 6 * 3600.0, 0.2
_LONG_COMMANDS = ("transaction", "blockdev-snapshot-delete-internal-sync")  # they go through all tables of a disk

log = logging.getLogger(__name__)


class LibvirtHypervisor:
    """The machines of this node."""

    opens_disks = True

    def __init__(self, uri: str = URI, *, expects_emulation: bool = False, pid_dir: Path | None = None) -> None:
        self._pid_links = PidLinks(pid_dir, STATE_FOLDER)
        self._uri, self._expects_emulation = uri, expects_emulation
        self._libvirt = Connection(uri, self._tell, self._forget_abilities)
        self.cpus: Cpus = LibvirtCpus(self._libvirt, self.abilities)
        self.migrator: Migrator = LibvirtMigrator(self._libvirt, SOCKETS, self.monitor)
        self.backups: MachineBackups = LibvirtBackups(self._libvirt, uri, self.monitor, self.ask_agent)
        self._callbacks: list[Callable[[RunEvent], None]] = []
        self._known: Abilities | None = None  # of this connection
        self._probed_s, self._probed_device_ns = 0.0, 0
        self._probing = threading.Lock()

    # --- calls ------------------------------------------------------------------------------------------------------

    async def abilities(self, *, retest_kvm: bool = False) -> Abilities:
        if self._uri == URI and not any(socket.exists() for socket in SOCKETS):
            return Abilities(
                problem=Message(
                    "libvirt is not running on this node: install libvirt-daemon-system and qemu-system-x86."
                )
            )
        oldest_s = time.monotonic() - (0 if retest_kvm else RETEST_KVM_S)
        try:
            return await self._libvirt.call(partial(self._abilities, oldest_s), START_TIMEOUT_S)
        except QuireError as error:
            return Abilities(problem=error.message)

    async def running(self) -> dict[int, Run]:
        return await self._libvirt.call(self._running)

    async def define_secret(self, image: RbdImage) -> None:
        secret, key = ET.Element("secret", ephemeral="yes", private="yes"), base64.b64decode(image.key)
        ET.SubElement(secret, "uuid").text = image.secret
        ET.SubElement(ET.SubElement(secret, "usage", type="ceph"), "name").text = f"quire-{image.secret}"

        def define(lib: c.Libvirt, connection: Any) -> None:
            defined = checked(lib, lib.main.virSecretDefineXML(connection, ET.tostring(secret), 0))
            try:
                checked(lib, lib.main.virSecretSetValue(defined, key, len(key), 0))
            finally:
                lib.main.virSecretFree(defined)

        await self._libvirt.call(define)

    async def start(self, guest_id: int, xml: str, *, paused: bool = False, timeout_s: float = 0) -> None:
        def create(lib: c.Libvirt, connection: Any) -> None:
            flags = c.START_PAUSED if paused else 0
            owned = take_ownership(xml, partial(qemu_uid, lib, connection))
            domain = checked(lib, lib.main.virDomainCreateXML(connection, owned.encode(), flags))
            self._pid_links.update({guest_id: _name(lib, domain)})  # the event may come after the hook script
            lib.main.virDomainFree(domain)

        # The call cannot be canceled, so a short limit would report a failure for a VM that then runs.
        await self._libvirt.call(create, max(START_TIMEOUT_S, timeout_s))

    async def command_line(self, xml: str) -> str:
        """libvirt would create the taps, even in place of those of the running VM, so NICs appear without them."""
        domain = ET.fromstring(xml)
        for nic in domain.iterfind("devices/interface"):
            nic.set("type", "user")
            nic[:] = [each for each in nic if each.tag not in ("source", "target", "bandwidth", "mtu", "driver")]

        def convert(lib: c.Libvirt, connection: Any) -> str:
            line = lib.main.virConnectDomainXMLToNative(connection, b"qemu-argv", ET.tostring(domain), 0)
            return taken(lib, checked(lib, line))

        return await self._libvirt.call(convert)

    async def shut_down(self, guest_id: int) -> None:
        """By its agent where one answers, for which libvirt waits up to a minute; else by the power button."""
        await self._libvirt.on(
            guest_id, lambda lib, domain: lib.main.virDomainShutdownFlags(domain, 0), START_TIMEOUT_S
        )

    async def stop(self, guest_id: int) -> None:
        try:
            await self._libvirt.on(guest_id, lambda lib, domain: lib.main.virDomainDestroy(domain))
        except NotFound:
            log.debug("guest %d did not run", guest_id)

    async def reset(self, guest_id: int) -> None:
        await self._libvirt.on(guest_id, lambda lib, domain: lib.main.virDomainReset(domain, 0))

    async def pause(self, guest_id: int) -> None:
        await self._libvirt.on(guest_id, lambda lib, domain: lib.main.virDomainSuspend(domain))

    async def resume(self, guest_id: int) -> None:
        await self._libvirt.on(guest_id, lambda lib, domain: lib.main.virDomainResume(domain))

    async def save(self, guest_id: int, path: str) -> None:
        await self._libvirt.on(
            guest_id, lambda lib, domain: lib.main.virDomainSave(domain, path.encode()), LONG_TIMEOUT_S
        )

    async def restore(self, guest_id: int, path: str, images: Sequence[RbdImage] = ()) -> None:
        def read(lib: c.Libvirt, connection: Any) -> None:
            saved = taken(lib, checked(lib, lib.main.virDomainSaveImageGetXMLDesc(connection, path.encode(), 0)))
            adapt_saved(path, lib, connection)
            regain_ownership(saved, partial(qemu_uid, lib, connection))
            definition = _with_monitors(lib, connection, path, images) or lib.ffi.NULL
            checked(lib, lib.main.virDomainRestoreFlags(connection, path.encode(), definition, c.RESTORE_PAUSED))
            self._pid_links.update({guest_id: ET.fromstring(saved).findtext("name", "")})

        await self._libvirt.call(read, LONG_TIMEOUT_S)

    async def copy_memory(self, guest_id: int, path: str) -> None:
        def write(lib: c.Libvirt, domain: Any) -> None:
            wanted = ET.Element("domainsnapshot")
            ET.SubElement(wanted, "memory", snapshot="external", file=path)
            disks = ET.SubElement(wanted, "disks")
            for target in description(lib, domain).iterfind("devices/disk/target"):
                ET.SubElement(disks, "disk", name=target.attrib["dev"], snapshot="no")
            made = lib.main.virDomainSnapshotCreateXML(domain, ET.tostring(wanted), c.NO_METADATA)
            lib.main.virDomainSnapshotFree(checked(lib, made))

        await self._libvirt.on(guest_id, write, LONG_TIMEOUT_S)

    async def attach(self, guest_id: int, device_xml: str) -> None:
        await self._device(guest_id, "virDomainAttachDeviceFlags", await self._with_owned_disk(device_xml))

    async def detach(self, guest_id: int, device_xml: str) -> None:
        """libvirt waits some seconds for the guest, and reports success whether or not it has let go."""
        await self._device(guest_id, "virDomainDetachDeviceFlags", device_xml)
        left = {alias.get("name") for alias in (await self._libvirt.on(guest_id, description)).iter("alias")}
        if any(alias.get("name") in left for alias in ET.fromstring(device_xml).iter("alias")):
            raise TaskFailed("the guest OS did not release the device")

    async def change(self, guest_id: int, device_xml: str) -> None:
        await self._device(guest_id, "virDomainUpdateDeviceFlags", device_xml)

    async def move_nics(self, guest_id: int, bridges: Mapping[str, str]) -> None:
        """Through libvirt, which after its own restart puts every tap back on the bridge that it has recorded."""
        for nic in (await self._libvirt.on(guest_id, description)).iterfind("devices/interface[@type='bridge']"):
            source, target = nic.find("source"), nic.find("target")
            bridge = bridges.get(target.get("dev", "")) if target is not None else None
            if source is not None and bridge not in (None, source.get("bridge")):
                source.set("bridge", str(bridge))
                for vlan in nic.findall("vlan"):
                    nic.remove(vlan)
                await self.change(guest_id, ET.tostring(nic, encoding="unicode"))

    async def set_balloon(self, guest_id: int, size: int) -> None:
        await self._libvirt.on(
            guest_id, lambda lib, domain: lib.main.virDomainSetMemoryFlags(domain, size >> 10, c.AFFECT_LIVE)
        )

    async def add_iothread(self, guest_id: int, thread_id: int) -> None:
        if (await self._libvirt.on(guest_id, description)).find(f"iothreadids/iothread[@id='{thread_id}']") is None:
            await self._libvirt.on(
                guest_id, lambda lib, domain: lib.main.virDomainAddIOThread(domain, thread_id, c.AFFECT_LIVE)
            )

    async def mirror(self, guest_id: int, device: str, target: Source, limit_kib_s: int = 0) -> None:
        disk = ET.Element("disk")
        ET.SubElement(disk, "driver", name="qemu", type=target.format)
        add_source(disk, target)
        xml, name = (await self._with_owned_disk(ET.tostring(disk, encoding="unicode"))).encode(), device.encode()
        bandwidth = [(b"bandwidth", c.ULLONG, {"ul": limit_kib_s << 10})]
        await self._libvirt.on(
            guest_id,
            lambda lib, domain: lib.main.virDomainBlockCopy(
                domain, name, xml, lib.ffi.new("virTypedParameter[]", bandwidth), 1, c.COPY_TO_WHAT_IS_THERE
            ),
        )
        async with time_limit(MIRROR_S):
            while True:  # libvirt's event of a mirror that is ready comes through another door than its failure
                if await self._libvirt.on(guest_id, lambda lib, domain: _is_mirrored(lib, domain, name)):
                    return
                await asyncio.sleep(MIRROR_LOOK_S)

    async def end_mirror(self, guest_id: int, device: str, *, switch: bool) -> None:
        flags = c.ABORT_PIVOT if switch else 0
        await self._libvirt.on(
            guest_id, lambda lib, domain: lib.main.virDomainBlockJobAbort(domain, device.encode(), flags)
        )

    async def monitor(self, guest_id: int, command: str, arguments: dict[str, Any] | None = None) -> Any:
        text = _command(command, arguments)

        def ask(lib: c.Libvirt, domain: Any) -> Any:
            answer = lib.ffi.new("char **")
            checked(lib, lib.qemu.virDomainQemuMonitorCommand(domain, text, answer, 0))
            return taken(lib, answer[0])

        timeout_s = LONG_TIMEOUT_S if command in _LONG_COMMANDS else CALL_TIMEOUT_S
        found = json.loads(await self._libvirt.on(guest_id, ask, timeout_s))
        if "error" in found:
            raise TaskFailed(f"QEMU refuses {command}: {found['error'].get('desc', 'without a reason')}")
        return found["return"]

    async def ask_agent(
        self, guest_id: int, command: str, arguments: dict[str, Any] | None = None, wait_s: int = AGENT_TIMEOUT_S
    ) -> Any:
        text = _command(command, arguments)

        def ask(lib: c.Libvirt, domain: Any) -> Any:
            answer = lib.qemu.virDomainQemuAgentCommand(domain, text, wait_s, 0)
            return taken(lib, checked(lib, answer))

        return json.loads(await self._libvirt.on(guest_id, ask, CALL_TIMEOUT_S + wait_s))["return"]

    async def console(self, guest_id: int, socket: Path) -> Line:
        if socket.name == "screen":  # QEMU's account could not make a socket in a folder of ours
            handed = await self._libvirt.on(
                guest_id, lambda lib, domain: lib.main.virDomainOpenGraphicsFD(domain, 0, 0)
            )
            return StreamLine(*await asyncio.open_unix_connection(sock=Socket(fileno=handed)))
        try:
            if guest_id in self._libvirt.adopted():
                for port in (await self._libvirt.on(guest_id, description)).iterfind("devices/serial/source[@path]"):
                    return await open_terminal(port.attrib["path"])
            async with time_limit(CALL_TIMEOUT_S):
                return StreamLine(*await asyncio.open_unix_connection(socket))
        except (OSError, TimeoutError):
            raise Unavailable(f"QEMU does not answer at {socket}. Was the VM started by another program?") from None

    async def usage(self) -> list[Usage]:
        return await self._libvirt.call(partial(usage, self._libvirt))

    def know(self, adopted: Adopted) -> None:
        self._libvirt.adopted = adopted

    async def foreign(self) -> list[Foreign]:
        return await self._libvirt.call(self._foreign)

    async def define(self, xml: str, *, autostart: bool) -> None:
        def keep(lib: c.Libvirt, connection: Any) -> None:
            domain = checked(lib, lib.main.virDomainDefineXML(connection, xml.encode()))
            try:
                checked(lib, lib.main.virDomainSetAutostart(domain, autostart))
            finally:
                lib.main.virDomainFree(domain)

        await self._libvirt.call(keep)

    def subscribe(self, callback: Callable[[RunEvent], None]) -> Callable[[], None]:
        self._callbacks.append(callback)
        return lambda: self._callbacks.remove(callback)

    async def close(self) -> None:
        await self._libvirt.close()

    # --- how calls are made -----------------------------------------------------------------------------------------

    async def _with_owned_disk(self, xml: str) -> str:
        return str(await self._libvirt.call(lambda lib, one: take_ownership(xml, partial(qemu_uid, lib, one))))

    async def _device(self, guest_id: int, function: str, xml: str) -> None:
        await self._libvirt.on(
            guest_id, lambda lib, domain: getattr(lib.main, function)(domain, xml.encode(), c.AFFECT_LIVE)
        )

    # --- what is read -----------------------------------------------------------------------------------------------

    def _tell(self, guest_id: int, event: int, detail: int, name: str) -> None:
        if (happening := _happening(guest_id, event, detail)) is not None:
            happening = replace(happening, pid=qemu_pid(name))
            self._pid_links.update({guest_id: name})
            for callback in list(self._callbacks):
                callback(happening)

    def _forget_abilities(self) -> None:
        self._known = None

    def _abilities(self, oldest_s: float, lib: c.Libvirt, connection: Any) -> Abilities:
        """A KVM test that failed before `oldest_s` is repeated, because the host may only have been busy."""
        with self._probing:
            known, device_ns = self._known, kvm.device_changed_ns()
            is_due = self._probed_s < oldest_s and not self._expects_emulation
            has_changed = device_ns != self._probed_device_ns
            if known is None or (has_changed and not device_ns if known.kvm else has_changed or is_due):
                self._known = known = replace(_probed(lib, connection), expects_emulation=self._expects_emulation)
                self._probed_s, self._probed_device_ns = time.monotonic(), device_ns
                self._link_running(lib, connection)
        return known

    def _link_running(self, lib: c.Libvirt, connection: Any) -> None:
        """For the VMs that started while there was no connection."""
        with listed_domains(lib, connection, c.LIST_ACTIVE) as domains:
            names = {guest_id: _name(lib, one) for one in domains if (guest_id := self._libvirt.guest_of(lib, one))}
        self._pid_links.update(names)

    def _running(self, lib: c.Libvirt, connection: Any) -> dict[int, Run]:
        with listed_domains(lib, connection, c.LIST_ACTIVE) as domains:
            return {guest_id: _state(lib, one) for one in domains if (guest_id := self._libvirt.guest_of(lib, one))}

    def _foreign(self, lib: c.Libvirt, connection: Any) -> list[Foreign]:
        with listed_domains(lib, connection, 0) as domains:
            return [_described(lib, one) for one in domains if self._libvirt.guest_of(lib, one) is None]


def _name(lib: c.Libvirt, domain: Any) -> str:
    return str(lib.ffi.string(lib.main.virDomainGetName(domain)).decode())


def _described(lib: c.Libvirt, domain: Any) -> Foreign:
    defined, live, autostart = description(lib, domain, c.XML_DEFINED), description(lib, domain), lib.ffi.new("int *")
    checked(lib, lib.main.virDomainGetAutostart(domain, autostart))
    xml, live_xml = (ET.tostring(each, encoding="unicode") for each in (defined, live))
    uuid, name = defined.findtext("uuid", ""), defined.findtext("name", "")
    return Foreign(uuid, name, _state(lib, domain), bool(autostart[0]), xml, live_xml)


def _probed(lib: c.Libvirt, connection: Any) -> Abilities:
    found, null = lib.ffi.new("unsigned long *"), lib.ffi.NULL
    checked(lib, lib.main.virConnectGetVersion(connection, found))
    version = f"{found[0] // 1000000}.{found[0] // 1000 % 1000}.{found[0] % 1000}"
    offered = lib.main.virConnectGetDomainCapabilities(connection, null, b"x86_64", null, b"kvm", 0)
    if offered == null:
        lib.main.virResetLastError()
        return Abilities(version=version)
    lacked = ET.fromstring(taken(lib, offered)).iterfind("cpu/mode/model[@usable='no']")
    return Abilities(kvm=kvm.runs_guests(), version=version, lacked=frozenset(each.text or "" for each in lacked))


def _state(lib: c.Libvirt, domain: Any) -> Run:
    state, reason = lib.ffi.new("int *"), lib.ffi.new("int *")
    if lib.main.virDomainGetState(domain, state, reason, 0) < 0:
        lib.main.virResetLastError()
        return Run.STOPPED
    return run_of(state[0], reason[0])


def _happening(guest_id: int, event: int, detail: int) -> RunEvent | None:
    if (event, detail) == (c.STARTED, c.STARTED_MIGRATED):
        return RunEvent(guest_id, Run.PAUSED)
    if event in (c.STARTED, c.RESUMED):
        return RunEvent(guest_id, Run.RUNNING)
    if event == c.SUSPENDED:
        is_error = detail == c.SUSPENDED_IOERROR
        return RunEvent(guest_id, Run.IO_ERROR if is_error else Run.PAUSED, "io-error" if is_error else "")
    if event == c.PMSUSPENDED:
        return RunEvent(guest_id, Run.SUSPENDED)
    if event in (c.STOPPED, c.CRASHED):
        return RunEvent(guest_id, Run.STOPPED, c.STOPPED_REASONS.get(detail, "") if event == c.STOPPED else "crashed")
    return None


def _is_mirrored(lib: c.Libvirt, domain: Any, device: bytes) -> bool:
    """Raises TaskFailed when the copying has ended by itself: the image had no room, say."""
    job = lib.ffi.new("virDomainBlockJobInfo *")
    if not checked(lib, lib.main.virDomainGetBlockJobInfo(domain, device, job, 0)):
        raise TaskFailed("QEMU could not write the whole disk to the target. Is the storage full?")
    return bool(job.end) and job.cur == job.end


def _command(name: str, arguments: dict[str, Any] | None) -> bytes:
    return json.dumps({"execute": name, **({"arguments": arguments} if arguments else {})}).encode()


def _with_monitors(lib: c.Libvirt, connection: Any, path: str, images: Sequence[RbdImage]) -> bytes:
    """The saved VM's definition with the current monitors. Empty if they have not changed."""
    if not images:
        return b""
    saved = lib.main.virDomainSaveImageGetXMLDesc(connection, path.encode(), c.SAVED_WITH_SECRETS)
    domain = ET.fromstring(taken(lib, checked(lib, saved)))
    return ET.tostring(domain) if update_monitors(domain, images) else b""
