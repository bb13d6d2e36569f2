"""qm against a real node: each command by its words, and what it prints."""

from __future__ import annotations

import asyncio
import os
import re
import sys
import termios
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from urllib.parse import unquote

import pytest

from cluster.control.job_requests import AddBackupJob, BackupJobs
from cluster.control.storage_requests import StorageAdd
from cluster.storage import images
from datacenter.api.local_call import local_call
from tests.cli.node import ROOT, Ran, environment
from tests.guests.examples import KEY
from tests.node.alone import Alone, alone
from tests.node.guests.simulated_node import TEMPLATE, simulated_node


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated", api=local_call) as started:
        given = {"path": str(tmp_path / "vm"), "content": "images"}
        await started.ask(StorageAdd("root@pam", "vm", "dir", given))
        yield started


@pytest.fixture
async def simulated(tmp_path: Path) -> AsyncIterator[Alone]:
    async with simulated_node(tmp_path / "alpha", local_call) as office:
        yield office.node


async def qm(node: Alone, *words: str, program: str = "qm") -> Ran:
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-m", f"cluster.cli.{program}", *words, stdin=asyncio.subprocess.DEVNULL, cwd=ROOT,
        stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE,
        env=environment(node.daemon.options.socket),
    )  # fmt: skip
    out, err = await asyncio.wait_for(process.communicate(), 60)
    return Ran(process.returncode or 0, out.decode(), err.decode())


async def test_a_machine_lives_by_the_words_people_type(node: Alone) -> None:
    for line in (
        "create 100 --name web --memory 512 --scsi0 vm:1,format=qcow2", "start 100", "set 100 --memory 1024",
        "reboot 100", "snapshot 100 before --description first", "resize 100 scsi0 +1G", "shutdown 100",
        "clone 100 101 --name copy", "destroy 101", "undelete 101", "delsnapshot 100 before", "stop 100",
    ):  # fmt: skip
        ran = await qm(node, *line.split())
        assert ran.code == 0, f"{line}: {ran.err or ran.out}"
    assert (await qm(node, "status", "100")).out == "status: stopped\n"
    settings = (await qm(node, "config", "100")).out.splitlines()
    assert "memory: 1024" in settings and "name: web" in settings
    listed = (await qm(node, "list")).out.splitlines()
    assert [line.split()[:3] for line in listed[1:]] == [["100", "web", "stopped"], ["101", "copy", "stopped"]]


async def test_new_guests_join_the_given_pool(simulated: Alone) -> None:
    await simulated.write("user.cfg", "pool:lab::::\n")
    for line in ("qm create 300", "qm clone 300 301", f"pct create 302 {TEMPLATE} --rootfs 1", "pct clone 302 303"):
        program, *words = line.split()
        ran = await qm(simulated, *words, "--pool", "lab", program=program)
        assert ran.code == 0, f"{line}: {ran.err or ran.out}"
    assert b"pool:lab::300,301,302,303:" in simulated.daemon.local_store.tree.read("user.cfg")


async def test_what_cannot_be_done_says_why_and_exits_with_a_number(node: Alone) -> None:
    gone = await qm(node, "start", "777")
    assert gone.code and "does not exist" in gone.err
    unknown = await qm(node, "fly", "100")
    assert unknown.code and "USAGE: qm <COMMAND>" in unknown.err
    assert "qm set" in (await qm(node, "help")).out


async def test_options_of_the_proxmox_manual(node: Alone, tmp_path: Path) -> None:
    (tmp_path / "id.pub").write_text(f"{KEY}\r\n", encoding="utf-16")
    created = await qm(node, "create", "100", "--tpmstate0=vm:1", "--scsi0=vm:1", "--scsi1=vm:2", "--boot=order=scsi1")
    assert created.code == 0, created.err
    changed = await qm(
        node, "set", "100", "--sshkey", str(tmp_path / "id.pub"), "--mem", "64", "--onboot", "--socket", "2"
    )
    assert changed.code == 0, changed.err
    settings = dict(line.split(": ", 1) for line in (await qm(node, "config", "100")).out.splitlines())
    assert [unquote(settings[key]) for key in ("sshkeys", "memory", "onboot", "sockets")] == [
        f"{KEY}\n",
        "64",
        "1",
        "2",
    ]
    assert "sshkeys: No such file" in (await qm(node, "set", "100", "--sshkeys", str(tmp_path / "none.pub"))).err
    assert "--cpulimit, --cpuunits" in (await qm(node, "set", "100", "--cp", "2")).err
    status = (await qm(node, "status", "100", "--verbose")).out.splitlines()
    assert {"status: stopped", f"maxmem: {64 << 20}", f"maxdisk: {2 << 30}"} <= set(status)


