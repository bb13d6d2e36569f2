"""Where the demo's nodes run: each at an address of the loopback network, or each in a namespace with real corosync.

Both answer the same few questions, so that `nodes.py` need not know which it has. What a namespace host is, and how its
networks are laid, is `lab/hosts.py`.
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import ipaddress
import os
import random
import shlex
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Protocol

from lab import containers, libvirt, processes
from lab.hosts import MANAGEMENT_NETWORK, Lab, NetworkTaken
from lab.kernel import LabError
from lab.power import Power, watchdog_of, with_watchdogs

PORT = 8006

OWN_STATE = "/var/lib/quire"  # on a node with a disk of its own
MOUNT = "/etc/pve"  # where the store is shown inside each host made of namespaces


class Trouble(Exception):
    """Why the demo cannot run, in a sentence for the person who started it."""


@dataclass(frozen=True)
class Place:
    """One node's place: `enter` is the command prefix that runs a command there; `options` are runnode's.

    `folder` is where this machine finds the node's log, socket and script; `state` is where the node keeps what it
    stores, as the node sees it."""

    name: str
    address: str
    folder: Path
    state: Path
    options: tuple[str, ...]
    enter: tuple[str, ...] = ()
    mount: str | None = None
    port: int = PORT
    socket: str = field(init=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "socket", str(self.folder / "control.sock"))

    @property
    def boot_marker(self) -> Path:
        """The file, as the node sees it, by which it knows that it has started its `onboot` guests."""
        return Path("/run/quire" if self.enter else self.state, "guests.started")

    @property
    def url(self) -> str:
        return f"https://{self.address}:{self.port}"


class Places(Protocol):
    description: str

    def prepare(self) -> None:
        """Make the places, or raise Trouble."""

    def all(self) -> list[Place]: ...

    def enter_in_shell(self, place: Place) -> str:
        """`place.enter` as shell text that holds even after the place was switched off and on again."""

    def pid_of(self, started: int) -> int:
        """The node's own process, on this machine, given the pid of the command that was started for it."""

    def state_on_host(self, place: Place) -> Path:
        """The node's state directory as this machine reaches it."""

    def local_storage(self, place: Place) -> Path | None:
        """The directory of the node's storage `local` as this machine reaches it; None if it has none."""

    def watchdogs(self) -> AbstractContextManager[object]:
        """Simulate the hosts' watchdog devices, where real guests need them."""

    def reboot_reset_hosts(self) -> list[str]:
        """Power on the hosts that their watchdog has reset, without their daemons. Returns their names."""

    def remove(self) -> None:
        """Remove the places and what runs in them; never raises, and may be called at any time."""


class LoopbackPlaces:
    """Each node has an address of 127.0.0.0/8 with port 8006, so cookies and certificates work as on real hosts."""

    description = "Each node is a process with its own loopback address."
    OPTIONS = ("--engine", "loopback", "--mount", "none", "--hypervisor", "simulated")

    def __init__(self, state: Path, names: list[str], first: str) -> None:
        self._state = state
        self._names = names
        self._first = ipaddress.IPv4Address(first)

    def prepare(self) -> None:
        for place in self.all():
            refuse_taken(place.address, place.port)

    def all(self) -> list[Place]:
        return [
            Place(
                name=name,
                address=str(self._first + number),
                folder=self._state / name,
                state=self._state / name,
                options=("--wire", str(self._state / "wire.sock"), *self.OPTIONS),
            )
            for number, name in enumerate(self._names)
        ]

    def enter_in_shell(self, place: Place) -> str:
        return ""

    def pid_of(self, started: int) -> int:
        return started

    def state_on_host(self, place: Place) -> Path:
        return place.state

    def local_storage(self, place: Place) -> Path | None:
        place.state.mkdir(mode=0o750, parents=True, exist_ok=True)
        return place.state / "vz"

    def watchdogs(self) -> AbstractContextManager[object]:
        return contextlib.nullcontext()

    def reboot_reset_hosts(self) -> list[str]:
        return []

    def remove(self) -> None:
        (self._state / "wire.sock").unlink(missing_ok=True)


