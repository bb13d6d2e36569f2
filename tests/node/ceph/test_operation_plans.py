"""The preflight checks and plans of Ceph's operations."""

from datetime import date

import pytest
from msgspec.structs import asdict, replace

from cluster import codec
from cluster.ceph.disks import LocalOsd, OsdVolume
from cluster.ceph.maps import Check, Daemon
from cluster.ceph.operations import growth, replacement, restart, retirement
from cluster.ceph.operations.preflight import GIB
from cluster.ceph.operations.survey import disk_id
from cluster.ceph.operations.titles import title
from cluster.control.ceph_operation_requests import Deploy
from cluster.node.ceph.operations import reviews
from tests.node.ceph.plans import DISK, NAMES, NETWORK, TIB, preflight, running


def review(check, hosts=NAMES, **settings):
    change = Deploy(network=NETWORK, disks=tuple(disk_id(each, DISK) for each in hosts), **settings)
    return reviews.review(check, growth.deploy(check, **asdict(change)), date(2025, 1, 1))


def test_a_review_has_the_usable_capacity_and_the_failures_survived():
    found = review(preflight(version="18.2.4", clock_s=(-3, 3)))
    assert (found["errors"], found["warnings"], found["node_failures"]) == ([], [], 1)
    assert (found["raw"], found["usable"]) == (3 * TIB, int(0.85 * TIB))


def test_a_network_with_the_same_address_on_every_node_is_no_candidate():
    assert [each["cidr"] for each in reviews.candidates(preflight().survey)["networks"]] == [NETWORK]


@pytest.mark.parametrize(
    ("gamma", "settings", "error"),
    [
        ({"addresses": ()}, {}, "gamma has no address"),
        ({"addresses": ("192.0.2.3/24", "192.0.2.9/32")}, {}, "several addresses"),
        ({}, {"cluster_network": "198.51.100.0/24"}, "no address"),
        ({}, {"cluster_network": "10.0.3.0/24"}, "same address"),
        ({"clock_s": (0.2, 0.3)}, {}, "differ by 200 ms"),
        ({"version": "16.2.15"}, {}, "16.2.15 (gamma)"),
        ({"fsid": "other"}, {}, "another Ceph cluster"),
        ({"daemons": (Daemon("mon", "a"),)}, {}, "another Ceph cluster"),
        ({"is_witness": True}, {"hosts": NAMES[:2]}, "has no vote in Ceph"),
        ({}, {"hosts": NAMES[:2]}, "at least three nodes"),
        ({}, {"hosts": ()}, "at least three nodes"),
        ({}, {"size": 4}, "4 replicas"),
        ({}, {"min_size": 1}, "at least 2"),
        ({}, {"size": 2, "min_size": 3}, "greater than size"),
        ({}, {"pool": "cephfs", "cephfs": True}, "reserved"),
        ({"disks": (replace(DISK, identity="S2"),)}, {}, "swapped or renamed"),
        ({"disks": (replace(DISK, path="/dev/sdc"),)}, {}, "swapped or renamed"),
        ({"disks": (replace(DISK, obstacle="mounted"),)}, {}, "mounted"),
    ],
)
def test_a_deployment_is_refused(gamma, settings, error):
    assert error in review(preflight(**gamma), **settings)["errors"][0]


@pytest.mark.parametrize(
    ("gamma", "warning"),
    [
        ({"shared": ("192.0.2.3",)}, "corosync's only link"),
        ({"memory": 4 * GIB}, "6 GiB of memory"),
        ({"disks": (replace(DISK, device_class="hdd"),)}, "mixed"),
    ],
)
def test_a_deployment_has_a_warning(gamma, warning):
    found = review(preflight(**gamma))
    assert not found["errors"] and warning in found["warnings"][0]


def test_thirty_nodes_get_five_monitors():
    check = preflight(names=[f"node{each}" for each in range(30)])
    change = Deploy(network=NETWORK, disks=tuple(disk_id(each, DISK) for each in check.survey.nodes))
    plan = growth.deploy(check, **asdict(change))
    assert (len(plan.setup.monitors), plan.setup.pg_num) == (5, 512)
    assert codec.unpack_json(codec.pack_json(plan), type(plan)) == plan


