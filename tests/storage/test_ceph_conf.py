"""Quire reads the same monitors and keys from ceph.conf and keyrings as Ceph's own tools."""

import subprocess

import pytest

from cluster.storage.definition import storages
from cluster.storage.secrets import with_secrets
from tests.storage.examples import KEY

OLD_KEY = "AQAAAAAAAAAAABAAEREREREREREREREREREREQ=="


def read(path, text):
    return with_secrets(storages(b"rbd: vms\n")[1], {path: text.encode()}.get, "").properties


def printed(*command):
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout.strip()


@pytest.mark.slow
@pytest.mark.parametrize(
    "lines",
    [
        "mon host = 10.0.0.1,10.0.0.2 ; old one removed",
        "mon_host = 10.0.0.1\nmon_host = 10.0.0.2#new",
        "mon_host = 10.0.0.1\n[osd]\nmon_host = 10.0.0.3\n[global] ; again\nmon  host = 10.0.0.2",
        "mon_host = 10.0.0.1\n[client.admin]\nmon_host = 10.0.0.2\n[client]\nmon_host = 10.0.0.3",
        "mon_host = 10.0.0.1,\\\n  10.0.0.2",
        "# not continued \\\nmon_host = 10.0.0.1\\;10.0.0.2",
        'mon_host = "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]" # both',
        "\tmon_host='10.0.0.1 10.0.0.2'\n[mon.a]\nmon_addr = 10.0.0.3",
    ],
)
def test_monitors_are_those_of_ceph_conf(tmp_path, lines):
    (file := tmp_path / "ceph.conf").write_text(f"[global]\n{lines}\n")
    expected = printed("ceph-conf", "-c", file, "--name", "client.admin", "--lookup", "mon_host")
    assert read("ceph.conf", file.read_text())["monhost"] == expected


def test_without_mon_host_the_monitors_sections_are_used():
    text = "[global]\n[mon.a]\nmon addr = 10.0.0.1:6789\n[mon.b]\nhost = b\n[mon.c]\nmon_addr = 10.0.0.3\n"
    assert read("ceph.conf", text)["monhost"] == "10.0.0.1:6789,10.0.0.3"


@pytest.mark.slow
@pytest.mark.parametrize(
    "lines",
    [
        f'key = "{KEY}"',
        f"key = {OLD_KEY}\nkey = '{KEY}' ; rotated",
        f'caps mon = "allow r" # [old] key = {OLD_KEY}\nkey = {KEY}\n[client.other]\nkey = {OLD_KEY}',
        f"key = {KEY[:20]}\\\n{KEY[20:]}",
    ],
)
def test_the_key_is_that_of_ceph_authtool(tmp_path, lines):
    (file := tmp_path / "keyring").write_text(f"[client.admin]\n{lines}\n")
    assert read("priv/ceph/vms.keyring", file.read_text())["keyring"] == printed("ceph-authtool", "-p", file) == KEY
