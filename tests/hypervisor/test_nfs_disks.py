"""Which files are given to QEMU's user. `tests/hosts/test_failover.py` shows the effect with libvirt on real NFS."""

import os
import shutil
import subprocess
from xml.etree import ElementTree as ET

import pytest

from cluster.hypervisor.nfs_disks import drop_exemptions, regain_ownership, take_ownership
from cluster.storage import fstab

QEMU = 64055
pytestmark = pytest.mark.skipif(os.geteuid() or not shutil.which("qemu-img"), reason="needs root and qemu-img")


@pytest.fixture
def share(tmp_path, monkeypatch):
    """A directory that the mount table lists as NFS."""
    device, table = tmp_path.stat().st_dev, tmp_path / "mountinfo"
    table.write_text(f"61 29 {os.major(device)}:{os.minor(device)} / /mnt/nas rw shared:9 - nfs4 nas:/srv rw\n")
    monkeypatch.setattr(fstab, "MOUNTINFO", table)
    return tmp_path


def image(path, *options):
    subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", *options, path, "1M"], check=True)
    return path


def is_exempt(path, format_, more=""):
    xml = f'<disk device="disk"><driver type="{format_}"/><source file="{path}"/>{more}</disk>'
    return ET.fromstring(take_ownership(xml, lambda: QEMU)).find("source/seclabel[@relabel='no']") is not None


def owned(folder):
    return {path.name for path in folder.iterdir() if path.stat().st_uid == QEMU}


@pytest.mark.parametrize("compat", ["0.10", "1.1"])
def test_a_linked_clone_is_owned_with_its_backing_files_and_a_raw_disk_is_not_probed(share, compat):
    (share / "secret").write_bytes(bytes(512))
    image(share / "base.raw", "-b", "secret", "-F", "raw")  # as a guest could write it
    image(share / "template.qcow2", "-b", "base.raw", "-F", "raw", "-o", f"compat={compat}")
    assert is_exempt(image(share / "clone.qcow2", "-b", "template.qcow2", "-F", "qcow2"), "qcow2")
    assert is_exempt(share / "base.raw", "raw")
    assert owned(share) == {"clone.qcow2", "template.qcow2", "base.raw"}


def test_other_disks_are_left_to_libvirt(share):
    assert not is_exempt(image(share / "readonly.qcow2"), "qcow2", "<readonly/>")
    assert not is_exempt(image(share / "split.qcow2", "-o", f"data_file={share}/data"), "qcow2")
    assert not is_exempt(share / "missing.raw", "raw")
    fstab.MOUNTINFO.write_text("61 29 0:999 / /mnt/nas rw - nfs4 nas:/srv rw\n")
    assert not is_exempt(image(share / "local.qcow2"), "qcow2")
    assert owned(share) == set()


def test_a_saved_vm_gets_its_disks_back_and_a_copied_disk_is_labelled_by_the_target(share):
    disk = image(share / "disk.qcow2")
    devices = f'<devices><disk><driver type="qcow2"/><source file="{disk}"/></disk></devices>'
    saved = take_ownership(f"<domain><name>quire-100</name>{devices}</domain>", lambda: QEMU)
    os.chown(disk, 0, 0)
    regain_ownership(saved, lambda: QEMU)
    assert owned(share) == {"disk.qcow2"}

    machine = ET.fromstring(saved)
    drop_exemptions(machine, {"/another/disk"})
    assert machine.find(".//seclabel") is not None
    drop_exemptions(machine, {str(disk)})
    assert machine.find(".//seclabel") is None
