"""Migration over a replica, on real corosync, libvirt and QEMU.

The guest numbers the sectors of its first disk without pause. The tests write to its second disk through QEMU.
"""

from __future__ import annotations

import itertools
import random
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from demo.containers import Container
from demo.machines import COUNTER, LOCAL, Machine, lab_of
from demo.visitor import Visit, eventually
from lab import guest, libvirt, processes
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.migrations import RAM_MIB, is_receiving_memory, migrated, qemus, settled, strike
from tests.scenarios.replicas import MIB, SOON_S, copy_now, image, job, kept, move_file

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(1200), pytest.mark.exhaustive]

IDS = itertools.count(100)
ROUND_TRIPS = 10
SYSTEM, DATA, DATA_BYTES = "disk-0.qcow2", "disk-1.raw", 128 * MIB
FAULTS = ["beta stall", "alpha daemon", "beta daemon", "beta qemu", "alpha task"]


class ReplicatedVm:
    """`model` is the expected content of the data disk."""

    def __init__(self, hosts: Visit) -> None:
        self.hosts, self.id, self._random = hosts, next(IDS), random.Random(1)
        self.machine = Machine(hosts.first, self.id)
        self.machine.create(image=COUNTER, virtio1="local:0.125,format=raw", memory=RAM_MIB, start=0)
        self.model = bytearray(self._random.randbytes(DATA_BYTES))
        self.disk(DATA).write_bytes(self.model)
        self.machine.do("status/start")
        hosts.first.post("/cluster/replication", id=f"{self.id}-0", type="local", target="beta", schedule="2099-01-01")
        assert self.synced() >= DATA_BYTES
        self.count = 0

    @property
    def other(self) -> str:
        return "beta" if self.machine.node.name == "alpha" else "alpha"

    def disk(self, file: str) -> Path:
        return image(self.hosts, self.machine.node.name, self.id, file)

    def virsh(self, *words: str) -> str:
        command = ["virsh", "qemu-monitor-command", f"quire-{self.id}", *words]
        return lab_of(self.hosts).output(self.machine.node.name, command)

    def change_one_percent(self) -> None:
        length = DATA_BYTES // 100
        offset, pattern = self._random.randrange(DATA_BYTES - length), self._random.randrange(1, 256)
        self.virsh(
            "--hmp", f'qemu-io -d /machine/peripheral/ua-virtio1/virtio-backend "write -P {pattern} {offset} {length}"'
        )
        self.model[offset : offset + length] = bytes([pattern]) * length

    def synced(self) -> int:
        """Waits for the first sync from the VM's node, and returns the bytes that it has sent."""

        def finished() -> dict[str, int]:
            status = self.machine.node.get(f"{job(self.machine)}/status")
            return status if status["last_try"] and "pid" not in status else {}

        status = eventually("the job has run", finished, SOON_S, pause_s=0.2)
        assert "error" not in status and status["target"] == self.other
        return status["sent"]

    def migrate(self) -> float:
        """Returns the bytes that were sent for the disks."""
        print(log := migrated(self.machine, self.other))
        self.machine = Machine(self.hosts[self.other], self.id)
        self.verify()
        return float(re.search(r"Sent (\S+) MiB to the replica", log)[1]) * MIB

    def begin_slow_migration(self) -> str:
        """Returns when the target has overwritten a part of its replica. Its QEMU is stopped."""
        libvirt.fill_memory(qemus(self.hosts, self.id)["alpha"], RAM_MIB, 16)
        upid = self.machine.node.post(f"{self.machine.path}/migrate", target="beta", online=1, bwlimit=2048)
        eventually("memory", lambda: is_receiving_memory(self.hosts, self.id), SOON_S, pause_s=0.05)
        processes.send(qemus(self.hosts, self.id)["beta"], signal.SIGSTOP)
        self.change_one_percent()
        lent = image(self.hosts, "beta", self.id, DATA)
        eventually("the write is mirrored", lambda: lent.read_bytes() == self.model, SOON_S, pause_s=0.5)
        return upid

    def fail_over(self) -> None:
        move_file(self.hosts, self.machine, "qemu-server", self.other)
        self.machine = Machine(self.hosts[self.other], self.id)
        self.machine.do("status/start")

    def verify(self) -> None:
        before, (self.count, lost) = self.count, self.machine.check()
        assert self.count > before and lost == 0
        assert_content(self.disk(DATA), self.model)

    def stop_and_compare(self, folder: Path) -> None:
        self.machine.do("status/stop")
        count = guest.counted(self.disk(SYSTEM))
        assert count >= self.count
        model = bytearray(lab_of(self.hosts).path("alpha", f"{LOCAL}/import/counter.raw").read_bytes())
        for number in range(1, count + 1):
            model[number * guest.SECTOR : number * guest.SECTOR + 2] = number.to_bytes(2, "little")
        (folder / "model").write_bytes(model)
        for words in (["check", self.disk(SYSTEM)], ["compare", self.disk(SYSTEM), folder / "model"]):
            subprocess.run(["qemu-img", *words], check=True, timeout=60)
        assert_content(self.disk(DATA), self.model)


