"""Which mounts are retried and kept, and that a missing one is not mistaken for an empty storage."""

import shutil
import subprocess
from pathlib import Path

import pytest

from cluster.errors import Unavailable
from cluster.node.power.mounts import to_keep, to_retry
from cluster.storage import fstab
from cluster.storage.definition import storages
from cluster.storage.fstab import escape_path
from cluster.storage.measuring import Measured

FSTAB = """# <file system> <mount point> <type> <options>
UUID=1234 / ext4 errors=remount-ro 0 1
/dev/vda2\tnone\tswap\tsw
  #nas:/old /mnt/old nfs defaults
nas:/srv/vm /mnt/pve/nas/ nfs vers=4.2,_netdev,nofail 0 0\r
/dev/vdb /mnt/my\\040disk xfs
/dev/sr0 /media/cdrom udf user,noauto 0 0
nas:/media /mnt/media nfs nofail
"""


def test_fstab_is_read_as_people_write_it() -> None:
    assert [each.mount_point for each in fstab.parse(FSTAB)] == ["/mnt/pve/nas", "/mnt/my disk", "/mnt/media"]


def test_mounts_below_a_storage_path_or_with_a_similar_name_are_left_alone() -> None:
    paths = {"/mnt/pve/nas", "/mnt/my disk/vms", "/var/lib/vz"}
    mounted = {"/", "/var", "/mnt/my", "/mnt/my disk", "/mnt/media", "/var/lib/vz/sub", "/proc"}
    assert to_keep(paths, fstab.parse(FSTAB), mounted) == {"/var", "/mnt/my disk", "/mnt/media"}
    assert to_retry(paths, {"/mnt/pve/nas", "/mnt/pve/nas2", "/mnt/my disk"}, mounted) == {"/mnt/pve/nas"}


@pytest.mark.skipif(not shutil.which("systemd-escape"), reason="systemd is not installed")
@pytest.mark.slow
def test_unit_names_are_escaped_as_systemd_does() -> None:
    paths = ["/mnt/pve/nas-1", "/mnt/my disk/ü", "/.hidden/a.b:c_d", "/a\\b@c"]
    ran = subprocess.run(["systemd-escape", "--path", *paths], capture_output=True, text=True, check=True, timeout=30)
    assert list(map(escape_path, paths)) == ran.stdout.split()


@pytest.mark.parametrize(
    ("mount_point", "setting", "is_available"),
    [("disk", "", False), ("disk", "\tis_mountpoint no\n", True), ("link-to-a-mount", "", True)],
)
async def test_a_directory_storage_is_unavailable_while_its_fstab_mount_is_missing(
    tmp_path: Path, monkeypatch, mount_point: str, setting: str, is_available: bool
) -> None:
    (tmp_path / "disk").mkdir()
    (tmp_path / "link-to-a-mount").symlink_to("/dev/shm")
    (tmp_path / "fstab").write_text(f"/dev/vdb {tmp_path / mount_point} ext4 nofail 0 2\n")
    monkeypatch.setattr(fstab, "FSTAB", tmp_path / "fstab")
    definition = f"dir: data\n\tpath {tmp_path / mount_point}\n\tcreate-subdirs {int(mount_point == 'disk')}\n"
    measured = Measured(storages(f"{definition}{setting}".encode())[1])
    if is_available:
        await measured.usage()
    else:
        with pytest.raises(Unavailable, match="is listed in /etc/fstab but is not mounted"):
            await measured.usage()
    assert (tmp_path / "disk/images").exists() == bool(setting)
