"""Collect the facts for host checks, on request only. Nothing is changed, and every wait is bounded.

The watchdog device is never opened, because opening arms it. `cluster/health/` evaluates the facts.
"""

from __future__ import annotations

import asyncio
import errno
import os
import re
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from cluster.deadline import within
from cluster.errors import Unavailable
from cluster.guests.firmware import OVMF
from cluster.health.hosts import zfs
from cluster.health.hosts.facts import (
    ArcLimit,
    FilterTable,
    GuestSupport,
    HostFacts,
    Kvm,
    Platform,
    Watchdog,
)
from cluster.hypervisor.base import Abilities, Hypervisor
from cluster.node.availability.watchdog import ENVIRONMENT, SOFTDOG
from cluster.node.availability.watchdog import Watchdog as HaWatchdog
from cluster.node.checks.lvm import scanned_storages
from cluster.node.checks.surveyor import time_source
from cluster.node.host.clock import synchronised
from cluster.node.host.facts import read_facts
from cluster.node.host.memory import read_memory
from cluster.node.host.raid import read_arrays
from cluster.node.options import Options
from cluster.process import aio
from cluster.storage.definition import Storage
from cluster.storage.mount_table import MOUNTED, Mount, mounts
from cluster.storage.nfs import on_nfs3

STEP_S = 4.0  # the steps run concurrently
# A package counts as installed if one of its files exists. A name without a slash is a program.
PACKAGE_FILES = {
    "libvirt-daemon-system": ("libvirtd", "virtqemud"),
    "qemu-system-x86": ("qemu-system-x86_64",),
    "qemu-utils": ("qemu-img",),
    "ovmf": (f"{OVMF}/OVMF_CODE_4M.fd",),
    "swtpm": ("swtpm",),
    "swtpm-tools": ("swtpm_setup",),
    "lxc": ("lxc-start",),
    "lxcfs": ("lxcfs",),
}
TIME_UNITS = {"chrony": "chronyd", "systemd-timesyncd": "/lib/systemd/systemd-timesyncd"}
_CONTAINER_ENGINE_BRIDGE = re.compile(r"docker.*|br-[0-9a-f]{12}|cni.*|podman\d+")


@dataclass(frozen=True, slots=True)
class HostFiles:
    """The facts that files provide. All methods block."""

    root: Path = Path("/")

    def missing_packages(self) -> frozenset[str]:
        return frozenset(package for package, files in PACKAGE_FILES.items() if not any(map(self._has, files)))

    def installed_time_unit(self) -> str:
        return next((unit for unit, file in TIME_UNITS.items() if self._has(file)), "")

    def mounts(self) -> list[Mount]:
        return mounts(self._read(str(MOUNTED)))

    def hosts_entries(self, name: str) -> tuple[str, ...]:
        lines = (line.partition("#")[0].lower().split() for line in self._read("/etc/hosts").splitlines())
        return tuple(words[0] for words in lines if name.lower() in words[1:])

    def kvm(self, cpu_flags: Sequence[str]) -> Kvm:
        extension = next((flag for flag in ("vmx", "svm") if flag in cpu_flags), "")
        return Kvm(extension, in_vm="hypervisor" in cpu_flags, has_device=self._has("/dev/kvm"), works=None)

    def arc_limit(self) -> ArcLimit | None:
        memory, configured = read_memory(), self._read(zfs.PARAMETER)
        if memory.arc is None:
            return None
        return ArcLimit(memory.total, memory.arc.minimum, memory.arc.maximum, int(configured or 0))

    def filtered_bridges(self, family: str) -> tuple[str, ...]:
        """The bridges whose traffic br_netfilter passes to `family`, which is iptables or ip6tables."""
        for_all = self._read(f"/proc/sys/net/bridge/bridge-nf-call-{family}")
        if not for_all:  # the module is not loaded
            return ()
        bridges = sorted(each.parent.name for each in self._path("/sys/class/net").glob("*/bridge"))
        return tuple(
            name
            for name in bridges
            if not _CONTAINER_ENGINE_BRIDGE.fullmatch(name)
            and "1" in (for_all, self._read(f"/sys/class/net/{name}/bridge/nf_call_{family}"))
        )

    def filter_programs(self, family: str) -> list[str]:
        """Running the legacy variant would load its kernel modules, so it is listed only if its table exists."""
        legacy_tables = self._read(f"/proc/net/{family.removesuffix('tables')}_tables_names").split()
        variants = ["nft", "legacy"] if "filter" in legacy_tables else ["nft"]
        return [f"{family}-{each}" for each in variants if self._has(f"{family}-{each}-save")]

    def _has(self, file: str) -> bool:
        candidates = [file] if "/" in file else [f"{folder}/{file}" for folder in ENVIRONMENT["PATH"].split(":")]
        return any(os.path.exists(self._path(each)) for each in candidates)

    def _read(self, path: str) -> str:
        try:
            return self._path(path).read_text(encoding="utf-8", errors="replace").strip()
        except OSError:
            return ""

    def _path(self, path: str) -> Path:
        return self.root / path.lstrip("/")


