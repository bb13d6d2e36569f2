"""File restore from a VM's backup through the API, with the real file restore VM. The tests share its boots."""

from __future__ import annotations

import http.client
import io
import os
import shutil
import signal
import subprocess
import tarfile
import urllib.error
from pathlib import Path

import pytest

from demo import backups
from demo.machines import Machine
from demo.visitor import Refused, eventually
from tests.backup import trees
from tests.backup.restore_vm import disks, writer
from tests.backup.restore_vm.processes import vms_of
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), pytest.mark.exhaustive]


class Backup:
    def __init__(self, node):
        machine = Machine(node, 100)
        machine.done(node.post("/nodes/alpha/qemu", vmid=100, scsi0="local:0.001"))
        self.node, self.volume = node, backups.back_up(machine)["volid"]
        self.folder = Path(backups.path_of(node, self.volume))
        for replaced in ("scsi0.0.qcow2", "manifest.json"):
            (self.folder / replaced).unlink()

    def list(self, path):
        return {row["text"]: row for row in backups.list_files(self.node, "alpha", self.volume, path)}

    def open(self, path):
        return backups.open_download(self.node, "alpha", self.volume, path)

    def read(self, path):
        return backups.download(self.node, "alpha", self.volume, path)

    def tar(self, path):
        return tarfile.open(fileobj=io.BytesIO(self.read(path)))

    def vms(self):
        return vms_of(self.node.pid)


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    with demo_of("loopback", 1, hypervisor="simulated") as here:
        created = Backup(here["alpha"])
        disks.build(folder := tmp_path_factory.mktemp("disks"), created.folder)
        shutil.rmtree(folder)
        yield created


@pytest.mark.parametrize("volume", writer.VOLUMES)
def test_files_of_a_mounted_file_system_are_restored_byte_for_byte(backup, volume):
    expected = writer.expected(volume)
    listed = {name: (row["size"], row.get("warning")) for name, row in backup.list(f"{volume}/data").items()}
    assert listed == {name: (len(data), None) for name, data in expected.items()}
    with backup.tar(f"{volume}/data") as tar:
        assert [name for name, data in expected.items() if tar.extractfile(f"data/{name}").read() != data] == []
    assert backup.read(f"{volume}/data/preallocated") == expected["preallocated"]


@pytest.mark.parametrize("volume", writer.WITH_HOLES)
def test_a_tar_keeps_holes_and_hard_links(backup, volume, tmp_path):
    assert backup.list(f"{volume}/log")["lastlog"]["allocated"] < 1 << 20
    (log := tmp_path / "log").mkdir()
    data = backup.read(f"{volume}/log")
    subprocess.run(["tar", "-xf", "-", "-C", tmp_path], input=data, check=True)
    assert len(data) < 1 << 20 and (log / "link").samefile(log / "lastlog")
    assert trees.content_of(log / "lastlog") == (writer.LASTLOG_OFFSET + 5, {writer.LASTLOG_OFFSET: hash(b"login")})


def test_an_absolute_link_is_followed_within_its_subvolume(backup):
    assert backup.read("/scsi0/3/@home/etc/localtime") == b"UTC"


def test_a_volume_that_cannot_be_read_or_replayed_has_a_warning(backup):
    assert {name: (row["type"], row.get("warning")) for name, row in backup.list("/scsi0").items()} == {
        **dict.fromkeys("12345", ("v", None)),
        "6": ("v", "unclean"),
        "7": ("l", "encrypted"),
        "9": ("l", "unsupported"),
    }
    assert backup.list("/scsi0/6")["hiberfil.sys"]["warning"] == "unclean"
    for path, reason in (("/scsi0/7", "is encrypted"), ("/sata0", "is damaged"), ("/scsi0/10", "500"), ("/x", "500")):
        with pytest.raises(Refused, match=reason):
            backup.list(path)


def test_volumes_with_the_same_uuid_or_name_are_not_confused(backup):
    assert "große Datei" not in backup.list("/scsi2/my--vg-earlier/data")
    assert "große Datei" in backup.list("/scsi2/my--vg-thin/data")
    assert backup.list("/scsi3/my--vg-striped").keys() == {"lost+found", "large"}


