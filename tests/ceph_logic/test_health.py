"""The state, the figures and the notices of the Ceph page."""

from datetime import date

from msgspec.structs import replace

from cluster.ceph import health, releases, summary
from cluster.ceph.locating import located
from cluster.ceph.maps import Activity, Check, Pool
from cluster.ceph.placement import Entry
from cluster.ceph.recovery import RecoveryTracker
from tests.ceph_logic.clusters import ceph, rule, services, with_osd


def warned(code, *details, is_muted=False, **changes):
    check = Check(code=code, severity="HEALTH_WARN", summary="", details=details, is_muted=is_muted)
    return ceph(checks=(check,), **changes)


def test_a_check_that_stops_io_is_an_error_and_maintenance_is_information():
    blocking = ("PG_AVAILABILITY", "OBJECT_UNFOUND", "POOL_FULL", "FS_WITH_FAILED_MDS")
    for maps, state, found in [
        *((warned(code), "error", [f"{code} error"]) for code in blocking),
        (warned("POOL_FULL", is_muted=True), "ok", ["POOL_FULL error"]),
        (warned("OSDMAP_FLAGS", flags=("pause",)), "error", ["OSDMAP_FLAGS error"]),
        (warned("OSDMAP_FLAGS", flags=("noout",)), "warning", ["OSDMAP_FLAGS warning"]),
        (warned("OSD_FLAGS", "host a has flags noout", noout_hosts=("a",)), "warning", ["HOST_NOOUT info"]),
        (warned("OSD_FLAGS", "host a has flags noout,noin", noout_hosts=("a",)), "warning", ["OSD_FLAGS warning"]),
        *((ceph(pg_states={pg: 1}), "error", ["PG_AVAILABILITY error"]) for pg in ("down", "incomplete", "peered")),
        (ceph(pg_states={"active+undersized": 1}), "warning", ["PG_DEGRADED warning"]),
        (with_osd(ceph("Abc"), 0, is_destroyed=True), "ok", []),
        (ceph(health="HEALTH_ERR"), "error", []),
    ]:
        findings = health.findings(maps)
        assert [f"{each['code']} {each['severity']}" for each in findings] == found
        assert health.state_of(maps, findings) == state


def test_the_figures_and_rates_are_not_mixed_up():
    activity = Activity(read_bytes=1, write_bytes=2, read_ops=3, write_ops=4, recovery_bytes=5, degraded=6, misplaced=7)
    maps = with_osd(ceph("abcDE", "abC", {"stored": 30, "available": 40}, activity=activity), 4, is_in=False, used=95)
    # fmt: off
    assert summary.figures(maps) == {
        "up": 1, "health_status": 1, "monitors": 3, "monitors_up": 2, "osds": 5, "osds_up": 3, "osds_in": 4,
        "stored_bytes": 30, "available_bytes": 40, "degraded_objects": 6, "misplaced_objects": 7,
    }
    assert summary.rates(maps, 9.5) == {
        "time": 9, "read_bytes": 1, "write_bytes": 2, "read_ops": 3, "write_ops": 4, "recovery_bytes": 5,
    }
    # fmt: on
    found = summary.summarize(maps, date(2025, 1, 1))["capacity"]
    assert [found[key] for key in ("raw_total", "raw_used", "stored", "available")] == [4000, 95, 30, 40]
    assert summary.figures(None) == {"up": 0}


def test_free_space_counts_once_for_each_device_class_and_ends_with_the_small_hosts():
    assert summary.stored_and_available(ceph("aaaabc", pool={"stored": 9, "used": 300, "available": 1800})) == (9, 850)
    rows = [("ssd", 2, 10), ("ssd", 1, 20), ("hdd", 4, 300), ("", 8, 500)]
    pools = tuple(Pool(id=n, name=str(n), rule=rule("osd", kind), stored=n, available=free) for kind, n, free in rows)
    maps = with_osd(with_osd(ceph(), 0, device_class="ssd"), 1, device_class="hdd")
    found = [summary.stored_and_available(replace(maps, pools=each)) for each in (pools[:3], pools)]
    assert found == [(7, 310), (15, 500)]


def test_free_space_does_not_follow_the_largest_pool_or_its_quota():
    for stored in (1, 3):
        two = Pool(id=1, name="two", size=2, stored=stored, available=600, quota=100)
        maps = ceph(pools=(two, Pool(id=2, name="three", stored=2, available=400)))
        assert summary.stored_and_available(maps)[1] == 400
    assert summary.stored_and_available(ceph(pools=(two,)))[1] == 600
    assert summary.summarize(maps, date(2026, 1, 1))["pools"][0]["available"] == 97


def test_releases_have_their_names_and_an_end():
    names = "nautilus octopus pacific quincy reef squid tentacle"
    assert [releases.name_of(f"{major}.2.1") for major in range(14, 21)] == names.split()
    assert [bool(releases.end_of_life("16.2.15", date(2024, 3, day))) for day in (4, 5)] == [False, True]
    assert ["Debian 13" in releases.upgrade_advice(each) for each in ("17.2.9", "18.2.7")] == [True, False]
    running = (*services("a", version="18.2.10"), *services("b", version="18.2.7"), *services("C", version="16.2.1"))
    assert releases.running_versions(ceph(monitors=running)) == ["18.2.7", "18.2.10"]


def test_the_record_overrides_the_host_of_a_service_but_not_of_an_osd():
    entries = [Entry("mon", "a"), Entry("mon", "x"), Entry("osd", "0", uuid="u"), Entry("osd", "1", uuid="old")]
    maps = located(with_osd(ceph(), 0, host="", uuid="u"), {"new": entries}, with_stopped=True)
    assert [each.host for each in maps.monitors] == [each.host for each in maps.osds] == ["new", "b", "c"]


def test_the_recovery_rate_is_measured_over_two_minutes():
    tracker = RecoveryTracker()
    for now_s, backlog, remaining_s in [(0, 1000, 500), (9, 950, 475), (10, 900, 90), (130, 300, 60), (131, 400, 200)]:
        activity = Activity(degraded=100, misplaced=backlog - 100, recovery_objects=2)
        found = tracker.update(ceph(activity=activity), now_s)
        assert (found["degraded"], found["remaining_s"]) == (100, remaining_s)
