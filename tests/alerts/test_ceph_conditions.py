"""Which of Ceph's health checks become alerts, and when."""

from cluster.alerts.ceph_conditions import PLANNED_S, WARNING_S, CephConditions
from cluster.alerts.conditions import SENTENCE_CHARACTERS_MAX
from cluster.ceph.health_texts import TEXTS
from tests.node.ceph.answers import Answers


def raised(answers, after_s=WARNING_S, *, is_busy=False, **more):
    alerts = CephConditions("alpha")
    assert alerts.update(answers.maps(), "", 0, is_busy=is_busy) == ()
    return {each.key: each.sentence for each in alerts.update(answers.maps(), "", after_s, is_busy=is_busy, **more)}


def test_an_alert_has_the_daemon_the_cause_and_the_fix():
    sentence = raised(Answers().stop(1))["ceph-health/ceph:OSD_DOWN"]
    assert sentence.startswith("Ceph: OSD down (osd.1). An OSD is stopped") and sentence.endswith("replace the disk.")
    assert max(len(" ".join(each)) for each in TEXTS.values()) < SENTENCE_CHARACTERS_MAX - 100


def test_maintenance_delays_only_what_it_explains():
    maintained = Answers().noout("node1").stop(1)
    assert raised(maintained) == {}
    assert list(raised(maintained, PLANNED_S)) == ["ceph-health/ceph:OSD_DOWN"]
    assert list(raised(maintained.warn("OSD_NEARFULL"))) == ["ceph-health/ceph:OSD_NEARFULL"]
    assert "ceph-health/ceph:OSD_DOWN" in raised(maintained.stop(2), is_busy=True)


def test_the_recovery_after_maintenance_is_quiet():
    alerts = CephConditions("alpha")
    for at, answers in enumerate((Answers().noout("node1").stop(1), Answers(), Answers())):
        answers["status"]["pgmap"]["pgs_by_state"][0]["state_name"] = "active+degraded"
        assert alerts.update(answers.maps(), "", at * WARNING_S, is_busy=False) == ()


def test_a_deployment_and_muted_checks_are_quiet():
    new = Answers().warn("TOO_FEW_OSDS").warn("PG_AVAILABILITY")
    new["osd dump"]["pools"][0]["pool_name"] = ".mgr"
    assert raised(new) == raised(Answers().stop(1).warn("OSD_DOWN", muted=True), PLANNED_S) == {}


def test_older_nodes_receive_a_kind_that_they_know():
    assert list(raised(Answers().stop(1), has_older_nodes=True)) == ["storage-health/ceph:OSD_DOWN"]


def test_an_outage_resolves_nothing():
    alerts, degraded = CephConditions("alpha"), Answers().stop(1).maps()
    for at, maps in enumerate((degraded, degraded, None, None)):
        found = alerts.update(maps, "No answer.", at * WARNING_S, is_busy=False)
    assert [each.key for each in found] == ["ceph-health/ceph:OSD_DOWN", "storage-health/ceph:UNREACHABLE"]
    assert alerts.update(degraded, "", 999, is_busy=False) == found[:1]
    assert alerts.update(Answers().maps(), "", 1000, is_busy=False) == ()


def test_errors_wait_30_seconds_warnings_a_minute_and_planned_work_30_minutes():
    for answers, is_busy, hold_s in (
        (Answers().warn("OSD_FULL", severity="HEALTH_ERR"), False, 30), (Answers().stop(1), False, 60),
        (Answers().stop(1), True, 1800), (Answers().stop(1).stop(2).warn("MGR_DOWN"), True, 60),
    ):  # fmt: skip
        assert len(raised(answers, hold_s - 1, is_busy=is_busy)) < len(raised(answers, hold_s, is_busy=is_busy))


def test_an_alert_names_only_the_affected_monitors_hosts_and_osds():
    answers = Answers().stop(1).warn("MON_DOWN").warn("OSD_HOST_DOWN").warn("OSD_NEARFULL")
    answers["mon dump"]["quorum"] = [0, 1]
    answers["osd df"]["nodes"][0]["kb_used"] = 9 * (1 << 30) // 10
    found = raised(answers)
    for code, name in (("MON_DOWN", "node2"), ("OSD_HOST_DOWN", "node1"), ("OSD_NEARFULL", "osd.0")):
        assert f"({name})" in found[f"ceph-health/ceph:{code}"]
