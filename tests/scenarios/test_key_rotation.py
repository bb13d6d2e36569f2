"""Requests between the remaining nodes while the key is rotated after a removal."""

import pytest

from cluster.control.store_requests import StoreRead
from cluster.control.update_requests import ClusterUpdates
from cluster.membership.keys import KEY_ACTIVE
from demo.visitor import eventually
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask

pytestmark = pytest.mark.slow


def test_requests_from_and_to_a_node_that_installs_the_key_late_succeed():
    with demo_of("loopback", 3, hypervisor="simulated") as cluster:
        cluster.form()
        alpha, beta, _ = cluster.nodes.values()
        key_file, copy = cluster.state / "beta/corosync/authkey", cluster.state / "old-key"
        old_key = key_file.read_bytes()
        assert alpha.pvecm("delnode", "gamma").returncode == 0
        # The rotation ends with a reload, which must not find the old key.
        eventually("the rotation ends", lambda: ask(beta, StoreRead(KEY_ACTIVE)), 90)
        for caller in [alpha, beta] * 2:
            eventually("beta has the new key", lambda: key_file.read_bytes() != old_key, 90)
            copy.write_bytes(old_key)
            copy.replace(key_file)  # until beta's next poll
            assert [row["error"] for row in ask(caller, ClusterUpdates("root@pam"))] == ["", ""]
