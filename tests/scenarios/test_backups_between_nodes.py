"""Backups asked of one node that lie on another."""

from __future__ import annotations

import io
import os
import tarfile
from pathlib import Path

import pytest

from demo.backups import back_up, download, path_of, record_of
from demo.machines import Machine
from demo.visitor import eventually
from tests.scenarios.conftest import demo_of

pytestmark = pytest.mark.timeout(300)


def test_every_node_knows_of_a_backup_and_hands_its_files_out() -> None:
    with demo_of("loopback", 2, hypervisor="simulated") as here:
        here.form()
        web = Machine(here["beta"], 100)
        web.done(web.node.post("/nodes/beta/qemu", vmid=100, scsi0="local:0.001"))
        good = back_up(web)
        eventually("alpha knows", lambda: record_of(Machine(here["alpha"], 100))["good"] == good, 30)
        archive = Path(path_of(web.node, good["volid"])).with_name("vzdump-lxc-101-2024_01_31-21_00_00.tar")
        with tarfile.open(archive, "w") as tar:
            member = tarfile.TarInfo("./large")
            member.size = len(content := os.urandom(5 << 20))
            tar.addfile(member, io.BytesIO(content))
        assert download(here["alpha"], "beta", f"local:backup/{archive.name}", "/large") == content
