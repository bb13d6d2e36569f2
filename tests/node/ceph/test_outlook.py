"""The reviews, the Overview and the failure simulator promise no more redundancy than Ceph has."""

import pytest
from msgspec.structs import replace

from cluster.ceph import failures
from cluster.ceph.maps import FileSystem, Pool, Service
from cluster.ceph.operations import growth, replacement, retirement
from cluster.ceph.operations.survey import disk_id
from tests.ceph_logic.clusters import rule
from tests.node.ceph.plans import DISK, NAMES, TIB, preflight, running

FOUR = (*NAMES, "delta")
ONE_MDS = running(
    file_systems=(FileSystem(name="files", metadata_pool="vms", data_pools=(), is_active=True),),
    metadata_servers=(Service(name="beta", host="beta", state="up:active"),),
)


def with_pool(**settings):
    return running(pools=(*running().pools, Pool(id=2, name="small", **settings)))


def tolerated(check):
    assert check.errors == []
    return check.resilience.failures_without_outage, check.resilience.failures_without_loss


@pytest.mark.parametrize(
    ("maps", "expected"),
    [
        (running(), (1, 2)),
        (running(down=("gamma",)), (0, 1)),
        (running(monitors=running(down=("gamma",)).monitors), (0, 2)),
        (with_pool(size=1, min_size=1), (0, 0)),
        (with_pool(is_erasure=True), (1, 1)),
        (with_pool(rule=rule(device_class="ssd")), (0, 0)),
        (with_pool(rule=rule("osd")), (0, 1)),
        (ONE_MDS, (0, 2)),
    ],
)
def test_a_review_counts_the_weakest_pool_and_what_is_down(maps, expected):
    growth.add_disks(check := preflight(maps), disks=[disk_id("alpha", DISK)], encrypted=None)
    assert tolerated(check) == expected


def test_a_review_counts_what_the_operation_repairs():
    osds = tuple(replace(each, device_class="nvme") for each in running(down=("gamma",)).osds)
    check = preflight(replace(with_pool(rule=rule(device_class="nvme")), osds=osds))
    replacement.replace_disk(check, osdid=2, disk=disk_id("gamma", DISK), encrypted=None)
    assert tolerated(check) == (1, 2)
    growth.add_node(check := preflight(ONE_MDS, FOUR), name="delta", disks=(), monitor=None, encrypted=None)
    assert tolerated(check) == (1, 2)


@pytest.mark.parametrize(("stored", "restores"), [(TIB // 2, True), (TIB * 9 // 10, False)])
def test_copies_are_restored_only_if_they_fit(stored, restores):
    check = preflight(running(pools=(Pool(id=1, name="vms", stored=stored),)), FOUR)
    growth.add_disks(check, disks=[disk_id("delta", DISK)], encrypted=None)
    assert ("restores its copies" in check.resilience.sentences[-1]) == restores


def test_missing_replicas_leave_the_capacity_usable():
    check = preflight(running(down=("gamma",)), is_online=False)
    retirement.retire_node(check, name="gamma", dead=True, degraded=True)
    assert (tolerated(check), check.resilience.usable) == ((0, 1), int(0.85 * TIB))


def test_a_paused_cluster_is_not_available():
    paused = running(flags=("pause",))
    assert "pause flag" in failures.tolerance(paused)
    assert failures.verdict(failures.impact(paused), ())[0] == "bad"


def test_the_overview_names_the_node_of_the_only_metadata_server():
    assert failures.tolerance(ONE_MDS).endswith("fails: beta.")


def test_the_overview_predicts_no_outage_during_one():
    osds = running(down=("beta", "gamma")).osds
    assert failures.tolerance(running(osds=osds, pg_states={"undersized+peered": 32})) == ""
