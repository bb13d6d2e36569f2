"""The command that mounts each type of share, and when a share is not mounted or unmounted."""

from types import SimpleNamespace

import pytest

from cluster.errors import Unavailable
from cluster.process.base import Result
from cluster.storage import mount_table
from cluster.storage.shares import commands, mounting
from tests.storage.programs import defined

SMB, SMB_MODES = "server nas|share vm", "file_mode=0660 dir_mode=0771"
CEPH = "conf=RUN/nas.conf mount_timeout=15 recover_session=clean"


@pytest.fixture(autouse=True)
def host(monkeypatch, tmp_path):
    monkeypatch.setattr(commands, "require_program", lambda *_: None)
    monkeypatch.setattr(commands, "pwd", SimpleNamespace(getpwnam=lambda _: SimpleNamespace(pw_uid=64, pw_gid=65)))
    monkeypatch.setattr(commands, "SYSTEMD", tmp_path / "absent")
    monkeypatch.setattr("cluster.storage.ceph.protocol.socket", None)


def test_the_source_and_the_options_of_each_type(tmp_path):
    for kind, settings, source, options in (
        ("nfs", "server fd00::9|export /vm", "[fd00::9]:/vm", "retry=0"),
        ("nfs", "server 192.0.2.9|export /a:b|options vers=4.2,soft", "192.0.2.9:/a:b", "retry=0 vers=4.2 soft"),
        ("cifs", f"{SMB}|subdir /a|content iso|smbversion 3.0", "//nas/vm/a", f"guest vers=3.0 {SMB_MODES}"),
        ("cifs", f"{SMB}|content rootdir|username al|password pw|domain AD", "//nas/vm",
         f"credentials=RUN/nas.cred vers=default {SMB_MODES} hard nobrl uid=64 gid=65"),
        ("cephfs", "monhost a.invalid:6789", "a.invalid:6789:/", f"name=admin {CEPH}"),
        ("cephfs", "monhost [v2:a.invalid:4300,v1:a.invalid:4301]", "a.invalid:4300:/",
         f"name=admin {CEPH} ms_mode=prefer-crc"),
        ("cephfs", "monhost [v1:a.invalid:3300,v2:a.invalid:4300]", "a.invalid:3300:/", f"name=admin {CEPH}"),
        ("cephfs", "monhost a.invalid:3300 b.invalid|username al|keyring K|fs-name fs|subdir /a",
         "a.invalid:3300,b.invalid:3300:/a",
         f"name=al {CEPH} secretfile=RUN/nas.key mds_namespace=fs ms_mode=prefer-crc"),
    ):  # fmt: skip
        command = commands.mount_command(defined(kind, settings, tmp_path))
        assert set(command.pop(4).replace(str(tmp_path), "RUN").split(",")) == {*options.split(), "nosuid", "nodev"}
        assert command == ["mount", "-t", kind.replace("cephfs", "ceph"), "-o", "--", source, "/mnt/pve/nas"]
    assert (tmp_path / "nas.cred").read_text() == "username=al\npassword=pw\ndomain=AD\n"
    assert (tmp_path / "nas.key").read_text() == "K" and f"keyfile = {tmp_path}" in (tmp_path / "nas.conf").read_text()
    assert {each.stat().st_mode & 0o777 for each in tmp_path.iterdir()} == {0o600}


def test_cephfs_through_fuse(tmp_path):
    storage = defined("cephfs", "monhost a.invalid|fuse 1|fs-name fs|subdir /a|options ro", tmp_path)
    line = " ".join(commands.mount_command(storage))
    assert line.startswith(f"ceph-fuse --conf {tmp_path}/nas.conf --id admin --client_mountpoint /a ")
    assert line.endswith(" --client_fs fs -o ro,nosuid,nodev /mnt/pve/nas") and "--rados_osd_op_timeout=0" in line
    assert "auth_client_required = none" in (tmp_path / "nas.conf").read_text()


async def test_a_share_hides_no_files_and_is_unmounted_only_when_its_storage_is_gone(tmp_path, monkeypatch):
    async def run(program, *words, **_options):
        assert "--lazy" not in words
        (mounted.add if program == "mount" else mounted.remove)(words[-1])
        return Result(0, b"", "")

    mounted, processes = set(), SimpleNamespace(run=run)
    storage = defined("nfs", f"server nas.invalid|export /vm|path {tmp_path}/nas", tmp_path)
    monkeypatch.setattr(mount_table, "current", lambda: [mount_table.Mount(each, "") for each in mounted])
    (file := tmp_path / "nas/dump/backup").parent.mkdir(parents=True)
    file.touch()
    with pytest.raises(Unavailable, match="contains files"):
        await mounting.mount(storage, processes)
    file.unlink()
    await mounting.mount(storage, processes)
    for names, expected in ((["nas"], {storage.path}), (["other"], set())):
        await mounting.unmount_others(str(tmp_path), names, processes)
        assert mounted == expected and (tmp_path / "nas.mounted").exists() == bool(expected)
