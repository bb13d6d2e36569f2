"""Ceph's daemons as detached processes, on a lab node without systemd. They outlive Quire's daemon. Blocking."""

from __future__ import annotations

import os
from pathlib import Path

from cluster.ceph.maps import RESTART_ORDER, Daemon
from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT

PRIVATE = ("/etc/ceph", "/var/lib/ceph", "/var/log/ceph")  # each node mounts its own
ENABLED = Path("/var/lib/ceph/enabled")
ARGUMENTS = Path("/etc/default/ceph-arguments")  # the lab's settings for every daemon
STUBS = Path("/run/ceph-stubs")  # Python modules that the manager gets instead of the real ones
AS_CEPH = ("--setuser", "ceph", "--setgroup", "ceph")
STOP_S = 60


def arguments() -> list[str]:
    return [*AS_CEPH, *ARGUMENTS.read_text().split()]


def is_running(daemon: Daemon) -> bool:
    try:
        return Path("/proc", str(int(_pid_file(daemon).read_text()))).exists()
    except (OSError, ValueError):
        return False


def start(daemon: Daemon) -> None:
    ENABLED.mkdir(exist_ok=True)
    (ENABLED / str(daemon)).touch()
    detached = ("--background", "--make-pidfile", "--output", f"/var/log/ceph/{daemon}.out")
    program = ("--startas", f"/usr/bin/ceph-{daemon.kind}", "--", "-f", "--id", daemon.id, *arguments())
    _control(daemon, "--start", *detached, *program)


def start_enabled() -> None:
    for kind in RESTART_ORDER:
        for each in ENABLED.glob(f"{kind}.*"):
            start(Daemon(kind, each.name.partition(".")[2]))


def stop(daemon: Daemon) -> None:
    _control(daemon, "--stop", "--retry", f"TERM/{STOP_S}/KILL/{STOP_S}", "--remove-pidfile")


def disable(daemon: Daemon) -> None:
    (ENABLED / str(daemon)).unlink(missing_ok=True)
    stop(daemon)


def _pid_file(daemon: Daemon) -> Path:
    return Path(f"/run/ceph-{daemon}.pid")


def _control(daemon: Daemon, *words: str) -> None:
    command = ("start-stop-daemon", "--oknodo", "--pidfile", str(_pid_file(daemon)), *words)
    environment = {**os.environ, **SYSTEM_ENVIRONMENT, "PYTHONPATH": str(STUBS)}
    blocking.run(*command, timeout_s=3 * STOP_S, environment=environment).check(command[0])
