"""Stopping a corosync-qdevice that ignores SIGTERM, and removing its certificates."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.corosync import qdevice_service
from cluster.corosync.qdevice_service import QdeviceService
from cluster.corosync.service import STANDARD_CONF

DEAF = (
    "import fcntl, signal, sys, time; signal.signal(signal.SIGTERM, signal.SIG_IGN); file = open(sys.argv[1], 'w');"
    "fcntl.lockf(file, fcntl.LOCK_EX); print('here', flush=True); time.sleep(60)"
)


@pytest.fixture
def deaf(tmp_path: Path) -> Iterator[Path]:
    """The lock that a process holds which does not end when it is asked to."""
    lock = tmp_path / "lock"
    with subprocess.Popen([sys.executable, "-c", DEAF, str(lock)], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None and process.stdout.readline() == b"here\n"
        yield lock
        process.kill()


async def test_a_qdevice_that_does_not_listen_to_systemd_is_killed(
    deaf: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    systemctl = tmp_path / "systemctl"
    systemctl.write_text("#!/bin/sh\nexec sleep 60\n")
    systemctl.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    for name, value in {"SYSTEMD": tmp_path, "LOCK": deaf, "COMMAND_S": 0.2, "STOP_S": 0.2}.items():
        monkeypatch.setattr(qdevice_service, name, value)
    service = QdeviceService(STANDARD_CONF)
    assert service.is_running()
    await service.stop()
    assert not service.is_running()


def test_only_certificates_with_quires_mark_are_removed(tmp_path):
    (database := tmp_path / "qdevice/net/nssdb").mkdir(parents=True)
    service = QdeviceService(tmp_path / "corosync.conf", database.parent)
    service.remove()
    assert database.exists()
    (database.parent / "quire-witness").write_text("r1")
    service.remove()
    assert list(tmp_path.iterdir()) == []