async def read_filter_tables(files: HostFiles) -> tuple[FilterTable, ...]:
    """Runs no program unless br_netfilter passes the traffic of a guest bridge to iptables."""

    def list_tables() -> list[tuple[str, tuple[str, ...]]]:
        return [
            (program, bridges)
            for family in ("iptables", "ip6tables")
            if (bridges := files.filtered_bridges(family))
            for program in files.filter_programs(family)
        ]

    async def read(program: str, bridges: tuple[str, ...]) -> FilterTable:
        saved = await _output(f"{program}-save", "-t", "filter")
        # iptables-nft-save prints only a comment for a table that has native nftables rules.
        return FilterTable(program, None if saved is None or "' is incompatible" in saved else saved, bridges)

    return tuple(await asyncio.gather(*(read(*each) for each in await asyncio.to_thread(list_tables))))


async def _output(*command: str) -> str | None:
    try:
        ran = await aio.run(*command, timeout_s=STEP_S, environment=ENVIRONMENT)
    except Unavailable:
        return None
    return None if ran.status else ran.text


class HostCollector:
    def __init__(
        self,
        options: Options,
        hypervisor: Hypervisor,
        resolve: Callable[[str], Awaitable[tuple[str, ...]]],
        ha_watchdog: HaWatchdog,
        storages: Callable[[], Sequence[Storage]],
        files: HostFiles,
    ) -> None:
        self._options, self._hypervisor, self._files = options, hypervisor, files
        self._resolve, self._ha_watchdog, self._storages = resolve, ha_watchdog, storages

    async def platform(self) -> Platform:
        host, abilities = await asyncio.gather(asyncio.to_thread(read_facts), self._abilities())
        vendor = host["cpuinfo"]["vendor"]
        return Platform("" if vendor == "unknown" else vendor, abilities.version)

    async def facts(self) -> HostFacts:
        name = self._options.name
        resolved, guests = await asyncio.gather(self._resolve(name), self._guest_support())
        return await asyncio.to_thread(
            lambda: HostFacts(
                name,
                self._options.address,
                resolved,
                in_hosts_file=self._files.hosts_entries(name),
                time_service=time_source(),
                installed_time_unit=self._files.installed_time_unit(),
                synchronized=synchronised(),
                guests=guests,
                arc=self._files.arc_limit(),
                arrays=read_arrays(self._files.root),
            )
        )

    async def _guest_support(self) -> GuestSupport | None:
        if self._options.machines_by == "none":
            return None
        files = self._files
        storages = [each for each in self._storages() if each.is_for(self._options.name)]
        abilities, watchdog, tables, mounted, scanned = await asyncio.gather(
            self._abilities(),
            self._watchdog(),
            read_filter_tables(files),
            asyncio.to_thread(files.mounts),
            scanned_storages(storages, files.root, _output),
        )
        works = None if abilities.problem else abilities.kvm
        return await asyncio.to_thread(
            lambda: GuestSupport(
                missing_packages=files.missing_packages(),
                libvirt_responds=not abilities.problem,
                lxcfs_mounted=any(each.type == "fuse.lxcfs" for each in mounted),
                kvm=replace(files.kvm(read_facts()["cpuinfo"]["flags"].split()), works=works),
                watchdog=watchdog,
                filter_tables=tables,
                nfs3_storages=tuple(each.name for each in on_nfs3(storages, mounted)),
                scanned_by_lvm=scanned,
            )
        )

    async def _abilities(self) -> Abilities:
        try:
            return await within(self._hypervisor.abilities(), STEP_S)
        except TimeoutError:
            return Abilities(problem="libvirt does not respond.")

    async def _watchdog(self) -> Watchdog:
        from cluster.node.availability.watchdog_devices import choose  # not needed at a start

        choice = await asyncio.to_thread(choose, self._options.watchdog, self._files.root)
        device, problem, doubt = choice.state, "", ""
        if await asyncio.to_thread(self._options.machines_dir.with_name("watchdog.sock").exists):
            # HA has tried to open the devices, and its result is more reliable than any guess.
            problem, doubt = self._ha_watchdog.problem, self._ha_watchdog.doubt
            has_softdog = bool(choice.softdog)
            if device == "busy" and os.strerror(errno.EBUSY) not in problem + doubt:
                device = "usable"
        else:
            has_softdog = bool(choice.softdog) and not choice.is_softdog_busy
        if choice.wants_softdog and not choice.softdog:
            has_softdog = await _output("modprobe", "--dry-run", *SOFTDOG) is not None
        has_softdog &= not problem
        if has_softdog and (device == "missing" or choice.path == choice.softdog):
            device = "softdog"
        elif device == "usable" and choice.wants_softdog and not has_softdog and not choice.has_readable_timer:
            device = "unproven"
        return Watchdog(choice.path, device, problem or doubt, has_softdog)
