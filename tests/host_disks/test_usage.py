"""A disk in use is neither erased nor passed through. The disk is a loop device of the test's own."""

import contextlib
import re
import subprocess
from functools import partial
from pathlib import Path

import pytest

from cluster.control.disk_requests import CreateDirectory, WipeDisk
from cluster.devices.sysfs import Sysfs
from cluster.errors import Conflict
from cluster.host_disks import inventory
from cluster.host_disks.facts import Collector
from cluster.node.host_disks.provisioning import DiskProvisioning

pytestmark = pytest.mark.corosync  # for root


@contextlib.contextmanager
def attached(file):
    device = subprocess.check_output(["losetup", "--find", "--show", "--partscan", file], text=True).strip()
    try:
        yield device
    finally:
        subprocess.run(["losetup", "--detach", device], check=True)


@contextlib.contextmanager
def held(script, device):
    """Through a private /dev, as libvirt gives one to QEMU."""
    number = Path("/sys/class/block", Path(device).name, "dev").read_text().strip().replace(":", " ")
    script = f"mount -t tmpfs none /dev; mknod /dev/data b {number}; {script}; echo ready; read end"
    command = ["unshare", "--mount", "sh", "-ec", script]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"ready\n"
        yield


@pytest.fixture
def disk(tmp_path, monkeypatch):
    (tmp_path / "image").write_bytes(bytes(8 << 20))
    with attached(tmp_path / "image") as device:
        subprocess.run(["addpart", device, "1", "2048", "8192"], check=True)
        monkeypatch.setattr(inventory, "DISK_NAME", re.compile(Path(device).name))
        yield device


@pytest.fixture
def sysfs(tmp_path, disk):
    """Has the disk behind a controller."""
    (controller := tmp_path / "sys/bus/pci/devices/0000:01:00.0").mkdir(parents=True)
    (block := tmp_path / "sys/block" / Path(disk).name).mkdir(parents=True)
    for each in Path("/sys/block", block.name).iterdir():
        (block / each.name).symlink_to(each)
    (block / "device").symlink_to(controller)
    (tmp_path / "dev").symlink_to("/dev")
    return Sysfs(tmp_path / "sys")


async def assert_refused(disk, sysfs, reason):
    provisioning = DiskProvisioning("alpha", partial(Collector().facts, {}), None, None)
    with pytest.raises(Conflict, match=reason):
        await provisioning.wipe(WipeDisk(user="root@pam", disk=disk))
    with pytest.raises(Conflict, match=reason):
        await provisioning.directory(CreateDirectory(user="root@pam", name="new", device=disk))
    assert re.search(reason, sysfs.pci({})[0].use_reason)


@pytest.mark.parametrize(
    ("use", "suffix", "reason"),
    [
        (partial(held, "exec 3<>/dev/data"), "", r"in use by sh \(PID"),
        (partial(held, "exec 3</dev/data"), "p1", r"p1 is in use by sh \(PID"),
        (partial(held, "mkfs.ext4 -q /dev/data; mount /dev/data /mnt"), "p1", "is in use"),
        (attached, "", "in use by loop"),
    ],
    ids=["open", "partition open", "mounted in another namespace", "below a loop device"],
)
async def test_a_disk_in_use_is_refused(disk, sysfs, use, suffix, reason):
    with use(disk + suffix):
        await assert_refused(disk, sysfs, reason)


async def test_the_disk_of_a_stopped_libvirt_vm_is_refused(disk, sysfs, tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.host_disks.usage.LIBVIRT_DOMAINS", tmp_path)
    assert sysfs.pci({})[0].host_use == ""
    (tmp_path / "db.xml").write_text(f"<domain><devices><disk><source dev='{disk}'/></disk></devices></domain>")
    await assert_refused(disk, sysfs, "libvirt VM db")
    (row,) = inventory.rows(await Collector().facts({}), {})
    assert "libvirt VM db" in row["in_use"]
