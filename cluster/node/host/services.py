"""The state of the services that the cluster depends on, read from unit files, cgroups and the process table.

systemd is not queried, because it may not be running, as in a container.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import psutil

from cluster.control.host_requests import Service
from cluster.node.host.files import text_of

UNITS = (
    Path("/etc/systemd/system"),
    Path("/run/systemd/system"),
    Path("/usr/lib/systemd/system"),
    Path("/lib/systemd/system"),
)
GROUPS = Path("/sys/fs/cgroup")
DISABLED, ENABLED, STATIC, MASKED, MISSING = "disabled", "enabled", "static", "masked", "not-found"

# the name in the API, the unit, and the process name, which psutil does not shorten as the kernel does
KNOWN = (
    ("chrony", "chrony", "chronyd"),
    ("corosync", "corosync", "corosync"),
    ("corosync-qdevice", "corosync-qdevice", "corosync-qdevice"),
    ("cron", "cron", "cron"),
    ("postfix", "postfix", "master"),
    ("quire", "quire", "quire"),
    ("redis", "redis-server", "redis-server"),
    ("sshd", "ssh", "sshd"),
    ("systemd-journald", "systemd-journald", "systemd-journald"),
    ("systemd-timesyncd", "systemd-timesyncd", "systemd-timesyncd"),
)


@dataclass(frozen=True, slots=True)
class Unit:
    description: str
    state: str


def list_services(units: Iterable[Path] = UNITS, groups: Path = GROUPS) -> list[Service]:
    running = {process.info["name"] for process in psutil.process_iter(["name"])}
    rows: list[Service] = []
    for service, unit_name, program in KNOWN:
        unit = find_unit(f"{unit_name}.service", tuple(units))
        active = program in running or _has_processes(groups / "system.slice" / f"{unit_name}.service")
        rows.append(
            {
                "name": service,
                "service": unit_name,
                "desc": unit.description or service,
                "state": "running" if active else "dead",
                "active-state": "active" if active else "inactive",
                "unit-state": unit.state,
            }
        )
    return rows


def find_unit(name: str, folders: tuple[Path, ...]) -> Unit:
    for folder in folders:
        path = folder / name
        if path.is_symlink() and str(path.readlink()) == "/dev/null":
            return Unit("", MASKED)
        try:
            text = path.read_text(encoding="utf-8", errors="replace")
        except OSError:
            continue
        described = (line.partition("=")[2].strip() for line in text.splitlines() if line.startswith("Description="))
        if any(any(each.glob(f"*.wants/{name}")) for each in folders):
            state = ENABLED
        else:
            state = DISABLED if "[Install]" in text else STATIC
        return Unit(next(described, ""), state)
    return Unit("", MISSING)


def _has_processes(group: Path) -> bool:
    return bool(text_of(group / "cgroup.procs").strip())
