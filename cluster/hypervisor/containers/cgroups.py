"""A container's cgroups, of version 1 or 2: what it uses, whether it is frozen, and its limits."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Mapping
from pathlib import Path

from cluster.hypervisor.base import Run, Usage

ROOT = Path("/sys/fs/cgroup")
_OWN = re.compile(r"(?m)^[0-9]+:([^:\n]*):/(.*?lxc\.payload\.[^/\n]+)")  # its first process may have moved further down


def is_unified(root: Path = ROOT) -> bool:
    return (root / "cgroup.controllers").exists()


def counts_swap(root: Path = ROOT) -> bool:
    return any(root.glob("*/memory.swap.max" if is_unified(root) else "memory/memory.memsw.limit_in_bytes"))


class Cgroups:
    """`membership` is /proc/<pid>/cgroup of one of its processes."""

    def __init__(self, membership: str, root: Path = ROOT) -> None:
        self._unified = is_unified(root)
        self._folders: dict[str, Path] = {
            name: root / name / path for names, path in _OWN.findall(membership) for name in names.split(",")
        }

    def run(self) -> Run:
        is_frozen = self._read("cgroup.freeze" if self._unified else "freezer.state").strip() in ("1", "FROZEN")
        return Run.PAUSED if is_frozen else Run.RUNNING

    def usage(self, guest_id: int) -> Usage:
        """The guest's share of memory is without the cache of files."""
        if self._unified:
            cpu_ns, memory = self._sum("cpu.stat", "^usage_usec ") * 1000, self._sum("memory.current")
            read, written = self._sum("io.stat", "rbytes="), self._sum("io.stat", "wbytes=")
        else:
            cpu_ns, memory = self._sum("cpuacct.usage"), self._sum("memory.usage_in_bytes")
            read, written = (self._sum("blkio.throttle.io_service_bytes_recursive", way) for way in ("Read ", "Write "))
        cache = self._sum("memory.stat", f"^{'' if self._unified else 'total_'}(?:in)?active_file ")
        swap = self._sum("memory.swap.current") if self._unified else self._sum("memory.stat", "^total_swap ")
        return Usage(guest_id, self.run(), cpu_ns, memory, max(memory - cache, 0), read, written, swap=swap)

    def limit(self, limits: Mapping[str, str]) -> None:
        """Raises OSError. In version 1 memory and swap together are never less than memory, so either may be first."""
        for file, text in limits.items():
            if "memsw" in file:
                with contextlib.suppress(OSError):
                    self._path(file).write_text(text)
        for file, text in limits.items():
            self._path(file).write_text(text)

    def _path(self, file: str) -> Path:
        folder = self._folders.get("" if self._unified else file.partition(".")[0])
        if folder is None:
            raise FileNotFoundError(2, f"No cgroup has {file}")
        return folder / file

    def _read(self, file: str) -> str:
        try:
            return self._path(file).read_text()
        except OSError:
            return ""  # the kernel does not count this, or the container has just ended

    def _sum(self, file: str, before: str = "^") -> int:
        return sum(map(int, re.findall(rf"(?m){before}([0-9]+)", self._read(file))))
