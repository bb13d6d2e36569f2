"""The files that Quire writes for Ceph on a host."""

import getpass
import subprocess
import sys

import pytest

from cluster.errors import Conflict, TaskFailed
from cluster.node.ceph.host import drop_ins, programs
from cluster.node.ceph.host.files import KEYRINGS, CephFiles, write

CONF = "[global]\nfsid = ours\n"


@pytest.fixture
def files(tmp_path):
    return CephFiles(tmp_path, getpass.getuser())


@pytest.mark.parametrize("present", ["[global]\nfsid = theirs\n", "[global]\nmon host = 192.0.2.9\n"])
async def test_another_clusters_configuration_is_kept(files, present):
    write(files.conf, present)
    with pytest.raises(Conflict, match="another Ceph cluster"):
        await files.configure(CONF, {"client.admin": "key"}, "alpha")
    assert [each.read_text() for each in files.conf.parent.iterdir()] == [present]


async def test_keys_are_private_and_an_earlier_key_survives_a_purge(files, tmp_path):
    write(tmp_path / KEYRINGS["client.admin"], "earlier")
    for _ in range(2):
        await files.configure(CONF, dict.fromkeys(KEYRINGS, "key"), "alpha")
    assert {(tmp_path / each).stat().st_mode & 0o777 for each in KEYRINGS.values()} == {0o600}
    await files.purge(logs=True, crashes=True)
    assert [each.read_text() for each in files.conf.parent.iterdir()] == ["earlier"]


@pytest.mark.parametrize(("real", "has_function"), [("hashpw = 1", True), ("raise ImportError", False)])
def test_bcrypt_is_replaced_only_where_it_fails(tmp_path, real, has_function):
    write(tmp_path / "first/bcrypt.py", drop_ins.BCRYPT)
    write(tmp_path / "system/bcrypt/__init__.py", "from ._bcrypt import hashpw")
    write(tmp_path / "system/bcrypt/_bcrypt.py", real)
    command = [sys.executable, "-S", "-c", f"import bcrypt; assert hasattr(bcrypt, 'hashpw') == {has_function}"]
    subprocess.run(command, env={"PYTHONPATH": f"{tmp_path}/first:{tmp_path}/system"}, check=True, timeout=60)


async def test_a_failure_does_not_reveal_keys():
    lines, key = [], f"AQ{'x' * 36}=="
    with pytest.raises(TaskFailed, match=r"secret=\(key\)"):
        await programs.run("sh", "-c", "echo secret=$KEY >&2; exit 1", log=lines.append, more={"KEY": key})
    assert key not in str(lines)