class SimulatedPlace(LoopbackPlaces):
    """One node of a simulated cluster. The other nodes run inside its process (`cluster/node/simulation/`)."""

    description = "Only the first node is a real daemon. Only its guests can be started, stopped and changed."

    def __init__(self, state: Path, first: str, count: int, seed: int) -> None:
        super().__init__(state, ["alpha"], first)
        self._more = ("--engine", "simulated", "--simulated", str(count), "--seed", str(seed), "--mount", "none")

    def all(self) -> list[Place]:
        return [replace(place, options=self._more) for place in super().all()]

    def local_storage(self, place: Place) -> Path | None:
        return None


def refuse_taken(address: str, port: int) -> None:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise Trouble(f"port {port} of {address} cannot be used: {error.strerror}") from error
            holder = processes.holder_of_port(address, port)
            raise Trouble(f"port {port} of {address} is taken by {holder}") from error


class LabPlaces:
    """Each node is a host of its own made of namespaces, with two links for corosync and a way in from this machine.

    With `disk_mib` what it stores lies on a disk of its own (`lab/disks.py`); `with_libvirt` it runs machines."""

    description = "Each node is a network namespace with two links and its own corosync."

    def __init__(
        self, state: Path, names: list[str], disk_mib: int = 0, with_libvirt: bool = False, ceph_disks: int = 0
    ) -> None:
        if os.geteuid() != 0:
            raise Trouble("--engine corosync needs root: it creates network namespaces")
        if missing := [program for program in ("corosync", "ip", "nsenter") if shutil.which(program) is None]:
            raise Trouble(f"--engine corosync needs {', '.join(missing)}: run script/setup as root")
        self._state = state
        self._disk_mib, self._with_libvirt = disk_mib, with_libvirt
        self._base = state / "lab"
        self._power: Power | None = None
        # The name tells this demo's namespaces from another's, also after a crash.
        self._lab = Lab("demo" + hashlib.sha256(os.fsencode(state)).hexdigest()[:8], names, str(self._base))
        self._ceph_folders: tuple[str, ...] = ()
        self._ceph_options: tuple[str, ...] = ()
        if ceph_disks:
            self._add_ceph(ceph_disks)

    def _add_ceph(self, disks: int) -> None:
        from lab import ceph_nodes  # needs the packages that script/demo installs after it has read the options

        if missing := [program for program in ceph_nodes.PROGRAMS if shutil.which(program) is None]:
            raise Trouble(f"--ceph-disks needs {', '.join(missing)}: install the packages ceph and ceph-mds")
        self._lab.ceph_disks = disks
        self._ceph_folders, self._ceph_options = ceph_nodes.PRIVATE, ("--ceph-devices", ceph_nodes.DEVICES)

    def prepare(self) -> None:
        record = self._state / "management-network"
        kept = record.read_text().strip() if record.exists() else ""
        # The cluster stores its nodes' addresses. A random first choice makes it unlikely that another demo takes them.
        self._lab.management_choices = [int(kept)] if kept.isdecimal() else random.sample(range(1, 255), 254)
        self._put_back_files()
        try:
            # A host whose corosync was never configured, whatever this machine's own folder holds.
            own = ["/etc/corosync", *([OWN_STATE] if self._disk_mib else []), *self._ceph_folders]
            own += (*libvirt.PRIVATE, *containers.PRIVATE) if self._with_libvirt else ()
            # For the storages' mount points, unless that would hide the demo's own files.
            if not any(Path(each).resolve().is_relative_to("/mnt") for each in (self._state, __file__, sys.executable)):
                own.append("/mnt")
            self._lab.up(links=2, management=True, private=own, disk_mib=self._disk_mib)
            record.write_text(f"{self._lab.management}\n")
            for name in self._lab.nodes if self._with_libvirt else ():
                self._start_hypervisors(name)
        except LabError as error:
            if kept and isinstance(error, NetworkTaken):
                raise Trouble(
                    f"the nodes in {self._state} have addresses in {MANAGEMENT_NETWORK}.{kept}.0/24, which is in use."
                    " Stop the demo that uses this network, or choose another --state."
                ) from error
            raise Trouble(f"the hosts could not be created: {error}") from error

    def all(self) -> list[Place]:
        return [
            Place(
                name=name,
                address=self._lab.management_address(name),
                folder=self._state / name,
                state=Path(OWN_STATE) if self._disk_mib else self._state / name,
                options=("--engine", "corosync", "--mount", MOUNT, *self._watchdog(name), *self._ceph_options),
                mount=MOUNT,
                enter=tuple(self._lab.enter(name)),
            )
            for name in self._lab.nodes
        ]

    def _watchdog(self, name: str) -> tuple[str, ...]:
        """Never this machine's own device, but a pipe that exists while `lab.power` reads it."""
        return ("--watchdog", watchdog_of(self._lab, name)) if self._with_libvirt else ()

    def _start_hypervisors(self, name: str) -> None:
        libvirt.start(self._lab, name)
        containers.prepare(self._lab, name)

    def state_on_host(self, place: Place) -> Path:
        return self._lab.path(place.name, OWN_STATE) if self._disk_mib else place.state

    def local_storage(self, place: Place) -> Path | None:
        return self._lab.path(place.name, "/var/lib/vz")

    @contextlib.contextmanager
    def watchdogs(self) -> Iterator[None]:
        if self._with_libvirt:  # QEMU's account must reach a shared storage below the state
            self._state.chmod(self._state.stat().st_mode | 0o011)
        with with_watchdogs(self._lab, self._lab.nodes if self._with_libvirt else ()) as self._power:
            yield

    def reboot_reset_hosts(self) -> list[str]:
        resets = self._power.resets if self._power else []
        names = [name for name in resets if self._lab.init_pid(name) is None]
        for name in names:
            resets.remove(name)
            self._lab.start(name)
            self._start_hypervisors(name)
        return names

    def enter_in_shell(self, place: Place) -> str:
        pid_file = shlex.quote(f"{self._lab.folder(place.name)}/init.pid")
        words = list(place.enter)
        place_of_pid = words.index("--target") + 1
        before, after = shlex.join(words[:place_of_pid]), shlex.join(words[place_of_pid + 1 :])
        return f'{before} "$(cut -d " " -f 1 {pid_file})" {after}'

    def pid_of(self, started: int) -> int:
        """`nsenter` stays outside the node and waits for its one child, which is the node's process."""
        return next(iter(processes.children(started)), started)

    def remove(self) -> None:
        for name in self._lab.nodes if self._with_libvirt else ():
            with contextlib.suppress(LabError, OSError, subprocess.SubprocessError):  # a node that is down has none
                containers.stop_all(self._lab, name)
        self._set_files_aside()
        try:
            Lab.sweep(self._lab.name, str(self._base))
        except (LabError, OSError, subprocess.SubprocessError) as error:
            print(f"demo: {error}", file=sys.stderr)

    # A lab takes its hosts' files with it when it goes; a state that is kept needs them: /etc/corosync, /var/lib.

    def _set_files_aside(self) -> None:
        for kept, used in self._files():
            if used.exists():
                shutil.rmtree(kept, ignore_errors=True)
                kept.parent.mkdir(parents=True, exist_ok=True)
                used.rename(kept)

    def _put_back_files(self) -> None:
        for kept, used in self._files():
            if kept.exists():
                used.parent.mkdir(parents=True, exist_ok=True)
                kept.rename(used)

    def _files(self) -> list[tuple[Path, Path]]:
        return [
            (self._state / name / "host" / part, self._base / name / part)
            for name in self._lab.nodes
            for part in ("etc", "varlib", "private", "disk.img", "ceph-disks")
        ]


def places_for(
    engine: str, state: Path, names: list[str], first: str, disk_mib: int = 0, hypervisor: str = "", ceph_disks: int = 0
) -> Places:
    if engine == "corosync":
        return LabPlaces(state, names, disk_mib, with_libvirt=hypervisor == "libvirt", ceph_disks=ceph_disks)
    return LoopbackPlaces(state, names, first)
