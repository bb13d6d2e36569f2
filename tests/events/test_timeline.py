"""The activity log: its filters, severities and export."""

import csv
from dataclasses import replace

from cluster.events import activity, observe, timeline
from cluster.events.recorded import Recorded
from cluster.events.timeline import Chosen
from cluster.model import TaskState

UPID = "UPID:beta:1:2:0000000A:qmstart:100:bob@pve:"


def changed(*paths, door="page", **more):
    sentence = observe.paths_sentence([(path, "file") for path in paths])
    return Recorded("config", "changed", paths[0], sentence, door=door, **more)


EVENTS = timeline.place({
    "alpha": [
        Recorded("link", "link-down", "beta", "=Link", link=0, number=1, time_s=1),
        Recorded("node", "stopped", number=3, time_s=3),
        changed("notes.txt", number=5, time_s=5),
        changed("firewall/101.fw", number=6, time_s=6),
        Recorded("lock", "lock-taken", number=7, time_s=7),
        Recorded("alert", "alert-raised", "disk/alpha", severity="warning", number=10, time_s=10),
    ],
    "beta": [
        Recorded("task", "task-started", UPID, number=2, time_s=2),
        Recorded("task", "task-failed", UPID, "Task ended: Disk missing", user="bob@pve", number=4, time_s=4),
        Recorded("alert", "alert-raised", f"task-failed/{UPID}", number=8, time_s=8),
        Recorded("alert", "alert-sent", number=9, time_s=9),
        Recorded("task", "task-started", "running", cause="nightly", number=11, time_s=11),
    ],
})  # fmt: skip


def test_each_filter_selects_its_events_newest_first():
    for chosen, numbers in (
        (Chosen(limit=2), [11, 10]), (Chosen(since_s=3, until_s=5), [5, 4, 3]), (Chosen(kinds={"config"}), [6, 5]),
        (Chosen(nodes={"beta"}), [11, 9, 8, 4, 2]), (Chosen(vmid=100), [4, 2]), (Chosen(vmid=101), [6]),
        (Chosen(severity="error"), [4, 1]), (Chosen(severity="warning"), [10, 4, 3, 1]),
        (Chosen(search="MISSING bob beta", limit=1), [4]), (Chosen(search="missing alpha"), []),
        (Chosen(search="nightly"), [11]), (Chosen(activity=True), [11, 10, 6, 4, 3, 1]),
    ):  # fmt: skip
        assert [row["number"] for row in timeline.rows(EVENTS, chosen)] == numbers, chosen


def test_the_export_has_utc_times_and_no_formulas():
    exported = csv.DictReader(timeline.as_csv(timeline.rows(EVENTS, Chosen(severity="error"))).splitlines())
    assert [[row[key] for key in ("time", "node", "text", "user", "vmid", "link")] for row in exported] == [
        ["1970-01-01T00:00:04.000+00:00", "beta", "Start of guest 100 failed: Disk missing", "bob@pve", "100", ""],
        ["1970-01-01T00:00:01.000+00:00", "alpha", "'=Link", "", "", "0"],
    ]


def test_an_event_has_the_severity_of_its_result():
    task = TaskState(UPID, "beta", 1, 2, 10, "qmstart", "100", "bob@pve", 11)
    ended = [observe.task(replace(task, status=status)) for status in ("OK", "WARNINGS: 1", "broken")]
    assert [activity.severity(each) for each in ended] == ["info", "warning", "error"]
    for severity, codes in {
        "error": "node-gone quorum-lost store-read-only store-trouble engine-lost",
        "warning": "started-unclean node-removed cluster-left witness-gone alert-failed",
        "info": "started node-here quorum-gained link-up",
    }.items():
        assert {activity.severity(Recorded("node", code)) for code in codes.split()} == {severity}
