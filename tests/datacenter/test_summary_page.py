"""The Summary: its figures, the "Needs attention" list, the map of guests, the checklist and the live updates."""

from __future__ import annotations

import re
from dataclasses import replace
from types import SimpleNamespace

import pytest
from django.test import RequestFactory

from cluster.control.job_requests import BackupJobs
from cluster.errors import Unavailable
from cluster.model import AlertState, AvailabilityState, NodeState, Sample, StorageState
from datacenter.charts import rows as chart_rows
from datacenter.charts import sparklines
from datacenter.live.topics import Update
from datacenter.machines.inventory import Guest
from datacenter.pages import load_snapshot
from datacenter.summary import figures, guest_map, live
from tests.datacenter.conftest import Visitor, text
from tests.datacenter.fake_daemon import ROOT, FakeDaemon

PAGE, GIB = "/datacenter/summary", 1 << 30


def node(name, number, memory_gib=64, **more):
    return NodeState(name, number, 1, online=True, sample=Sample(0.0, {"memtotal": memory_gib * GIB}), **more)


def guest(vmid, on="alpha", memory_gib=8, status="running"):
    return Guest(vmid, "qemu", on, f"vm-{vmid}", maxmem=memory_gib * GIB, status=status)


def fate(vmid, target="", reason="", starts=True):
    return {"sid": f"vm:{vmid}", "name": "", "source": "", "target": target, "reason": reason, "starts": starts}


def part(page, id_):
    return re.search(rf'<section[^>]* id="{id_}".*?</section>', page, re.S).group()


def words(html):
    return " ".join(re.sub(r"<[^>]+>", " ", html).split())


def test_a_sparkline_fills_its_width_from_the_first_value_and_leaves_gaps():
    assert sparklines.path(sparklines.trimmed((None, 0, 50, None, 20))) == "M0 100h0l1-50M3 80h0"
    assert sparklines.path(sparklines.trimmed((None, 40))) == "M0 60h0l1 0"
    assert sparklines.description((10, None, 30)) == "Recent usage: 10 to 30 %, average 20 %"


def test_cluster_history_weights_cpu_by_cores_and_bridges_only_a_missed_sample():
    large = [{"time": time, "cpu": 0.5, "maxcpu": 12, "netin": 10} for time in (0, 2, 60)]
    small = [{"time": 0, "cpu": 0.1, "maxcpu": 4, "netin": 1}, {"time": 2}, {"time": 60}]
    totals = chart_rows.total_history([large, small])
    assert [(row["cpu"], row["netin"]) for row in totals] == [(0.4, 11), (0.4, 11), (0.5, 10)]


def test_a_shared_storage_counts_once_and_a_hidden_one_not_at_all():
    storages = tuple(StorageState(name, True, 0.0, 100, 40, 60) for name in ("local", "nfs", "secret"))
    nodes = [node("alpha", 1, storages=storages), node("beta", 2, storages=storages)]
    visible = {(each.name, name): name == "nfs" for each in nodes for name in ("local", "nfs")}
    assert figures.capacity(figures.storage_usage(nodes, visible)) == figures.Capacity(120, 300)


def test_the_map_has_one_scale_and_shows_overcommitment():
    guests = [guest(100, memory_gib=16), guest(101, status="stopped"), guest(102, "beta", 48)]
    alpha, beta = guest_map.rows([node("alpha", 1), node("beta", 2, 32)], guests)
    assert ([block.width for block in alpha.blocks], alpha.unallocated_width, alpha.stopped) == ([250], 750, 1)
    assert (beta.blocks[0].width, beta.unallocated) == (750, -16 * GIB)


def test_a_crowded_node_shows_its_largest_guests_and_those_that_fail_over():
    guests = [guest(vmid, memory_gib=vmid) for vmid in range(100, 200)] + [guest(300, "beta", 1)]
    failure = guest_map.failure("beta", guests, [fate(300, "alpha")])
    alpha, _beta = guest_map.rows([node("alpha", 1), node("beta", 2)], guests, failure)
    assert [block.vmid for block in alpha.blocks] == [*range(178, 200), 300] and alpha.more == 78


def test_a_failure_leaves_down_what_ha_does_not_restart():
    guests = [guest(100), guest(101), guest(102), guest(103, status="stopped"), guest(104, "beta"), guest(105, "beta")]
    fates = [fate(100, "beta"), fate(101, reason="Local disk."), fate(103, "beta"), fate(105, reason="No quorum.")]
    failure = guest_map.failure("alpha", guests, fates)
    assert failure.moved == {100: "beta"}
    down = {reason: [each.vmid for each in listed] for reason, listed in failure.down.items()}
    assert down == {"Local disk.": [101], "Not managed by HA.": [102], "No quorum.": [105]}


