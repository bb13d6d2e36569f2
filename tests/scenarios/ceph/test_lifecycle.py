"""One real Ceph cluster, from the wizard to the loss of a node. Ceph's own commands check the results."""

import json
import signal

import pytest

from cluster.node.ceph.host.loop_osds import VOLUMES
from demo import ceph
from demo.availability import runs_on
from demo.ceph import SOON_S
from demo.machines import lab_of
from demo.visitor import Refused, eventually
from lab import processes
from lab.ceph_nodes import DEVICES, daemon_pids
from lab.ceph_tools import CephTools
from lab.power import powered
from tests.browser import ceph_pages
from tests.browser.actions import at
from tests.browser.conftest import browser, patience, visitor
from tests.scenarios.ceph import playbooks
from tests.scenarios.ceph.cluster import ceph_hosts
from tests.scenarios.ceph.kills import daemons_killed
from tests.scenarios.ceph.summary import check_summary
from tests.scenarios.ceph.writer import VMID, Writer

__all__ = ["browser", "patience", "visitor"]
pytestmark = [pytest.mark.browser, pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(1200)]

FIRST_DISK, SPARE_DISK = f"{DEVICES}/sdb", f"{DEVICES}/sdc"


@pytest.fixture(scope="module")
def hosts():
    with ceph_hosts() as hosts, powered(lab_of(hosts), hosts.nodes):
        yield hosts


@pytest.fixture(scope="module")
def tools(hosts):
    """Deploys Ceph if the first test was not selected."""
    if hosts.first.get(ceph.OPERATION) is None:
        ceph.begin_deployment(hosts.first)
    ceph.finish_operation(hosts.first)
    ceph.await_storage(hosts)
    return CephTools(lab_of(hosts), "beta")


@pytest.fixture(scope="module")
def writer(hosts, tools):
    ceph.counter_on_ceph(hosts, VMID, "iops_wr=2")  # after a failover, it first reads all that it has written
    return Writer(hosts, tools)


def wait(what, condition):
    return eventually(what, condition, SOON_S, pause_s=2)


def finished(node, upid):
    assert node.task_end(upid, SOON_S) == "OK", node.task_log(upid)


def volumes_of(hosts, node):
    return [json.loads(each.read_text()) for each in lab_of(hosts).path(node, str(VOLUMES)).glob("*.json")]


def check_no_orphans(hosts):
    """Each node has one OSD, and Ceph has the IDs and keys of exactly those."""
    tools, expected = CephTools(lab_of(hosts), "beta"), {}
    for name in hosts.nodes:
        (volume,) = volumes_of(hosts, name)
        expected[volume["id"]] = volume["uuid"]
        assert [each.name for each in tools.lab.path(name, "/var/lib/ceph/osd").iterdir()] == [f"ceph-{volume['id']}"]
    assert {each["osd"]: each["uuid"] for each in tools.ceph("osd", "dump")["osds"]} == expected
    entities = {each["entity"] for each in tools.ceph("auth", "ls")["auth_dump"]}
    clients = {each for each in entities if each.startswith("client.")}
    assert entities - clients == {*(f"osd.{each}" for each in expected), *(f"mgr.{each}" for each in hosts.nodes)}
    own = {each for each in clients if not each.startswith(("client.admin", "client.crash", "client.bootstrap-"))}
    assert own == {f"client.{hosts.first.get(f'/storage/{ceph.POOL}')['username']}"}


@pytest.mark.exhaustive
def test_the_wizard_deploys_ceph_although_daemons_are_killed(hosts, visitor):
    page = at(visitor, hosts, "gamma", "/datacenter/ceph")
    with daemons_killed(hosts):
        ceph_pages.deploy(page, hosts["gamma"].url, ceph.NETWORK, {name: [FIRST_DISK] for name in hosts.nodes})
        ceph_pages.await_operation(page)
    ceph_pages.await_health(page, "ok")
    check_no_orphans(hosts)
    assert [len(each) for each in ceph.empty_disks(hosts.first).values()] == [2, 2, 2]


