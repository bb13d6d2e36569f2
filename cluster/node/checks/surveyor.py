"""The daemon's implementation of `Surveyor`. Facts that cannot be determined are left empty."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import socket
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager
from pathlib import Path

import psutil

from cluster import version
from cluster.corosync.service import run
from cluster.errors import Unavailable
from cluster.formats.addresses import resolved
from cluster.health.survey import NodeFacts
from cluster.membership.preflight.local import is_packaged_sample
from cluster.membership.preflight.surveyor import NAMES_MAX, Exchange, Target
from cluster.node.host.clock import synchronised
from cluster.node.host.facts import read_facts
from cluster.node.links.carriers import link_facts
from cluster.node.links.probes import exchanging
from cluster.node.membership.reachability import answers
from cluster.node.options import Options

RESOLVE_S, VERSION_S = 3.0, 5.0
SSH_PORT = 22
TIME_SERVICES = {"chronyd": "chrony", "ntpd": "ntpd", "systemd-timesyncd": "systemd-timesyncd", "openntpd": "openntpd"}
QDEVICE = "qdevice/net"  # certificates for a witness, below corosync's folder
PACKAGE = ("dpkg-query", "-W", "-f", "${db:Status-Status} ${Version}", "corosync")
_VERSION = re.compile(r"version '([0-9][^']{0,30})'")


class NodeSurveyor:
    def __init__(self, options: Options) -> None:
        self._options, self._loopback = options, options.engine != "corosync"
        # A resolver that hangs must not hold up the daemon's threads.
        self._resolving = ThreadPoolExecutor(4, "resolve")
        self._corosync: str | None = None

    async def facts(self, links: Mapping[int, str], names: Sequence[str]) -> NodeFacts:
        host, corosync, package, ssh, resolves = await asyncio.gather(
            asyncio.to_thread(read_facts),
            self.corosync_version(),
            self._corosync_package(),
            self.reach(self._options.address, SSH_PORT),
            self._resolved(names[:NAMES_MAX]),
        )
        time_service, found = await asyncio.to_thread(lambda: (time_source(), link_facts(links, self._loopback)))
        processor = host["cpuinfo"]
        return NodeFacts(
            name=self._options.name,
            time_s=time.time(),
            time_source=time_service,
            synchronised=synchronised(),
            version=version.VERSION,
            corosync=corosync,
            cpu_vendor=processor["vendor"],
            cpu_model=processor["model"],
            free_bytes=_free_bytes(self._options.state_dir),
            ssh=ssh,
            links=found,
            resolves=resolves,
            corosync_package=package,
        )

    async def corosync_version(self) -> str:
        """Empty if corosync is not installed or not the engine."""
        if self._corosync is None and not self._loopback:
            try:
                _, output = await run(["corosync", "-v"], VERSION_S)
            except Unavailable:
                output = ""
            found = _VERSION.search(output)
            self._corosync = found[1] if found else ""
        return self._corosync or ""

    async def _corosync_package(self) -> str:
        """Not cached, so that an upgrade shows without a restart."""
        if self._loopback:
            return ""
        try:
            status, output = await run(PACKAGE, VERSION_S)
        except Unavailable:
            return ""
        state, _, version_ = output.strip().partition(" ")
        return version_ if status == 0 and state == "installed" else ""

    async def resolve(self, name: str) -> tuple[str, ...]:
        return (await self._resolved([name]))[name]

    async def _resolved(self, names: Sequence[str]) -> dict[str, tuple[str, ...]]:
        loop = asyncio.get_running_loop()
        lookups = {name: loop.run_in_executor(self._resolving, _resolve, name) for name in names}
        if lookups:
            await asyncio.wait(lookups.values(), timeout=RESOLVE_S)
        return {name: future.result() if future.done() else () for name, future in lookups.items()}

    async def reach(self, address: str, port: int) -> bool:
        return await answers(address, port)

    def exchange(
        self, nonce: bytes, own: Mapping[int, str], targets: Sequence[Target], patient: bool = True
    ) -> AbstractAsyncContextManager[Exchange]:
        return exchanging(nonce, {} if self._loopback else own, targets, patient)

    async def leftovers(self) -> tuple[str, ...]:
        return tuple(str(path) for path in self._leftovers())

    def _leftovers(self) -> list[Path]:
        folder, conf = self._options.configuration_dir, self._options.configuration
        found = [path for path in (self._options.authkey, folder / QDEVICE) if path.exists()]
        if conf.is_file() and not is_packaged_sample(conf.read_bytes()):
            found.append(conf)
        return sorted(found)

    async def set_leftovers_aside(self) -> str:
        return await asyncio.to_thread(self._set_aside)

    def _set_aside(self) -> str:
        found = self._leftovers()
        if not found:
            return ""
        name = f"leftovers-{time.time_ns() // 1_000_000}"
        target = self._options.backup_dir / name
        target.mkdir(parents=True, mode=0o700)
        for path in found:
            kept = target / path.name
            if path.is_dir():
                shutil.copytree(path, kept, symlinks=True)
            else:
                shutil.copy2(path, kept)
        os.sync()  # the copies must be durable before the originals are deleted
        for path in found:
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        return name


def _resolve(name: str) -> tuple[str, ...]:
    try:
        found = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return ()
    return resolved(found)[:8]


def time_source() -> str:
    running = {process.info["name"] for process in psutil.process_iter(["name"])}
    return next((service for program, service in TIME_SERVICES.items() if program in running), "")


def _free_bytes(folder: Path) -> int:
    try:
        return shutil.disk_usage(folder).free
    except OSError:
        return 0