async def test_every_problem_is_listed_once_with_its_fix_and_the_worst_first(visitor: Visitor, daemon: FakeDaemon):
    daemon.form(4)
    daemon.run_guests(4, storage_percent=97)
    daemon.guests[0] |= {"ha": "error"}
    daemon.guests[1] |= {"backup_status": "no-job"}
    daemon.set_online("gamma", False)
    alerts = (
        AlertState("replication-failed/1", "replication-failed", "beta", "Job 1 failed.", 900.0),
        AlertState("ha-failed/vm:100", "ha-failed", "beta", "vm:100 is down.", 900.0),
        AlertState("disk/beta", "disk", "beta", "Silenced.", 900.0, silenced=True),
    )
    daemon.cluster = replace(daemon.cluster, alerts=alerts)
    listed = part(text(await visitor.get(PAGE)), "summary-attention")
    items = [(words(item), url) for item, url in re.findall(r'<li.*?<p>(.*?)</p><a href="(.*?)"', listed)]
    expected = [
        ("guest-100 (100) is in the HA error state.", "/datacenter/availability"),
        ("Storage shared is 97 % full.", "/datacenter/storage"),
        ("gamma is offline.", "/nodes/gamma"),
        ("Job 1 failed.", "/datacenter/replication"),
        ("guest-101 (101) is not in any backup job.", "/datacenter/backup/guests"),
        ("Add ", "/datacenter/cluster"),  # advice about an even number of nodes
    ]
    for (item, url), (sentence, fix) in zip(items[: len(expected)], expected, strict=True):
        assert sentence in item and url == fix
    assert "vm:100" not in listed and "Silenced." not in listed


async def test_health_is_shown_when_the_configuration_cannot_be_read(visitor: Visitor, daemon: FakeDaemon):
    daemon.form(3)
    daemon.set_online("gamma", False)
    daemon.refusals[BackupJobs] = Unavailable("The store is starting.")
    page = text(await visitor.get(PAGE))
    assert "gamma is offline." in page and "could not be loaded. The store is starting." in page
    assert "No backup jobs" not in page


async def test_the_map_previews_a_failure(visitor: Visitor, daemon: FakeDaemon):
    daemon.form(3)
    daemon.run_guests(6)
    daemon.cluster, daemon.fates = (
        replace(daemon.cluster, availability=AvailabilityState("armed")),
        [fate(101, "gamma")],
    )
    shown = words(text(await visitor.htmx(f"{PAGE}/map?failed=beta")))
    assert "1 guest restarts on another node. 1 guest stays down. alpha and gamma keep quorum." in shown
    assert re.search(r"guest-104 : Not managed by HA\..*gamma.*guest-101 : Restarts here", shown)
    assert "fails:" not in text(await visitor.htmx(f"{PAGE}/map?failed=nobody"))


async def test_the_checklist_is_ticked_from_the_configuration_and_goes_when_done(visitor: Visitor, daemon: FakeDaemon):
    async def done():
        steps = re.findall(r'<li id="setup-step-.*?>', text(await visitor.get(PAGE)))
        return ["is-done" in step for step in steps]

    daemon.bridges, daemon.alert_settings = [{"bridge": "nat", "nat": 1}], [{"type": "rule"}]
    assert await done() == [False] * 6
    daemon.form(3)
    daemon.run_guests(1)
    daemon.bridges.append({"bridge": "vmbr0"})
    assert await done() == [True, True, True, True, False, False]
    daemon.backup_jobs, daemon.alert_settings = [{"next_s": None}], [{"type": "webhook"}]
    assert await done() == []


async def test_a_dismissed_checklist_stays_away_in_other_browsers(visitor: Visitor, daemon: FakeDaemon):
    assert "Get started" in text(await visitor.get(PAGE))
    assert "Get started" not in text(await visitor.post(f"{PAGE}/checklist/dismiss"))
    assert "Get started" not in text(await Visitor(daemon, signed_in=True).get(PAGE))


async def test_recent_events_name_tasks_and_leave_out_file_changes(visitor: Visitor, daemon: FakeDaemon):
    daemon.form(3)
    upid = "UPID:alpha:1:2:3:clustercreate:office:root@pam:"
    daemon.record("alpha", "task-ended", kind="task", about=upid, sentence="Task clustercreate office ended: OK")
    daemon.record("alpha", "changed", kind="config", about="user.cfg", sentence="user.cfg was written.")
    found = text(await visitor.get(f"{PAGE}/events"))
    assert "Create Cluster" in found and "user.cfg" not in found


@pytest.mark.parametrize(("timeframe", "status"), [("recent", 200), ("century", 400), ("", 400)])
async def test_history_accepts_only_known_timeframes(visitor: Visitor, timeframe, status):
    assert (await visitor.get(f"{PAGE}/history?timeframe={timeframe}")).status_code == status


async def test_new_usage_of_a_thousand_guests_asks_the_daemon_nothing_and_sends_little(daemon: FakeDaemon):
    daemon.form(30)
    daemon.run_guests(1000)
    request, state = RequestFactory().get(PAGE), {}
    request.quire_user = SimpleNamespace(username=ROOT, in_browser=True)
    before = await load_snapshot()
    await live.summary(Update(request, "", before, None, False, state, pytest.fail))
    daemon.sample()
    now, asked = await load_snapshot(), len(daemon.asked)
    sent = "".join(await live.summary(Update(request, "", now, before, True, state, pytest.fail)))
    assert len(daemon.asked) == asked and "map-guest" not in sent and len(sent) < 50_000
