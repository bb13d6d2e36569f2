"""A demo node never gets the Ceph of the machine that it runs on."""

import pytest

from cluster.errors import Unavailable
from cluster.node.ceph.backend import make_backend
from cluster.node.options import Options


@pytest.mark.parametrize("demo", [{"engine": "loopback"}, {"simulated_system": True}, {"simulated_hardware": True}])
def test_a_demo_node_simulates_ceph(tmp_path, demo):
    assert Options("alpha", tmp_path, "127.0.0.1", **demo).simulates_ceph
    assert not Options("alpha", tmp_path, "127.0.0.1").simulates_ceph


def test_real_ceph_is_refused_without_private_folders(tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.node.ceph.host.processes.PRIVATE", (str(tmp_path),))
    options = Options("alpha", tmp_path, "127.0.0.1", simulated_system=True, ceph_devices=tmp_path)
    with pytest.raises(Unavailable, match="--ceph-disks"):
        make_backend(options, None, None)
