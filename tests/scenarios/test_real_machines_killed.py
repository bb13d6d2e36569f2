"""kill -9 of the daemon, of libvirtd and of both, while machines are made, kept as a snapshot, cloned and deleted.

Here it happens after some of their changes of the store; `tests/node/guests/test_recovery.py` tries every one.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator

import pytest

from cluster.control.blocking import BlockingClient
from demo.machines import Machine, lab_of
from demo.visitor import Visit, Visited, eventually
from lab import libvirt
from tests.cheap import EXHAUSTIVE
from tests.scenarios.conftest import hosts_with_libvirt

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

IDS = itertools.count(200)
SOON_S = 90.0
KILLS = [("daemon", 4), ("libvirtd", 7), ("daemon and libvirtd", 8)]
if EXHAUSTIVE:  # some minutes
    KILLS = [(victims, after) for victims, _ in KILLS for after in range(2, 11)]


@pytest.fixture(scope="module")
def host() -> Iterator[Visit]:
    with hosts_with_libvirt(1) as here:
        for vmid in (100, 101):
            Machine(here.first, vmid).create(scsi1="local:0.01,format=qcow2").ask("mine")
        yield here


def changes(node: Visited) -> int:
    return BlockingClient(node.socket).call({"method": "store.point"})["revision"][1]


@pytest.mark.parametrize(("victims", "after"), KILLS)
def test_guests_run_on_nothing_stays_locked_and_each_outcome_is_told(host: Visit, victims: str, after: int) -> None:
    alpha, lab = host.first, lab_of(host)
    kept, copied, new, clone, old = (Machine(alpha, each) for each in (100, 101, *itertools.islice(IDS, 3)))
    old.create(start=0)
    running, before, name = libvirt.machines(lab, "alpha"), changes(alpha), f"at{new.vmid}"
    tasks = {
        "clone": alpha.post(f"{copied.path}/clone", newid=clone.vmid),
        "create": new.begin_creation(start=0),
        "delete": alpha.delete(old.path),
        "snapshot": alpha.post(f"{kept.path}/snapshot", snapname=name, vmstate=1),
    }
    eventually("the work is under way", lambda: changes(alpha) >= before + after, SOON_S, pause_s=0.005)
    if "daemon" in victims:
        alpha.kill()
    if "libvirtd" in victims:
        libvirt.kill(lab, "alpha")
        libvirt.start(lab, "alpha")
    if "daemon" in victims:
        alpha.start_again()

    told = {what: alpha.task_end(upid) for what, upid in tasks.items()}
    eventually("no lock is left", lambda: all("lock" not in row for row in alpha.get("/nodes/alpha/qemu")), SOON_S)
    there = {row["vmid"] for row in alpha.get("/nodes/alpha/qemu")}
    done = {
        "clone": clone.vmid in there, "create": new.vmid in there, "delete": old.vmid not in there,
        "snapshot": name in [row["name"] for row in alpha.get(f"{kept.path}/snapshot")],
    }  # fmt: skip
    for what, outcome in told.items():
        assert done[what] == (outcome == "OK") or "No cleanup was needed" in outcome, told
        assert "unexpected" not in outcome, told
    owners = {row["vmid"] for row in alpha.get("/nodes/alpha/storage/local/content", content="images", references=1)}
    assert owners == there | {row["vmid"] for row in alpha.get("/nodes/alpha/deleted-guests")}
    assert libvirt.machines(lab, "alpha") == running
    assert kept.ask() == copied.ask() == ("mine", 1)
    left = alpha.command("qemu-img", "snapshot", "-U", "-l", "/var/lib/vz/images/101/vm-101-disk-0.qcow2")
    assert (left.returncode, left.stdout) == (0, "")


def test_a_guest_outlives_a_libvirtd_that_is_back_before_its_memory_is_written(host: Visit) -> None:
    large, lab = Machine(host.first, next(IDS)).create(memory=2048), lab_of(host)
    large.ask("mine")
    upid = large.node.post(f"{large.path}/snapshot", snapname="long", vmstate=1)
    eventually("it is being written", lambda: large.state() == "paused" or "parent" in large.config(), SOON_S)
    libvirt.kill(lab, "alpha")
    libvirt.start(lab, "alpha")
    large.node.task_end(upid)
    eventually("no lock is left", lambda: "lock" not in large.config(), SOON_S)
    assert large.ask() == ("mine", 1)
