"""Which failures Ceph survives, how full it gets, and how the failure simulator reports both."""

import pytest

from cluster.ceph import capacity, changes, failures, safety
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Daemon, Pool
from tests.ceph_logic.clusters import FILES, ceph, rule, services, with_osd


def test_the_quorum_is_lost_with_exactly_half_of_the_monitors():
    for count, needed in {1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 6: 4}.items():
        for left in range(count + 1):
            maps, failed = ceph("xyz", "abcdef"[:count]), [*"abcdef"[left:count]]
            impact = failures.impact(maps, failed)
            assert (impact.has_quorum, impact.blocked) == ((True, []) if left >= needed else (False, ["vms"]))
            assert f"{left} of {count} connected; {needed} needed" in next(failures.details(impact))
    assert not failures.impact(ceph("xyz", "abcD"), ["a"]).has_quorum


def test_a_pool_is_degraded_then_blocked_and_then_lost():
    for maps, failed, level, pools, detail in [
        (ceph("wxyz"), "", "good", [0, 0, 0], "Monitors"),
        (ceph("wxyz"), "w", "warning", [1, 0, 0], "enough space"),
        (ceph("xyz"), "x", "warning", [1, 0, 0], "could not restore"),
        (ceph("xyz"), "xy", "bad", [1, 1, 0], "too few copies"),
        (ceph("xyz"), "xyz", "bad", [1, 1, 1], "Keep the disks"),
        (ceph("xyz", pool={"is_erasure": True}), "xy", "bad", [1, 1, 1], "Keep the disks"),
        (ceph("xxyz", pool={"rule": rule("osd")}), "x", "bad", [1, 1, 0], "3 OSDs, and only 2"),
        (ceph("xyz", file_systems=FILES, metadata_servers=services("aB")), "a", "good", [0, 0, 0], "no metadata"),
    ]:
        impact = failures.impact(maps, [*failed])
        assert [len(impact.degraded), len(impact.blocked), len(impact.lost)] == pools
        assert failures.verdict(impact, ())[0] == level and failures.verdict(impact, ["files"])[0] == "bad"
        assert detail in " ".join(failures.details(impact))
    assert failures.serving(ceph(mons="ABcde"), [{"a", "b", "c"}, {"d", "e"}]) == {"d", "e"}


def test_the_data_fits_below_the_nearfull_ratio():
    assert not Forecast(ceph(pool={"stored": 849})).shortage
    assert "limit is 85 %" in Forecast(ceph(pool={"stored": 850})).shortage
    assert "unknown" in Forecast(ceph(managers=())).shortage
    drained = with_osd(ceph("abcd"), 3, crush_weight=0)
    assert "only 2" in failures.impact(drained, ["a"]).shortage and not failures.impact(drained, ["d"]).shortage
    for maps, fill in [
        (ceph("abcd", pool={"stored": 400}), 0.3),
        (ceph("aaaabc", pool={"stored": 400}), 0.4),
        (ceph("aaaabc", pool={"stored": 400, "rule": rule("osd")}), 0.2),
        (ceph(pool={"stored": 400, "used": 600, "is_erasure": True}), 0.2),
        (with_osd(ceph(), 0, used=300), 0.1),
    ]:
        assert capacity.Room(maps, range(6)).fill == pytest.approx(fill)


def test_five_replicas_survive_two_failures_only_with_five_monitors():
    found = [capacity.resilience(dict.fromkeys("abcde", 100), monitors, 5, 3) for monitors in (4, 5)]
    assert [(each.failures_without_outage, each.failures_without_loss) for each in found] == [(1, 4), (2, 4)]
    assert "any 2 nodes fail" in found[1].sentences[0] and "any 4 nodes are lost" in found[1].sentences[1]
    assert "stays available" in failures.tolerance(ceph())
    assert failures.tolerance(ceph(pg_states={"active+remapped": 1})) == ""


def test_ceph_is_purged_only_without_guests_pools_and_osds():
    own = Pool(id=1, name=".mgr")
    assert "101" in safety.purge_obstacle(ceph(), ["101"]) and "pools: vms" in safety.purge_obstacle(ceph())
    assert "osd.0" in safety.purge_obstacle(ceph("a", pools=(own,)))
    assert not safety.purge_obstacle(with_osd(ceph("a", pools=(own,)), 0, is_destroyed=True))
    assert safety.purge_obstacle(ceph("", pools=(Pool(id=1, name=".mgr", applications=("rbd",)),)))
    assert safety.storage_obstacle(["vms"]) and not safety.storage_obstacle([])


def test_the_limits_of_the_safety_rules():
    assert not safety.witness_obstacle(3, has_witness=True) and not safety.witness_obstacle(2, has_witness=False)
    assert not safety.osd_removal_obstacle(ceph("Abc", pg_states={"down": 1}), 0, is_drained=True)
    assert safety.osd_removal_obstacle(ceph("Abc", pg_states={"active+recovery_unfound": 1}), 0, is_drained=True)
    for stored, is_refused in {900: False, 901: True}.items():
        maps = ceph("aabbcc", pool={"stored": stored})
        assert bool(Forecast(maps, changes.marked_out(maps, [0])).obstacle) == is_refused
    assert not safety.service_removal_obstacle(ceph(), Daemon("mgr", "a"))
    assert safety.service_removal_obstacle(ceph(managers=services("aB")), Daemon("mgr", "a"))
    cephfs = ceph(file_systems=FILES, metadata_servers=services("abC", "up:active"))
    assert safety.stop_obstacle(cephfs, [Daemon("mds", "a"), Daemon("mds", "b")])
