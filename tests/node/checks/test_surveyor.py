"""What a node reports about the programs on this host: the versions of corosync, and the time service."""

from __future__ import annotations

import subprocess
from pathlib import Path

import psutil
import pytest

from cluster.node.checks.surveyor import NodeSurveyor, time_source
from cluster.node.host.services import list_services
from cluster.node.options import Options


@pytest.mark.corosync
async def test_t60_the_version_that_is_installed_is_what_corosync_and_its_package_say(tmp_path: Path) -> None:
    facts = await NodeSurveyor(Options("alpha", tmp_path, "127.0.0.1", engine="corosync")).facts({}, [])
    assert f"'{facts.corosync}'" in said("corosync", "-v")
    assert f"\nVersion: {facts.corosync_package}\n" in said("dpkg", "-s", "corosync")
    assert facts.corosync_package.startswith(facts.corosync)


async def test_a_node_without_corosync_says_nothing_of_it(tmp_path: Path) -> None:
    facts = await NodeSurveyor(Options("alpha", tmp_path, "127.0.0.1", engine="loopback")).facts({}, [])
    assert (facts.corosync, facts.corosync_package) == ("", "")


def said(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, timeout=20).stdout


def test_a_time_service_is_found_although_the_kernel_shortens_its_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (program := tmp_path / "systemd-timesyncd").symlink_to("/bin/cat")
    with subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as running:
        running.stdin.write(b"started")
        running.stdout.read(1)
        monkeypatch.setattr(psutil, "pids", lambda: [running.pid])  # this machine may have a time service too
        assert time_source() == "systemd-timesyncd"
        assert [each["name"] for each in list_services((), tmp_path) if each["state"] == "running"] == [program.name]
