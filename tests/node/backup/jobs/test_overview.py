"""The reports about backup jobs."""

import json
from datetime import datetime

from cluster.backup import record
from cluster.backup.job_file import Job
from cluster.node.backup.jobs.files import JobFiles
from cluster.node.backup.jobs.overview import Overview, kept_days
from cluster.node.backup.jobs.scheduler import window_s
from cluster.node.guests.config.files import GuestFiles
from tests.node.stored import store_with

NOON_S = datetime(2027, 1, 11, 12).timestamp()
JOBS = """\
vzdump: nightly\n\tschedule 21:00\n\tvmid 100,101,102,999

vzdump: paused\n\tschedule 22:00\n\tpool lab\n\tenabled 0

vzdump: config\n\tschedule 23:00\n\tcluster-store 1\n\tnode gamma
"""


def saved(seconds, tested_s):
    drill = record.Drill(1, "", "alpha", record.ANSWERED, tested_s, "", "")
    return record.render(record.Record(record.Good(1, "", "alpha", seconds, 0, 0, ""), drill=drill))


STORE = store_with(
    {
        "jobs.cfg": JOBS,
        "user.cfg": "pool:lab::102::\n",
        "nodes/alpha/qemu-server/100.conf": "name: web\n",
        "nodes/alpha/lxc/101.conf": "hostname: db\n",
        "nodes/beta/qemu-server/102.conf": "template: 1\n",
        "backups/100.json": saved(300, 20),
        "backups/101.json": saved(40, 5),
        "backups/102.json": saved(700, 9),
        "nodes/beta/backup-jobs.json": json.dumps({"nightly": {"upid": "u", "start_s": 1, "end_s": 2, "status": "OK"}}),
    }
)
FILES = JobFiles(STORE, GuestFiles("alpha", STORE))
OVERVIEW = Overview(FILES, lambda: ["alpha", "beta", "gamma"], lambda: NOON_S)


def test_a_job_is_listed_with_its_guests_nodes_and_runs():
    nightly, paused, _ = OVERVIEW.jobs()["jobs"]
    assert (nightly["guests"], nightly["next_s"], paused["guests"], paused["runs"]) == (3, NOON_S + 9 * 3600, 1, [])
    assert nightly["runs"] == [{"node": "beta", "upid": "u", "start_s": 1, "end_s": 2, "status": "OK"}]
    nodes = [OVERVIEW.nodes_of(FILES.job(name)) for name in ("nightly", "paused", "config")]
    assert nodes == [["alpha", "beta"], ["beta"], ["gamma"]]
    rows = OVERVIEW.volumes(FILES.job("nightly"), lambda guest_id: guest_id != 102)
    assert [(each["id"], each["type"]) for each in rows] == [(100, "qemu"), (101, "lxc"), (999, "unknown")]


def test_the_forecast_adds_up_the_last_durations_on_each_node():
    found = {(each.name, each.node): each.lasts_s for each in OVERVIEW.work()}
    backups = {("nightly", "alpha"): 340, ("nightly", "beta"): 700, ("config", "gamma"): 1}
    assert found == backups | {(FILES.read().drill.name, "alpha"): 25}
    assert window_s(Job("drill", "", {"window": "90"})) == 5400


def test_the_retention_preview_counts_backups_by_day():
    days = kept_days("6,18:00", "keep-last=2,keep-daily=1", NOON_S)
    expected = [
        ("2027-01-09", 1, 1, "keep-daily"),
        ("2027-01-10", 2, 1, "keep-last"),
        ("2027-01-11", 1, 1, "keep-last"),
    ]
    assert [(each["day"], each["made"], each["kept"], each["by"]) for each in days] == expected
    assert kept_days("6:00", "keep-all=1", NOON_S) == []
