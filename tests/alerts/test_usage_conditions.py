"""Thresholds with a duration, and the file systems that a guest agent reports."""

import pytest

from cluster.alerts.condition import Condition
from cluster.alerts.dispatch import Dispatcher
from cluster.alerts.settings import Settings
from cluster.alerts.usage_conditions import Reading, UsageConditions, guest_readings, node_readings
from cluster.model import FileSystem, MachineState, Sample
from cluster.node.guests.status.file_systems import fullest


def raised_at(load):
    usage, raised, times = UsageConditions("alpha"), set(), []
    for now_s in range(0, 3600, 5):
        found = usage.update([Reading("guest-cpu", load(now_s), 100)], Settings(), now_s, raised.__contains__)
        if raised := {each.key for each in found}:
            times.append(now_s)
    return times


def test_only_sustained_usage_raises_an_alert_and_it_does_not_flap():
    assert raised_at(lambda now_s: now_s % 1200 < 600) == []
    assert raised_at(lambda now_s: 0.6 if now_s == 500 else 1 if now_s < 1000 else 0.93) == list(range(900, 3600, 5))
    assert raised_at(lambda now_s: now_s < 1000)[-1] < 1060


def test_memory_that_the_guest_does_not_report_is_not_judged():
    state = MachineState(100, "running", 0, memory_host=1 << 30)
    assert [each.kind for each in guest_readings(state, 1, 1 << 30)] == ["guest-cpu"]


def test_a_thousand_busy_guests_do_not_hide_an_offline_node():
    keys, dispatcher = [*(f"guest-cpu/{each}" for each in range(1000)), "node-gone/beta"], Dispatcher(lambda _: None)
    for now_s in (0, 10):
        dispatcher.step(now_s, True, {key: Condition(key, key.partition("/")[0], "a", "") for key in keys}, bool)
    assert "node-gone/beta" in dispatcher.current


@pytest.mark.parametrize(
    ("key", "guest"),
    [
        ("ha-failed/vm:100", 100),
        ("guest-stray/7/100", 100),
        ("replication-failed/100-0", 100),
        ("node-cpu/100", 0),
        ("snapshot-failed/100/daily", 100),
        ("snapshot-failed/daily", 0),
        ("task-failed/UPID:a:1:1:1:qmstart:100:u@pam:", 100),
    ],
)
def test_the_guest_of_an_alert_follows_from_its_key(key, guest):
    assert Condition(key, key.partition("/")[0], "alpha", "").guest == guest


def test_read_only_media_and_invalid_reports_are_ignored():
    rows = [("/", "ext4", 1, 10), ("/v\nar", "xfs", 8, 10), ("D:\\", "CDFS", 5, 5), ("/snap", "squashfs", 5, 5)]
    rows += [("/a", "xfs", 0, 0), ("/b", "xfs", 1 << 70, 1 << 70), ("/c", "xfs", "9", 9)]
    reported = [dict(zip(("mountpoint", "type", "used-bytes", "total-bytes"), row, strict=True)) for row in rows]
    assert fullest([None, {}, *reported]) == FileSystem("/var", 8, 10)
    assert fullest({}) is None


def test_a_ballooned_vm_is_judged_by_the_memory_that_it_has():
    state = MachineState(100, "running", 0, memory=1 << 30, memory_total=1 << 30)
    assert Reading("guest-memory", 1, 100) in guest_readings(state, 1, 4 << 30)


def test_each_reading_is_a_share_of_its_own_total():
    sample = Sample(0, {"cpu": 0.1, "memused": 2, "memtotal": 10})
    state = MachineState(100, "running", 0, cpu_cores=1.2, memory=4, file_system=FileSystem("/var", 5, 10))
    assert [*node_readings(sample), *guest_readings(state, 4, 10)] == [
        Reading("node-cpu", 0.1), Reading("node-memory", 0.2), Reading("guest-cpu", 0.3, 100),
        Reading("guest-memory", 0.4, 100), Reading("guest-filesystem", 0.5, 100, "/var"),
    ]  # fmt: skip
    assert [*node_readings(None), *guest_readings(MachineState(100, "paused", 0), 4, 10)] == []


def test_each_kind_is_raised_at_its_threshold_and_only_a_file_system_at_once():
    for kind, guest_id, percent, word in (
        ("node-cpu", 0, 90, "CPU"), ("node-memory", 0, 95, "memory"), ("guest-cpu", 100, 95, "CPU"),
        ("guest-memory", 100, 90, "memory"), ("guest-filesystem", 100, 90, "file system"),
    ):  # fmt: skip
        usage, subject = UsageConditions("alpha"), str(guest_id or "alpha")
        readings = [Reading(kind, percent / 100, guest_id), Reading(kind, (percent - 0.2) / 100, 101)]
        early, (alert,) = (usage.update(readings, Settings(), now_s, lambda key: False) for now_s in (0, 900))
        assert bool(early) == (kind == "guest-filesystem") and alert.key == f"{kind}/{subject}"
        assert all(each in alert.sentence for each in (word, subject, f"{percent} %"))
