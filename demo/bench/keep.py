"""Backups of a running machine beside `qemu-img convert` and restic on the same file system: `script/bench keep`.

Each time lasts until the bytes are on disk.
"""

from __future__ import annotations

import random
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from cluster.control.blocking import BlockingClient
from demo import backups
from demo.bench.ui import Line, Readings
from demo.machines import LOCAL, Machine, furnish
from demo.noise import noise
from demo.visitor import Visit, Visited, visit

DISK_GIB, DATA_MIB, PLACES, ROUNDS = 10, 2048, 80, 3
CHANGE_KIB = DATA_MIB * 1024 // 100 // PLACES
DISK = f"{LOCAL}/images/100/vm-100-disk-1.qcow2"


def run_keep(first_address: str) -> list[Line]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-k") as state,
        visit(Path(state), 1, "corosync", first_address, hypervisor="libvirt") as here,
    ):
        here.form()
        furnish(here)
        with noise(f"QUIRE_DEMO={here.state}") as during:
            read = list(_readings(here))
    return [Line(*each[:4], during.foreign_share, each[4], at_least=not number) for number, each in enumerate(read)]


def vm_with_data(node: Visited) -> Machine:
    machine = Machine(node, 100).create(start=0, scsi1=f"local:{DISK_GIB},format=qcow2")
    noise_file = f"{LOCAL}/noise"
    _sh(
        node,
        f"head -c {DATA_MIB}M /dev/urandom >{noise_file} && qemu-img convert -n -t none -O qcow2 {noise_file} {DISK}",
    )
    _sh(node, f"rm {noise_file}")
    machine.do("status/start")
    return machine


def _readings(here: Visit) -> Readings:
    node, chance = here.first, random.Random(1)
    machine = vm_with_data(node)

    def change() -> None:
        places = chance.sample(range(DATA_MIB), PLACES)
        backups.write(
            machine, "scsi1", *(f"write -q -P {chance.randrange(1, 256)} {each}M {CHANGE_KIB}k" for each in places)
        )

    rounds = []
    for _ in range(ROUNDS):
        plain_s = timed(
            lambda: _sh(node, f"qemu-img convert -U -T none -O qcow2 {DISK} {LOCAL}/copy && sync {LOCAL}/copy")
        )
        _sh(node, f"rm {LOCAL}/copy")
        first_s = timed(lambda: _back_up(machine))
        change()
        rounds.append((plain_s, first_s, timed(lambda: _back_up(machine))))
        _remove_backups(machine)
    plain_s, first_s, second_s = map(statistics.median, zip(*rounds, strict=True))
    yield "full backup, rate beside qemu-img", plain_s / first_s, "×", 0.8, f"{first_s:.2f} s and {plain_s:.2f} s"
    yield "second backup, 1 % changed", 100 * second_s / first_s, "%", 10, f"{second_s:.2f} s"

    vault = {"path": f"{LOCAL}/vault", "restic-repository": f"{LOCAL}/repository", "password": "for the bench"}
    node.post("/storage", storage="vault", type="dir", content="backup", **vault)
    alone = f"RESTIC_PASSWORD=bench restic -q --no-cache -r {LOCAL}/alone"
    _sh(node, f"{alone} init")
    for name in ("first", "second"):
        its_s = timed(lambda: _sh(node, f"{alone} backup {DISK}"))
        ours_s = timed(lambda: _back_up(machine, storage="vault"))
        size = _sh(node, f"du -sm {LOCAL}/repository").split()[0]
        yield f"{name} backup into restic", ours_s, "s", round(its_s, 1), f"goal: restic on the image; {size} MiB kept"
        change()


def _back_up(machine: Machine, **more: Any) -> None:
    finish(machine.node, backups.begin(machine, **more))


def finish(node: Visited, upid: str) -> None:
    while not _has_ended(node, upid):
        time.sleep(0.02)
    assert BlockingClient(node.socket).call({"method": "task.status", "upid": upid})["status"] == "OK"


def _has_ended(node: Visited, upid: str) -> bool:
    return BlockingClient(node.socket).call({"method": "task.status", "upid": upid})["end_time_s"] is not None


def _remove_backups(machine: Machine) -> None:
    for volume in backups.backups_of(machine):
        machine.done(machine.node.delete(f"/nodes/{machine.node.name}/storage/local/content/{volume}"))


def _sh(node: Visited, script: str) -> str:
    ran = node.command("sh", "-c", script, timeout_s=900)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def timed(work: Callable[[], object]) -> float:
    began_s = time.monotonic()
    work()
    return time.monotonic() - began_s
