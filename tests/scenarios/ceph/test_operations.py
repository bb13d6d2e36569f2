"""The routine operations on real Ceph. They move data and wait for approvals, so they have a cluster of their own."""

import os

import pytest

from demo import ceph
from demo.availability import switch_on
from demo.machines import lab_of
from demo.visitor import Refused, eventually
from lab.ceph_nodes import daemon_pids
from lab.ceph_tools import CephTools
from tests.scenarios.ceph.cluster import ceph_hosts

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(1800)]
RECORD = "/etc/pve/nodes/gamma/ceph.json"


@pytest.fixture(scope="module")
def hosts():
    with ceph_hosts() as hosts:
        ceph.begin_deployment(hosts.first)
        ceph.finish_operation(hosts.first)
        yield hosts


@pytest.fixture
def tools(hosts):
    """Checks that an image survives the test."""
    tools, data, image = CephTools(lab_of(hosts), "alpha"), os.urandom(4 << 20), f"{ceph.POOL}/sample"
    tools.run("rbd", "import", "--object-size=128K", "-", image, given=data)
    yield tools
    assert tools.run("rbd", "export", image, "-") == data
    tools.run("rbd", "rm", image)


def operate(node, name, /, **parameters):
    upid = node.post(f"/cluster/ceph/{name}", **parameters)
    assert node.task_end(upid, 2 * ceph.SOON_S) == "OK", node.task_log(upid)


def spare(hosts, node):
    return ceph.empty_disks(hosts.first)[node][0]["id"]


def wait(what, condition):
    eventually(what, condition, ceph.SOON_S, pause_s=2)


def test_all_daemons_restart_and_no_flag_remains(hosts, tools):
    def pids():
        return {pid for name in hosts.nodes for pid in daemon_pids(tools.lab, name, "mon", "mgr", "osd")}

    before = pids()
    operate(hosts.first, "restart-bulk", force=1, **{"service-type": "all"})
    assert len(pids() - before) == len(before)
    assert {tuple(each["state"]) for each in tools.ceph("osd", "dump")["osds"]} == {("exists", "up")}


def test_a_dead_node_is_retired_and_added_again(hosts, tools):
    alpha, lost = hosts.first, {"name": "gamma", "dead": 1, "degraded": 1}
    with pytest.raises(Refused, match="needs OSDs on 3 nodes"):
        operate(alpha, "retire-node", name="gamma")
    wait("Ceph is clean", tools.is_clean)
    tools.lab.kill("gamma")
    try:
        wait("the data is active", lambda: not alpha.post("/cluster/ceph/retire-node/review", **lost)["errors"])
        operate(alpha, "retire-node", **lost)
        assert "gamma" not in str([tools.ceph("osd", "tree"), tools.ceph("mon", "dump"), tools.ceph("auth", "ls")])
    finally:
        switch_on(hosts, "gamma")
    wait("gamma has deleted its old daemons", lambda: not tools.lab.path("alpha", RECORD).exists())
    wait("gamma is back", lambda: ceph.empty_disks(alpha)["gamma"])
    added = {"name": "gamma", "disks": spare(hosts, "gamma")}
    wait("gamma can be added", lambda: not alpha.post("/cluster/ceph/add-node/review", **added)["errors"])
    operate(alpha, "add-node", **added)
    wait("Ceph is clean", tools.is_clean)
    assert len(tools.ceph("status")["quorum"]) == 3


def test_a_working_disk_is_drained_to_an_added_one_and_replaced(hosts, tools):
    """Last, because a fourth OSD would slow the other tests down."""
    (osd,) = tools.ceph("osd", "ls-tree", "beta")
    before = tools.ceph("osd", "info", osd)["uuid"]
    operate(hosts.first, "add-disks", disks=spare(hosts, "beta"))
    operate(hosts.first, "replace-disk", osdid=osd, disk=spare(hosts, "beta"))
    assert hosts.first.get(ceph.OPERATION)["nodes"][0]["steps"][0]["title"] == f"Drain osd.{osd}"
    assert tools.ceph("osd", "info", osd)["uuid"] != before
    wait("Ceph is clean", tools.is_clean)
