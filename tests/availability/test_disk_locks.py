"""Failover while the storage server still holds the failed node's locks on the guest's disks."""

import fcntl
import os
import struct
import subprocess

import pytest

from cluster.availability import resources
from cluster.availability.disk_locks import LockWait
from cluster.errors import QuireError
from cluster.node.availability.report import is_stuck
from cluster.process.pool import SILENT
from cluster.storage import file_systems, images
from tests.availability.world import Cluster, conf_path

SID = "vm:100"
LOCKED = (
    "internal error: process exited while connecting to monitor: qemu-system-x86_64: -device virtio-blk-pci: "
    'Failed to get "write" lock\nIs another process using the image [/mnt/pve/nas/images/100/vm-100-disk-0.raw]?'
)


class Failover(Cluster):
    """alpha runs the guest. While `error` is set, every start fails with it."""

    def __init__(self) -> None:
        super().__init__(1, ["alpha", "beta", "gamma"], {conf_path("alpha", SID): b"", resources.PATH: b"vm: 100\n"})
        self.error, self.tried_on = "", []
        for name in self.machines:
            self.power_on(name)
        self.run(20)
        assert self.where(SID) == ["alpha"]

    def refusal(self, node, action):
        if action.kind == "start" and self.error:
            self.tried_on.append(node)
            return self.error
        return ""

    def fail(self, error, duration_s):
        self.error = error
        self.power_off("alpha")
        self.run(duration_s)

    def raises_alert(self):
        daemon = self.daemons()[0]
        return is_stuck(daemon.manager.master_role.inputs(daemon.observe()), self.service)

    @property
    def service(self):
        return self.newest().status.service_status[SID]


@pytest.mark.parametrize("error", [LOCKED, SILENT], ids=["lock", "delegation"])
def test_a_recovered_guest_starts_when_an_nfs4_lease_expires(error) -> None:
    cluster = Failover()
    cluster.fail(error, 95)
    assert (cluster.service.state, cluster.where(SID)) == ("started", [])
    assert "release the disk locks of alpha" in cluster.service.reason
    assert not cluster.raises_alert()
    cluster.error = ""
    cluster.run(15)
    assert {*cluster.tried_on} == {*cluster.where(SID)} == {cluster.service.node}
    assert (cluster.service.running, cluster.service.reason) == (1, "")
    assert not cluster.newest().agent(cluster.service.node).lock_waits


def test_on_nfs3_it_waits_until_the_failed_node_is_back_and_retries_less_often() -> None:
    cluster = Failover()
    cluster.fail(LOCKED, 600)
    assert cluster.service.state == "started" and len(cluster.tried_on) < 30
    assert cluster.raises_alert()
    cluster.power_on("alpha")
    cluster.run(70)
    cluster.error = ""
    cluster.run(70)
    assert cluster.where(SID) == cluster.tried_on[:1]


def test_other_start_failures_count_after_a_failover() -> None:
    cluster = Failover()
    cluster.fail("Cannot get interface MTU on 'vmbr7': No such device", 70)
    assert cluster.service.state == "error" and len(cluster.tried_on) == 4


def test_a_lock_counts_as_a_failure_without_a_failover() -> None:
    cluster = Failover()
    cluster.error = LOCKED
    cluster.machines["alpha"].running.clear()
    cluster.run(40)
    assert cluster.service.state == "error"


@pytest.mark.parametrize(("error", "online"), [(LOCKED, True), (SILENT, False)])
def test_the_wait_ends_when_the_failed_node_cannot_be_the_cause(error, online) -> None:
    wait = LockWait(1000, 0)
    assert [wait.should_retry(error, at_s, holder_is_online=online) for at_s in (1000, 1170, 1190)] == [
        True,
        True,
        False,
    ]


def is_lock_error(action) -> bool:
    with pytest.raises(QuireError) as failed:
        action()
    return LockWait(0, 0).should_retry(failed.value.message, 0, holder_is_online=False)


def test_the_message_of_qemu_for_a_locked_image_is_recognized(tmp_path) -> None:
    image, format = tmp_path / "disk", "qcow2"
    images.create(image, format, 1 << 20)
    with subprocess.Popen(["qemu-io", "-f", format, image], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.read(1)  # its prompt: the image is open
        assert is_lock_error(lambda: images.resize(image, format, 2 << 20))
    assert not is_lock_error(lambda: images.resize(tmp_path / "missing", format, 2 << 20))


def test_the_message_of_qemu_for_an_exclusive_lock_is_recognized(tmp_path) -> None:
    image = tmp_path / "disk"
    images.create(image, "raw", 1 << 20)
    with image.open("r+b") as holder:
        fcntl.fcntl(holder, fcntl.F_OFD_SETLK, struct.pack("hhqqi0q", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
        assert is_lock_error(lambda: images.resize(image, "raw", 2 << 20))


def test_the_message_for_a_locked_container_image_is_recognized(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(file_systems, "RELEASE_S", 0)
    (tmp_path / "disk").touch()
    with file_systems.locked(str(tmp_path / "disk")):
        assert is_lock_error(lambda: file_systems.locked(str(tmp_path / "disk")))
