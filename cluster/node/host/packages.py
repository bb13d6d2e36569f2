"""Installed packages and available updates, from dpkg-query(1) and apt-cache(8).

Neither changes anything or uses the network, so the result is as recent as the host's last `apt-get update`.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import Path

import psutil

from cluster.control.host_requests import InstalledPackage, KernelPackage, PackageRow
from cluster.errors import Unavailable
from cluster.process import blocking

DEPENDENCIES = (
    "chrony", "corosync", "corosync-qdevice", "libfuse3-3", "libknet1", "libknet1t64", "openssh-server", "openssl",
    "python3", "redis-server", "systemd",
)  # fmt: skip
CHANGES = (Path("/var/lib/dpkg/status"), Path("/var/lib/apt/lists"), Path("/var/cache/apt/pkgcache.bin"))
DEADLINE_S = 30.0
_FIELDS = ("binary:Package", "db:Status-Want", "db:Status-Status", "Version", "Architecture", "Section", "Priority",
           "binary:Summary")  # fmt: skip
_PLACE = re.compile(r" +-?[0-9]+ (\S.* Packages)")
_SECURITY = re.compile(r"\S+ \S+-security/")  # the suite, after the repository's URI
# Running code that only a reboot replaces.
_NEEDS_REBOOT = re.compile(r"linux-image-.*|.*-microcode|.*-dkms|libc6|systemd|dbus")
REBOOT_REQUIRED = Path("/run/reboot-required")
_ORIGIN = re.compile(r" +release .*?\bo=([^,]*)")


@dataclass(frozen=True, slots=True)
class Package:
    name: str
    wanted: str
    state: str
    version: str
    architecture: str
    section: str
    priority: str
    summary: str


@dataclass(frozen=True, slots=True)
class Candidate:
    """The version that apt would install; empty if no repository has the package."""

    version: str
    origin: str
    is_security: bool = False


def updates() -> list[PackageRow]:
    installed, candidates = _read(_stamp())
    return [
        _row(one, candidates[name])
        for name, one in sorted(installed.items())
        if one.wanted == "install" and name in candidates and candidates[name].version not in ("", one.version)
    ]


def needs_reboot(package: str) -> bool:
    return _NEEDS_REBOOT.fullmatch(package) is not None


def is_reboot_required() -> bool:
    """Debian's kernel packages do not create /run/reboot-required, so dpkg's file lists are checked too."""
    installed, booted_s = _read(_stamp())[0], psutil.boot_time()
    lists = ((each.stem.partition(":")[0], each) for each in CHANGES[0].parent.glob("info/*.list"))
    with contextlib.suppress(FileNotFoundError):  # dpkg is running
        if any(name in installed and needs_reboot(name) and file.stat().st_mtime > booted_s for name, file in lists):
            return True
    return REBOOT_REQUIRED.exists()


def has_unfinished() -> bool:
    """Whether an installation failed or was interrupted."""
    states = _run(["dpkg-query", "--show", "--showformat", "${db:Status-Status}\n"])
    return not set(states) <= {"installed", "config-files", "not-installed"}


def installed_versions() -> dict[str, str]:
    """Includes packages whose installation failed, because a newer version may repair them."""
    lines = _run(["dpkg-query", "--show", "--showformat", "${db:Status-Status}\t${Package}\t${Version}\n"])
    rows = (line.split("\t") for line in lines)
    return {name: version for state, name, version in rows if state not in ("config-files", "not-installed")}


def architecture() -> str:
    return _run(["dpkg", "--print-architecture"])[0]


def is_older(version: str, other: str) -> bool:
    result = blocking.run("dpkg", "--compare-versions", "--", version, "lt", other, timeout_s=DEADLINE_S)
    if result.status != 1:
        result.check("dpkg")
    return result.status == 0


def unpacked_ns(package: str) -> int:
    """When dpkg last replaced the package's files, or 0."""
    try:
        return (CHANGES[0].parent / f"info/{package}.list").stat().st_mtime_ns
    except FileNotFoundError:
        return 0


