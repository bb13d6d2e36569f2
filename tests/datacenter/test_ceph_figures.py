"""What the Ceph pages calculate from the daemon's summary."""

import pytest

from cluster.errors import InvalidInput
from cluster.model import ClusterState, NodeState
from datacenter.ceph import osds, overview, pools
from datacenter.ceph.state import State
from datacenter.sheets.privileges import Privileges


def osd(number, host, size=100, used=0, **more):
    usual = {"device_class": "ssd", "is_up": True, "is_in": True, "is_destroyed": False}
    return usual | {"id": number, "host": host, "size": size, "used": used} | more


def state(**summary):
    empty = {name: [] for name in ("osds", "monitors", "pools", "noout_hosts", "recovery")}
    nodes = tuple(NodeState(name, 1, 1, online=name != "gamma") for name in ("alpha", "beta", "gamma"))
    summary = empty | {"state": "ok", "storage": "", "is_deployed": True} | summary
    return State(summary, None, ClusterState("alpha", nodes=nodes), Privileges("root@pam", {}))


def test_a_hosts_usage_weighs_its_running_osds_by_size():
    disks = [
        osd(0, "alpha", 100, 50), osd(1, "alpha", 300, 75), osd(2, "beta", used=10, is_in=False),
        osd(3, "beta", used=90, is_up=False), osd(4, "gamma", is_up=False, is_in=False),
        osd(5, "gamma", is_up=False, is_destroyed=True),
    ]  # fmt: skip
    hosts = osds.tree(state(osds=disks[::-1], noout_hosts=["beta"]))
    assert [tuple(map(each.get, ("name", "up", "size", "share", "level", "noout"))) for each in hosts] == [
        ("alpha", 2, 400, 125 / 400, "good", False),
        ("beta", 1, 200, 0.1, "warning", True),
        ("gamma", 0, 200, None, "bad", False),
    ]
    statuses = [each["status"] for each in osds.rows({"osds": disks[1:]})]
    assert statuses == ["up / in", "up / out", "down / in", "down / out", "destroyed"]


def test_the_overview_separates_usable_from_raw_capacity_and_counts_no_stale_pg_as_clean():
    found = overview.fragments(
        state(
            capacity={"stored": 10, "available": 30, "raw_used": 40, "raw_total": 200},
            pg_states={"active+clean": 5, "active+clean+scrubbing": 2, "stale+active+clean": 1, "peering": 4},
            osds=[osd(0, "alpha", is_in=False)],
            monitors=[{"is_up": True}, {"is_up": False}],
        )
    )["figures"]
    assert [found["capacity"][key] for key in ("usable", "share", "raw_share")] == [40, 0.25, 0.2]
    counts = [tuple(map(found[key].get, ("good", "total", "level"))) for key in ("osds", "monitors", "pgs")]
    assert counts == [(1, 1, ""), (1, 2, "warning"), (7, 12, "warning")]


def test_calls_go_to_an_online_node_with_a_running_monitor():
    for running, node in (("beta alpha", "alpha"), ("gamma beta", "beta"), ("gamma", "alpha")):
        monitors = [{"host": host, "is_up": True} for host in running.split()] + [{"host": "alpha", "is_up": False}]
        assert state(monitors=monitors).via == {"node": node}


def test_a_pool_is_deleted_only_after_its_name_is_typed():
    (delete,) = (each for each in pools.pools(state()).row_actions if each.name == "delete")
    assert delete.call.convert({"name": "vm", "confirm": "vm"}) == {"name": "vm"}
    with pytest.raises(InvalidInput):
        delete.call.convert({"name": "vm", "confirm": "VM"})
    assert [delete.applies({"application": name}) for name in ("rbd", "mgr")] == [True, False]
