"""Real Ceph from init to purge with single API calls, as a playbook makes them. It needs a cluster of its own."""

import json

import pytest

from demo.visitor import Refused, eventually
from lab.ceph_nodes import DEVICES
from tests.scenarios.ceph.cluster import ceph_hosts

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(1800)]
WAIT_S = 300


@pytest.fixture(scope="module")
def nodes():
    with ceph_hosts() as hosts:
        yield list(hosts.nodes.values())


def post(node, path, **parameters):
    return node, node.post(f"/nodes/{node.name}/ceph/{path}", **parameters)


def delete(node, path):
    return node, node.delete(f"/nodes/{node.name}/ceph/{path}")


def finish(*tasks):
    for node, upid in tasks:
        assert node.task_end(upid, WAIT_S) == "OK", node.task_log(upid)


def ceph(node, *words):
    """Through the host's own configuration and key."""
    return json.loads(node.command("ceph", "--format=json", *words, timeout_s=WAIT_S).stdout)


def keys(node):
    return {each["entity"] for each in ceph(node, "auth", "ls")["auth_dump"]}


def await_safe(node, action, osd):
    path = f"/nodes/{node.name}/ceph/cmd-safety"
    eventually(f"{action} is safe", lambda: node.get(path, service="osd", id=osd, action=action)["safe"], WAIT_S, 1)


def clean_pgs(node):
    states = node.get("/cluster/ceph/status")["pgmap"]["pgs_by_state"]
    return sum(each["count"] for each in states if each["state_name"] == "active+clean")


def osd_of(node):
    return ceph(node, "osd", "ls-tree", node.name)[0]


def test_monitors_that_are_created_at_once_form_one_secure_cluster(nodes):
    post(nodes[0], "init")
    eventually("the configuration", lambda: all(each.get(f"/nodes/{each.name}/ceph/cfg/raw") for each in nodes), WAIT_S)
    finish(*(post(each, f"mon/{each.name}") for each in nodes))
    eventually("two standby managers", lambda: ceph(nodes[2], "status")["mgrmap"]["num_standbys"] == 2, WAIT_S, 1)
    status = ceph(nodes[2], "status")
    assert len(status["quorum"]) == 3
    assert "restful" not in status["mgrmap"]["modules"]
    assert not [code for code in status["health"]["checks"] if "INSECURE" in code or "MSGR2" in code]
    assert ceph(nodes[1], "--name=client.crash", "status")["fsid"] == status["fsid"]


def test_a_daemon_that_is_killed_while_it_creates_an_osd_leaves_no_orphan(nodes):
    gamma = nodes[2]

    def local():
        return gamma.command("ls", "/var/lib/ceph/osd").stdout.split()

    def is_recovered():
        """A restarted node serves an older store until it has caught up."""
        return all("creating" not in str(each.get("/quire/store/file", path="nodes/gamma/ceph.json")) for each in nodes)

    post(gamma, "osd", dev=f"{DEVICES}/sdb")
    eventually("the OSD has an ID", local, WAIT_S)
    gamma.kill()
    gamma.start_again()
    eventually("the recovery", is_recovered, WAIT_S, 1)
    assert len(local()) == len(ceph(gamma, "osd", "ls")) == ("osd.0" in keys(gamma))
    print("The OSD was", "kept" if local() else "rolled back")
    finish(*(post(each, "osd", dev=f"{DEVICES}/sdb") for each in (nodes[:2] if local() else nodes)))


def test_an_osd_starts_in_the_bucket_of_its_node_unless_the_database_has_another_location(nodes):
    beta = nodes[1]
    osd = f"osd.{osd_of(beta)}"
    for words, host in (
        (("set", osd, "crush_location", "root=default host=fast"), "fast"),
        (("rm", osd, "crush_location"), "beta"),
    ):
        assert beta.command("ceph", "config", *words).returncode == 0
        finish(post(beta, "restart", service=osd))
        assert ceph(beta, "osd", "find", osd)["crush_location"]["host"] == host
    assert beta.command("ceph", "osd", "crush", "rm", "fast").returncode == 0


def test_one_osd_of_three_can_be_stopped_and_destroyed(nodes):
    alpha, beta, gamma = nodes
    finish(post(alpha, "pool", name="vms", pg_num=8, pg_autoscale_mode="off"))
    eventually("the new pool is reported", lambda: clean_pgs(alpha) >= 8, WAIT_S, 1)
    await_safe(gamma, "stop", osd := osd_of(gamma))
    finish(post(gamma, "stop", service=f"osd.{osd}"))
    with pytest.raises(Refused, match="Other OSDs are down"):
        post(beta, "stop", service="osd")
    assert gamma.task_end(delete(gamma, f"osd/{osd}?cleanup=1")[1], WAIT_S).startswith("WARNINGS")  # a copy is missing
    assert f"osd.{osd}" not in keys(alpha) and "gamma" not in str(ceph(alpha, "osd", "tree"))


def test_the_other_daemons_are_destroyed(nodes):
    alpha = nodes[0]
    finish(post(alpha, "mds/alpha"))
    for kind in ("mon", "mgr", "mds"):
        finish(delete(alpha, f"{kind}/alpha"))
    assert not [each for each in keys(alpha) if "alpha" in each]
    with pytest.raises(Refused, match="lose its quorum"):
        post(nodes[1], "stop", service="mon")


def test_purge_removes_an_empty_cluster_from_all_hosts(nodes):
    def is_configured(node):
        return "ceph." in node.command("ls", "/etc/ceph").stdout

    eventually("a manager has taken over", lambda: nodes[0].get("/cluster/ceph/status")["mgrmap"]["available"], WAIT_S)
    with pytest.raises(Refused, match="vms"):
        finish(post(nodes[0], "purge"))
    finish(delete(nodes[0], "pool/vms?force=1"))  # the new manager may not know its usage yet
    for node in nodes[:2]:
        finish(post(node, "stop", service="osd", force=1))
        await_safe(node, "destroy", osd_of(node))
        finish(delete(node, f"osd/{osd_of(node)}?cleanup=1"))
    for node in nodes:
        finish(post(node, "purge"))
    eventually("no configuration", lambda: not any(map(is_configured, nodes)), WAIT_S, 1)