def test_every_node_reports_what_ceph_reports(hosts, tools):
    check_summary(hosts, tools)


@pytest.mark.exhaustive
def test_ansible_manages_osds_and_pools(hosts, tools):
    wait("Ceph is clean", tools.is_clean)
    playbooks.check_osd(hosts, tools, "beta", SPARE_DISK)
    playbooks.check_pool(hosts, "beta")


@pytest.mark.exhaustive
def test_ansible_manages_monitors_managers_and_metadata_servers(hosts, tools):
    wait("Ceph is clean", tools.is_clean)
    playbooks.check_services(hosts, "gamma")


@pytest.mark.exhaustive
def test_a_vm_keeps_writing_through_maintenance(hosts, tools, writer):
    alpha, beta = hosts.first, hosts["beta"]
    writer.writes_on("alpha")
    wait("Ceph is clean", tools.is_clean)
    finished(alpha, alpha.post("/nodes/alpha/maintenance"))
    osd_map = tools.ceph("osd", "dump")
    assert osd_map["crush_node_flags"] == {"alpha": ["noout"]} and "noout" not in osd_map["flags"]
    finished(alpha, alpha.post("/nodes/alpha/ceph/stop"))
    assert daemon_pids(tools.lab, "alpha", "mon", "mgr", "osd") == []
    with pytest.raises(Refused, match=r"alpha|osd\.\d"):
        beta.post("/nodes/beta/ceph/stop")
    (row,) = alpha.get("/cluster/resources", type="vm")
    assert row["node"] != "alpha"
    writer.writes_on(row["node"])
    finished(alpha, alpha.post("/nodes/alpha/ceph/start"))
    finished(alpha, alpha.delete("/nodes/alpha/maintenance"))
    wait("noout is cleared", lambda: not tools.ceph("osd", "dump")["crush_node_flags"])
    writer.writes_on("alpha")
    writer.verify()


@pytest.mark.exhaustive
def test_a_vm_keeps_writing_while_a_dead_disk_is_replaced(hosts, tools, writer, visitor):
    page, (old,) = at(visitor, hosts, "beta", "/datacenter/ceph"), volumes_of(hosts, "gamma")
    wait("Ceph is clean", tools.is_clean)
    tools.lab.path("gamma", old["volumes"][0]["devices"][0]).unlink()
    processes.send(*daemon_pids(tools.lab, "gamma", "osd"), signal.SIGKILL)
    ceph_pages.await_health(page, "warning")
    writer.writes_on("alpha")
    wait("all data is active without it", lambda: is_active_but_undersized(tools))
    ceph_pages.replace_disk(page, hosts["beta"].url, old["id"], SPARE_DISK)
    ceph_pages.await_operation(page)
    (new,) = volumes_of(hosts, "gamma")
    assert new["id"] == old["id"] and new["volumes"][0]["devices"] == [SPARE_DISK]
    check_no_orphans(hosts)
    writer.writes_on("alpha")
    writer.verify()


def is_active_but_undersized(tools):
    states = tools.ceph("status")["pgmap"]["pgs_by_state"]
    return all(each["state_name"].startswith("active+undersized") for each in states)


def test_a_vm_fails_over_with_its_data_and_ceph_returns_without_quire(hosts, tools, writer):
    """Last, because Quire stays stopped on alpha."""
    beta = hosts["beta"]
    beta.post("/cluster/ha/resources", sid=VMID)
    wait("HA runs the VM", lambda: runs_on(beta, VMID) == "alpha")
    wait("Ceph is clean", tools.is_clean)
    writer.writes_on("alpha")
    tools.lab.kill("alpha")
    writer.verify()  # the restarted VM would write a lost number again
    (node,) = wait("it runs elsewhere", lambda: {runs_on(beta, VMID)} - {"", "alpha"})
    writer.writes_on(node)  # it continues after the last number on its disk
    tools.lab.start("alpha")
    wait("Ceph is clean", tools.is_clean)
    writer.writes_on(node)
    writer.verify()