@pytest.mark.parametrize(
    ("maps", "disk", "error"),
    [
        (running(down=["beta"]), DISK, "Other OSDs are down"),
        (running(down=["gamma"], pg_states={"down": 1}), DISK, "only current copy"),
        (running(down=["gamma"]), replace(DISK, size=TIB // 2), "too small"),
        (running(flags=("nobackfill",)), DISK, "nobackfill"),
    ],
)
def test_a_replacement_is_refused(maps, disk, error):
    check = preflight(maps, disks=(disk,))
    replacement.replace_disk(check, osdid=2, disk=disk_id("gamma", disk), encrypted=None)
    assert error in check.errors[0]


def test_the_replacement_of_a_missing_disk_is_encrypted_like_the_others():
    gone = LocalOsd(id=2, uuid="gamma", fsid="f", encrypted=False, volumes=())
    check = preflight(running(down=["gamma"]), osds=(gone, replace(gone, uuid="other", encrypted=True)))
    assert replacement.replace_disk(check, osdid=2, disk=disk_id("gamma", DISK), encrypted=None).steps[0].spec.encrypted


def test_a_lost_monitor_that_was_removed_by_hand_is_not_subtracted_again():
    check = preflight(running())
    check.survey.recorded[Daemon("mon", "lost")] = "lost"
    retirement.retire_node(check, name="lost", dead=True, degraded=False)
    assert (check.errors, check.warnings) == ([], [])


def test_a_replacement_names_a_serial_number_that_only_the_node_knows():
    old = LocalOsd(
        id=2,
        uuid="gamma",
        fsid="f",
        encrypted=False,
        volumes=(OsdVolume(role="block", devices=("/dev/sdc",), size=TIB),),
    )
    check = preflight(running(), disks=(DISK, replace(DISK, path="/dev/sdc", serial="Z9")), osds=(old,))
    replacement.replace_disk(check, osdid=2, disk=disk_id("gamma", DISK), encrypted=None)
    assert "serial number: Z9" in check.summary[0]


def test_a_replacement_keeps_the_database_device_and_the_encryption():
    fast, volume = replace(DISK, path="/dev/nvme0n1"), OsdVolume(role="db", devices=("/dev/nvme0n1",), size=GIB)
    old = LocalOsd(id=2, uuid="gamma", fsid="f", encrypted=True, volumes=(volume,))
    check = preflight(running(down=["gamma"]), disks=(DISK, fast), osds=(old,))
    spec = replacement.replace_disk(check, osdid=2, disk=disk_id("gamma", DISK), encrypted=None).steps[0].spec
    assert (check.errors, spec.reused_id, spec.encrypted, spec.db.disk) == ([], 2, True, fast)


@pytest.mark.parametrize(
    ("maps", "dead", "degraded", "error"),
    [
        (running(down=["gamma"]), False, False, "gamma is offline"),
        (running(), True, True, "still running"),
        (running(down=["gamma"]), True, False, "needs OSDs on 3 nodes"),
        (running(down=["gamma"], pg_states={"down": 1}), True, True, "only current copy"),
    ],
)
def test_the_retirement_of_an_offline_node_is_refused(maps, dead, degraded, error):
    check = preflight(maps, is_online=False, error="offline")
    retirement.retire_node(check, name="gamma", dead=dead, degraded=degraded)
    assert error in str(check.errors)


def restarts(check, service_type, force=False):
    plan = restart.restart(check, service_type, node="", stale=(), force=force, noout=(), timeout_s=30, fs_settings={})
    return [title(step).split()[-1] for step in plan.steps]


def test_an_upgrade_restarts_in_order_despite_unrelated_warnings():
    check = preflight(running("16.2.15", checks=(Check(code="RECENT_CRASH", severity="HEALTH_WARN", summary=""),)))
    expected = "mon.alpha mon.beta mon.gamma mgr.beta mgr.gamma mgr.alpha osd.0 osd.1 osd.2 reef"
    assert (restarts(check, "all"), check.errors) == (expected.split(), [])


@pytest.mark.parametrize(
    ("check", "service_type", "error"),
    [
        (preflight(running("16.2.15")), "osd", "type mon first"),
        (preflight(running("16.2.15"), version="16.2.15"), "all", "releases differ"),
        (preflight(running("18.2.4", down=["gamma"])), "mon", "lose its quorum"),
        (preflight(running("18.2.4", checks=(Check(code="FULL", severity="HEALTH_ERR", summary=""),))), "osd", "FULL"),
    ],
)
def test_even_a_forced_restart_is_refused(check, service_type, error):
    restarts(check, service_type, force=True)
    assert error in check.errors[0]