def assert_content(path: Path, model: bytearray) -> None:
    is_identical = path.read_bytes() == model  # pytest would take minutes to explain a difference
    assert is_identical, path


@pytest.fixture(scope="module")
def hosts() -> Iterator[Visit]:
    with hosts_with_libvirt(3) as here:
        yield here


@pytest.fixture
def vm(hosts: Visit) -> Iterator[ReplicatedVm]:
    yield (made := ReplicatedVm(hosts))
    for pid in qemus(hosts, made.id).values():
        processes.send(pid, signal.SIGKILL)


def test_round_trips_and_a_failover_send_only_changes_and_lose_no_write(vm: ReplicatedVm, tmp_path: Path) -> None:
    for leg in range(1, 2 * ROUND_TRIPS + 1):
        vm.change_one_percent()
        assert vm.migrate() <= 0.03 * DATA_BYTES
        assert vm.synced() <= 0.01 * DATA_BYTES
        if leg == ROUND_TRIPS:
            copy_now(vm.machine)
            replicated = vm.model.copy()
            vm.change_one_percent()
            vm.machine.do("status/stop")
            vm.fail_over()
            vm.model = replicated
            vm.verify()
            assert vm.synced() <= 0.03 * DATA_BYTES
            with kept(vm.hosts, vm.other, vm.id, DATA)[0].open("r+b") as replica:
                replica.write(b"damage that no dirty bitmap covers")
    vm.stop_and_compare(tmp_path)


@pytest.mark.parametrize("fault", FAULTS)
def test_a_failed_migration_leaves_the_vm_and_its_replica_intact(hosts: Visit, vm: ReplicatedVm, fault: str) -> None:
    source, replicated = qemus(hosts, vm.id), vm.model.copy()
    upid = vm.begin_slow_migration()
    target = qemus(hosts, vm.id)["beta"]
    if fault == "beta stall":  # the RAM arrives, but the last writes do not
        (worker,) = (pid for pid in lab_of(hosts).processes("beta") if "replicas.worker" in processes.command(pid))
        processes.send(worker, signal.SIGSTOP)
    else:
        strike(hosts, vm.machine, upid, *fault.split())
    processes.send(target, signal.SIGCONT)
    outcome = vm.machine.node.task_end(upid, SOON_S)
    assert outcome != "OK" and ("last writes" in outcome) == (fault == "beta stall"), outcome
    assert settled(hosts, vm.id) == vm.machine and qemus(hosts, vm.id) == source
    assert "quire-migration" not in vm.virsh("query-block")
    vm.verify()
    if fault != "beta stall":
        assert vm.migrate() <= 0.03 * DATA_BYTES
        return
    vm.machine.do("status/stop")
    vm.fail_over()
    assert_content(vm.disk(DATA), replicated)
    assert vm.machine.check()[1] == 0


def test_removing_the_job_aborts_the_migration_with_that_reason(hosts: Visit, vm: ReplicatedVm) -> None:
    source, upid = qemus(hosts, vm.id), vm.begin_slow_migration()
    hosts.first.delete(f"/cluster/replication/{vm.id}-0")
    assert "The replication job was removed" in vm.machine.node.task_end(upid, SOON_S)
    assert settled(hosts, vm.id) == vm.machine and qemus(hosts, vm.id) == source
    vm.verify()


def test_firmware_volumes_and_an_unreplicated_disk_migrate_too(hosts: Visit, vm: ReplicatedVm) -> None:
    machine, extra = vm.machine, {"tpmstate0": "local:1,version=v2.0", "efidisk0": "local:1", "ide2": "local:cloudinit"}
    machine.do("status/stop")
    machine.do(
        "config", virtio1=f"{machine.config()['virtio1']},replicate=0", bios="ovmf", machine="q35", freeze=1, **extra
    )
    vm.disk(DATA).write_bytes(content := b"not replicated".ljust(MIB, b"."))
    machine.do("status/start")
    log = migrated(machine, "beta", bwlimit=2048)
    assert "to the replica" in log
    arrived, former = image(hosts, "beta", vm.id, DATA), kept(hosts, "alpha", vm.id, "*.raw")
    assert arrived.read_bytes() == content and len(former) >= 2
    assert all(each.read_bytes() == arrived.with_name(each.parent.name).read_bytes() for each in former)
    Machine(hosts["beta"], vm.id).migrate(hosts["alpha"]).do("status/resume")


def test_a_running_container_migrates_there_and_back(hosts: Visit) -> None:
    box = Container(hosts.first, next(IDS)).make()
    box.node.post("/cluster/replication", id=f"{box.vmid}-0", type="local", target="beta", schedule="2099-01-01")
    for target in ("beta", "alpha"):
        digest, source = box.sh(f"head -c {MIB} /dev/urandom >>/data; md5sum /data"), box.node.name
        box = box.migrate(hosts[target])
        assert box.sh("md5sum /data") == digest and kept(hosts, source, box.vmid)
    box.do("status/stop")
