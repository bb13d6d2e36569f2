"""Compares every node's cached summary with Ceph's own output."""

from demo.ceph import SOON_S
from demo.visitor import eventually


def check_summary(hosts, tools):
    """Of a healthy cluster with a monitor, a manager and an OSD on each node."""
    total, names = tools.ceph("df")["stats"]["total_bytes"], sorted(hosts.nodes)
    for node in hosts.nodes.values():
        found = eventually("the summary is healthy", lambda node=node: _if_healthy(node), SOON_S, pause_s=1)
        for kind in ("monitors", "managers", "osds"):
            assert sorted(each["host"] for each in found[kind]) == names
        assert abs(found["capacity"]["raw_total"] - total) < total / 100
        assert 0 < found["capacity"]["available"] < total / 3
        assert len(found["versions"]) == 1 and found["history"]


def _if_healthy(node):
    found = node.get("/cluster/ceph/summary")
    is_healthy = found["state"] == "ok" and "stays available" in found["capacity"]["tolerance"]
    return found if is_healthy and found["capacity"]["available"] else None
