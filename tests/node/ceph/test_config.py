"""Edits of ceph.conf keep the administrator's lines, and Ceph's own programs read the files that Quire writes."""

import os
import shutil
import subprocess

import pytest

from cluster.ceph import config, keys, networks
from cluster.errors import Conflict, InvalidInput
from cluster.formats import ceph_conf
from cluster.node.certificates.first_start import is_the_clusters
from cluster.store_files.catalog import declaration_of
from cluster.store_files.declaration import Join, Readers

CONF = """\
# Tuned for the small nodes
[global]
  mon host = [v2:10.0.0.11:3300/0,v1:10.0.0.11:6789/0] 110.0.0.1 ; see the rack plan
  osd-memory-target=2G

[client]
rbd cache = true
"""
needs_ceph = pytest.mark.skipif(not shutil.which("ceph-conf"), reason="needs ceph-common")


def output(*command):
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout.strip()


@pytest.mark.parametrize("address", ["10.0.0.1", "fd00::1"])
def test_adding_and_removing_a_monitor_keeps_all_other_text(address):
    added = config.with_monitor(CONF, "beta", address)
    assert f"110.0.0.1 {address} ; see the rack plan\n" in added
    assert config.with_monitor(added, "beta", address) == added
    assert config.without_monitor(added, "beta", address).rstrip() == CONF.rstrip()
    assert config.without_monitor(added + "debug mon = 5\n", "beta", address).endswith("[mon.beta]\ndebug mon = 5\n")
    assert "10.0.0.11" not in config.without_monitor(added, "alpha", "10.0.0.11")


@needs_ceph
@pytest.mark.parametrize(
    "conf",
    [
        CONF,
        "",
        "[global]\nmon_host=10.0.0.2,\\\n 10.0.0.3",
        "[global]\nmon_host = a\n[osd]\n[global]\nmon host = 'b'\n",
    ],
)
@pytest.mark.slow
def test_ceph_reads_an_edited_file_as_quire_does(tmp_path, conf):
    (path := tmp_path / "ceph.conf").write_text(text := config.for_host(config.with_monitor(conf, "b", "10.0.0.1")))
    hosts = output("ceph-conf", "-c", path, "--lookup", "mon_host")
    assert hosts.endswith("10.0.0.1") and hosts == ceph_conf.parse(text)["global"]["mon_host"]
    assert output("ceph-conf", "-c", path, "-s", "osd", "--lookup", "crush_location_hook") == f"/{config.LOCATION_HOOK}"


@needs_ceph
@pytest.mark.slow
def test_ceph_reads_the_generated_keys(tmp_path):
    keyrings = keys.initial_keyrings(os.urandom, 10**9)
    (path := tmp_path / "keyring").write_text(keyrings["mon."])
    assert ceph_conf.parse(output("ceph-authtool", "--list", path)) == ceph_conf.parse("".join(keyrings.values()))


@pytest.mark.parametrize(
    ("conf", "reason"),
    [
        ("[global]\nfsid = a\n[osd\n", "Line 3"),
        ("[global]\nfsid = b\n", "fsid a"),
        ("[global]\nfsid = A\n", "mon_host"),
    ],
)
def test_a_file_that_would_keep_ceph_from_starting_is_reported(conf, reason):
    assert reason in config.fault(conf, config.Deployment("a", is_established=True))


def test_a_monitor_needs_one_address_in_the_public_network():
    own = ["10.0.0.1/24", "10.0.0.2/24", "fd00::1/64"]
    assert networks.monitor_address("alpha", "fd00::/64", own, "") == "fd00::1"
    assert networks.monitor_address("alpha", "10.0.0.0/24", own, "10.0.0.2") == "10.0.0.2"
    for network, reason in (("10.0.0.0/24", "several addresses"), ("10.1.0.0/24", "no address")):
        with pytest.raises(Conflict, match=reason):
            networks.monitor_address("alpha", network, own, "")
    with pytest.raises(InvalidInput):
        networks.monitor_address("alpha", "10.0.0.0/24", own, "fd00::1")


def test_the_keys_and_the_deployment_never_pass_to_another_cluster():
    assert {declaration_of(each).readers for each in config.KEYRINGS.values()} == {Readers.ROOT}
    for path in (*config.KEYRINGS.values(), config.DEPLOYMENT, "nodes/alpha/ceph.json"):
        assert is_the_clusters(path, "alpha", others=False) and declaration_of(path).join in (Join.DROP, Join.IGNORE)