@pytest.mark.parametrize(("program", "template"), [("qm", ()), ("pct", (TEMPLATE,))])
async def test_skiplock_stops_a_locked_guest_and_purge_removes_it_from_jobs(
    simulated: Alone, program, template
) -> None:
    node = simulated
    run, files = partial(qm, node, program=program), node.daemon.guests.files
    assert (await run("create", "900", *template, "--start")).code == 0
    unsupported = ("--feat", "mknod=1") if template else ("--ivsh", "size=4")
    assert "is not supported" in (await run("set", "900", *unsupported)).err
    await node.ask(
        AddBackupJob({"vmid": "900,901", "schedule": "sun 01:00", "storage": "local", "enabled": "0"}, "weekly")
    )
    await files.change(900, lambda config: config.main.update(lock="migrate"), "root@pam")
    assert "locked" in (await run("stop", "900")).err
    stopped = await run("stop", "900", "--skiplock")
    assert stopped.code == 0 and files.settings(900)["lock"] == "migrate", stopped.err
    await files.change(900, lambda config: config.main.pop("lock"), "root@pam")
    assert (await run("destroy", "900", "--purge")).code == 0
    assert [job["values"]["vmid"] for job in (await node.ask(BackupJobs()))["jobs"] if job["id"] == "weekly"] == ["901"]


async def test_an_image_is_imported_by_what_it_holds_and_not_by_its_name(node: Alone, tmp_path: Path) -> None:
    images.create(tmp_path / "cloud.img", "qcow2", 8 << 20)
    await qm(node, "create", "100")
    ran = await qm(node, "disk", "import", "100", str(tmp_path / "cloud.img"), "vm", "--format", "raw")
    assert "unused0: successfully imported disk 'vm:100/vm-100-disk-0.raw'" in ran.out.splitlines()
    assert (tmp_path / "vm/images/100/vm-100-disk-0.raw").read_bytes() == bytes(8 << 20)
    missing = await qm(node, "importdisk", "100", str(tmp_path / "none.img"), "vm")
    assert missing.code and "none.img does not exist" in missing.out + missing.err
    assert "lock" not in (await qm(node, "config", "100")).out


async def test_the_terminal_is_typed_at_and_left_by_ctrl_o(node: Alone) -> None:
    await qm(node, "create", "100", "--serial0", "socket", "--start", "1")
    keyboard, keys = os.openpty()
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "cluster.cli.qm", "terminal", "100", stdin=keys, stdout=asyncio.subprocess.PIPE, cwd=ROOT,
        env=environment(node.daemon.options.socket),
    )  # fmt: skip
    async with asyncio.timeout(60):
        await process.stdout.readuntil(b"login: ")
        os.write(keyboard, b"root\recho hello\r")
        await process.stdout.readuntil(b"\r\nhello\r\n")
        os.write(keyboard, b"\x0f")
        assert await process.wait() == 0
    assert termios.tcgetattr(keys)[3] & termios.ECHO
    os.close(keyboard)
    os.close(keys)


async def test_wait_returns_only_once_the_vm_has_stopped(node):
    assert (await qm(node, "create", "100", "--start", "1")).code == 0
    assert "got timeout" in (await qm(node, "wait", "100", "--timeout", "1")).err
    assert (await qm(node, "stop", "100")).code == 0
    assert (await qm(node, "wait", "100", "--timeout", "1")).code == 0


async def test_every_network_device_of_a_clone_gets_its_own_mac_address(node):
    for line in ("create 100 --net0 virtio,bridge=vmbr0 --net1 e1000,bridge=vmbr0", "clone 100 101"):
        assert (await qm(node, *line.split())).code == 0
    configs = (await qm(node, "config", "100")).out + (await qm(node, "config", "101")).out
    assert len(set(re.findall(r"(?m)^net\d: \w+=([0-9A-F:]{17})", configs))) == 4