def versions() -> list[InstalledPackage]:
    """Includes the running kernel."""
    installed, candidates = _read(_stamp())
    release = os.uname().release
    wanted = dict.fromkeys(DEPENDENCIES, KernelPackage()) | {
        f"linux-image-{release}": KernelPackage(RunningKernel=release)
    }
    return [
        {**_row(installed[name], candidates.get(name)), "CurrentState": "Installed", **kernel}
        for name, kernel in wanted.items()
        if name in installed
    ]


def _row(one: Package, candidate: Candidate | None) -> PackageRow:
    found = candidate or Candidate("", "")
    row: PackageRow = {
        "Package": one.name,
        "Title": one.summary,
        "Description": one.summary,
        "Arch": one.architecture,
        "Section": one.section,
        "Priority": one.priority,
        "Origin": found.origin,
        "Version": found.version or one.version,
        "OldVersion": one.version,
    }
    return {**row, "Security": 1} if found.is_security else row


def clear_cache() -> None:
    """`_stamp` does not cover apt's configuration, such as pins."""
    _read.cache_clear()


def _stamp() -> tuple[int, ...]:
    """Changes whenever the installed packages or the package lists change."""
    return tuple(path.stat().st_mtime_ns if path.exists() else 0 for path in CHANGES)


@lru_cache(maxsize=1)
def _read(_stamp: tuple[int, ...]) -> tuple[Mapping[str, Package], Mapping[str, Candidate]]:
    if not shutil.which("apt-cache") or not shutil.which("dpkg-query"):
        raise Unavailable("This host has no apt, so its packages cannot be listed.")
    lines = _run(["dpkg-query", "--show", "--showformat", "\\t".join(f"${{{name}}}" for name in _FIELDS) + "\\n"])
    every = [Package(*fields) for line in lines if len(fields := line.split("\t")) == len(_FIELDS)]
    # apt-cache omits the native architecture from package names.
    native = next((f":{one.architecture}" for one in every if one.name.partition(":")[0] == "dpkg"), "")
    named = [replace(one, name=one.name.removesuffix(native)) for one in every if one.state == "installed"]
    installed = {one.name: one for one in named}
    origins = _origins(_run(["apt-cache", "policy"]))
    return installed, _candidates(_run(["apt-cache", "policy", *installed]) if installed else [], origins)


def _origins(lines: Iterable[str]) -> dict[str, str]:
    found: dict[str, str] = {}
    place = ""
    for line in lines:
        if named := _PLACE.fullmatch(line):
            place = named[1]
        elif (origin := _ORIGIN.match(line)) is not None:
            found[place] = origin[1]
    return found


def _candidates(lines: Iterable[str], origins: Mapping[str, str]) -> dict[str, Candidate]:
    found: dict[str, Candidate] = {}
    name = version = listed = ""
    is_pending = False  # versions are listed newest first, and *** marks the installed one
    for line in lines:
        if line.endswith(":") and not line.startswith(" "):
            name, is_pending = line[:-1], False
        elif line.startswith("  Candidate: "):
            version = line.partition(": ")[2].replace("(none)", "")
            found[name] = Candidate(version, "")
        elif place := _PLACE.fullmatch(line):
            if listed == version and not found[name].origin:
                found[name] = replace(found[name], origin=origins.get(place[1], ""))
            if is_pending and _SECURITY.match(place[1]):
                found[name] = replace(found[name], is_security=True)
        elif len(command := line.removeprefix(" ***").split()) == 2:
            listed = command[0]
            is_pending = (is_pending or listed == version) and not line.startswith(" ***")
    return found


def _run(command: list[str]) -> list[str]:
    result = blocking.run(*command, timeout_s=DEADLINE_S, environment={**os.environ, "LC_ALL": "C.UTF-8"})
    return result.check(command[0]).text.splitlines()