def test_a_read_error_fails_the_download(backup):
    assert backup.list("/scsi3")["my--vg-striped"]["warning"] == "incomplete"
    with backup.open("/scsi3/my--vg-striped/large") as response, pytest.raises(http.client.IncompleteRead) as cut:
        response.read()
    assert cut.value.partial and writer.LARGE.startswith(cut.value.partial)
    with pytest.raises(http.client.IncompleteRead):
        backup.read("/scsi3/my--vg-striped")


def test_a_software_raid_is_read_from_its_current_members(backup):
    assert backup.read("/ide0/1/file") == backup.read("/ide1/1/file") == b"current"


def test_a_leftover_zfs_label_does_not_hide_a_file_system(backup):
    assert "etc" in backup.list("/sata2/disk")


def test_a_directory_that_has_lost_entries_has_a_warning_and_no_tar(backup):
    for _ in range(12):  # more than the kernel's rate limit for error messages
        assert {row.get("warning") for row in backup.list("/sata1/disk/mail").values()} == {"damaged"}
    with pytest.raises(urllib.error.HTTPError, match=r"Cannot read \S+/mail .* is damaged"):
        backup.read("/sata1/disk")


def test_a_tar_keeps_the_mode_of_the_chosen_directory(backup):
    with backup.tar("/virtio0/disk/private") as tar:
        assert [(each.name, each.mode) for each in tar] == [("private", 0o700)]


def test_any_file_name_can_be_downloaded(backup):
    assert {backup.read(row["filepath"]) for row in backup.list("/virtio0/disk/odd").values()} == {*disks.ODD_NAMES}
    with backup.tar("/virtio0/disk/odd") as tar:
        assert {os.fsencode(each) for each in tar.getnames()[1:]} == {b"odd/" + each for each in disks.ODD_NAMES}


def test_links_are_followed_within_the_file_system_and_kept_in_a_tar(backup):
    types = {name: row["type"] for name, row in backup.list("/virtio0/disk/links").items()}
    assert types == {"absolute": "f", "up": "d", "dangling": "l", "loop": "l", "pipe": "l"}
    assert backup.read("/virtio0/disk/links/absolute") == disks.ODD_NAMES[1]
    for name in ("dangling", "loop", "pipe"):
        with pytest.raises(urllib.error.HTTPError, match="500"):
            backup.read(f"/virtio0/disk/links/{name}")
    with backup.tar("/virtio0/disk/links") as tar:
        assert {Path(each.name).name: each.linkname for each in tar if each.issym()} == disks.LINKS
        assert tar.getmember("links/pipe").isfifo() and tar.getmember("links/pipe").mode == 0o600


def test_a_huge_directory_is_listed_in_part_and_downloaded_whole(backup):
    listed = backup.list("/virtio0/disk/many")
    assert len(listed) == 10_000 and "zz" in listed
    rest = backups.list_files(backup.node, "alpha", backup.volume, "/virtio0/disk/many", after=[*listed][-1])
    assert [row["text"] for row in rest] == ["9998", "9999"]
    with backup.tar("/virtio0/disk/many") as tar:
        assert len({*tar.getnames()}) == disks.MANY + 2


def test_one_small_confined_vm_has_served_all_requests(backup):
    backup.list("/virtio0")
    (vm,) = backup.vms()
    assert 0 not in vm.uids() and "Seccomp:\t2" in Path(f"/proc/{vm.pid}/status").read_text()
    assert vm.memory_info().rss <= 512 << 20


def test_a_replaced_backup_ends_its_downloads_and_is_read_anew(backup, tmp_path):
    assert backup.tar("/virtio0/disk/odd").getnames()
    (tmp_path / "tree/odd/new").mkdir(parents=True)
    disks.run("truncate", "-s", "5G", tmp_path / "tree/huge")
    with backup.open("/virtio0/disk/huge") as response:
        for layer in backup.folder.glob("*.qcow2"):
            layer.unlink()
        disks.save_tree(tmp_path / "tree", backup.folder, "virtio0")
        assert backup.tar("/virtio0/disk/odd").getnames() == ["odd", "odd/new"]
        assert sum(map(len, iter(lambda: response.read(1 << 20), b""))) < int(response.headers["Content-Length"])
    assert len(backup.vms()) == 1


def test_the_vm_ends_with_a_killed_daemon(backup):
    backup.list("/virtio0")
    (vm,) = backup.vms()
    os.kill(backup.node.pid, signal.SIGKILL)
    eventually("the VM has ended", lambda: not vm.is_running(), 60)
