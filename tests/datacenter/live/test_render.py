"""The fragments that each kind of change produces."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

import pytest
from django.utils import translation

from cluster.control.request import as_plain
from cluster.model import Change, ClusterState, MachineState, Revision, RingId, Sample, StoreState, TaskState
from datacenter.live import render
from datacenter.live.render import FeedStatus
from datacenter.live.snapshot import Snapshot, apply_change
from datacenter.tasks.log import Line
from tests.datacenter.fake_daemon import node_state, votes

STATUS = FeedStatus(True, 1.0)
TASK = TaskState("UPID:n1:1", "n1", 1, 1, 100, "clusterjoin", "", "root@pam", step="Asking", progress=0.25)


def snapshot(count: int = 3, **changes: Any) -> Snapshot:
    nodes = tuple(node_state(f"n{number}", number, 1e9) for number in range(1, count + 1))
    store = StoreState(True, "", Revision(1, 1), "")
    cluster = ClusterState("n1", "office", 2, nodes, votes(count, count), RingId(8, 1), True, store)
    return replace(Snapshot("life", 7, cluster), **changes)


def fragment_ids(messages: tuple[str, ...]) -> list[str]:
    """The ids of what is replaced, in order."""
    return re.findall(r'<[^>]*\bid="([^"]+)"[^>]*\bhx-swap-oob=true', "".join(messages))


def render_change(before: Snapshot, topic: str, value: Any) -> render.Fragments:
    change = Change(before.number + 1, topic, as_plain(value), 55.25)
    return render.difference(before, apply_change(before, change), [change])


def test_new_metrics_update_only_their_cells() -> None:
    before = snapshot()
    node = replace(before.cluster.nodes[1], sample=Sample(2.0, {"cpu": 0.75}))
    fragments = render_change(before, "node", node)
    assert fragment_ids(fragments.messages) == [
        "node-cpu-n2",
        "node-memory-n2",
        "node-uptime-n2",
        "live-mark",
    ]
    assert "75.0 %" in fragments.messages[0] and fragments.subjects == {"n2"}


def test_a_batch_renders_each_fragment_once_and_has_the_oldest_timestamp() -> None:
    before = now = snapshot(12)
    changes = []
    for turn, number in enumerate((1, 2, 1)):
        node = replace(now.cluster.nodes[number], sample=Sample(2.0 + turn, {"cpu": 0.25 * (turn + 1)}))
        changes.append(Change(now.number + 1, "node", as_plain(node), 55.0 + turn))
        now = apply_change(now, changes[-1])
    fragments = render.difference(before, now, changes, previous=before.number)
    shown = fragment_ids(fragments.messages)
    assert sorted(shown) == sorted(set(shown))
    assert {"node-cpu-n2", "node-cpu-n3"} <= set(shown) and fragments.subjects == {"n2", "n3"}
    message = "".join(fragments.messages)
    assert "75.0 %" in message and "50.0 %" in message and "25.0 %" not in message
    assert 'data-change-number="10"' in message and 'data-change-told="7"' in message
    assert 'data-change-at="55.000000"' in message


def test_an_offline_node_is_updated_wherever_it_appears() -> None:
    before = snapshot()
    fragments = render_change(before, "node", replace(before.cluster.nodes[2], online=False))
    shown = fragment_ids(fragments.messages)
    assert {"node-state-n3", "cluster-quorum"} <= set(shown)
    assert 'data-state="offline"' in fragments.messages[0]


def test_a_change_of_the_cluster_replaces_what_depends_on_it() -> None:
    before = snapshot()
    fragments = render_change(before, "cluster", replace(before.cluster, config_version=3, store=None))
    assert {"cluster-status", "cluster-quorum", "cluster-nodes"} <= set(fragment_ids(fragments.messages))


def test_the_fragments_of_a_region_do_not_mark_what_is_inside_them() -> None:
    marked = fragment_ids(render_change(snapshot(), "cluster", snapshot().cluster).messages)
    assert [one for one in marked if one.startswith("node-")] == []


def test_every_message_ends_with_the_change_it_belongs_to() -> None:
    messages = render.full_update(snapshot(32, number=41, at_s=55.25), STATUS)
    assert len(messages) > 1
    for message in messages:
        assert 'data-change-number="41"' in message and 'data-change-at="55.250000"' in message


@pytest.mark.parametrize("language", ["en", "de"])
def test_messages_about_a_large_cluster_stay_small_in_every_language(language: str) -> None:
    with translation.override(language):
        messages = render.full_update(snapshot(32, number=41, at_s=55.25), STATUS)
    assert max(len(message.encode()) for message in messages) < 64 * 1024


def test_only_the_health_of_the_store_produces_fragments() -> None:
    before = snapshot()
    store = before.cluster.store
    assert store is not None
    assert render_change(before, "store", replace(store, revision=Revision(1, 2), digest="d")).messages == ()
    assert "cluster-quorum" in fragment_ids(
        render_change(before, "store", replace(store, writable=False, reason="no")).messages
    )


def test_a_step_of_a_task_changes_its_row_and_its_end_the_list() -> None:
    before = snapshot(tasks=(TASK,))
    step = fragment_ids(render_change(before, "task", replace(TASK, step="Waiting")).messages)
    assert "task-list" not in step and any(one.startswith("task-row-") for one in step)
    assert "task-list" in fragment_ids(
        render_change(before, "task", replace(TASK, end_time_s=200, status="OK")).messages
    )
    assert "task-list" in fragment_ids(render_change(snapshot(), "task", TASK).messages)


def test_a_remote_task_updates_the_list_but_not_its_window() -> None:
    theirs = replace(TASK, upid="UPID:n2:1", node="n2")
    assert fragment_ids(render_change(snapshot(), "task", theirs).messages) == [
        "task-list",
        "tasks-running",
        "live-mark",
    ]
    assert not [
        one for one in fragment_ids(render.full_update(snapshot(tasks=(theirs,)), STATUS)) if "task-status" in one
    ]
    own = replace(TASK, upid="UPID:n1:1", node="n1")
    assert any("task-status" in one for one in fragment_ids(render_change(snapshot(), "task", own).messages))


def test_lines_of_a_log_and_unknown_topics_change_no_region() -> None:
    before = snapshot()
    assert render_change(before, "tasklog", {"upid": "UPID", "first": 1, "lines": ["x"]}) == render.Fragments(())
    assert render_change(before, "weather", {}) == render.Fragments(())


def test_t43_log_lines_are_text() -> None:
    html = render.log_lines("UPID:x", [Line(3, "<script>alert(1)</script>"), Line(4, "TASK OK")])
    assert "<script>" not in html and "&lt;script&gt;" in html
    assert 'value="3"' in html and "log-good" in html and "beforeend:#task-log-" in html


def test_no_fragment_begins_with_a_part_of_a_table() -> None:
    """Between other fragments a browser's parser would drop a lone cell or row."""
    messages = render.full_update(snapshot(tasks=(TASK,)), STATUS)
    for change in ("cluster", "node"):
        value = snapshot().cluster if change == "cluster" else replace(snapshot().cluster.nodes[0], online=None)
        messages += render_change(snapshot(), change, value).messages
    for message in messages:
        assert not re.match(r"\s*<(td|tr|th|tbody)\b", message)
        depth = 0
        for tag in re.findall(r"</?(?:table|td|tr|th|tbody|thead)\b", message):
            depth += {"<table": 1, "</table": -1}.get(tag, 0)
            assert depth > 0 or tag == "</table", f"{tag} outside of a table"


def test_guest_metrics_do_not_reload_the_guest_pages() -> None:
    before = snapshot()
    runs = replace(
        before.cluster.nodes[1], machines=(MachineState(100, "running", 1.0), MachineState(101, "running", 1.0))
    )
    started = render_change(before, "node", runs)
    assert "@machines" in started.subjects
    busier = replace(runs, machines=(runs.machines[0], MachineState(101, "running", 1.0, cpu_cores=0.5)))
    measured = render_change(
        apply_change(before, Change(before.number + 1, "node", as_plain(runs), 55.0)), "node", busier
    ).subjects
    assert "@machines" not in measured and render.notice_if_changed(before, measured, "@machines") == ()


def test_a_guest_that_starts_or_stops_reloads_the_guest_pages() -> None:
    shown = fragment_ids(render.notice_if_changed(snapshot(), frozenset({"@machines"}), "@machines"))
    assert shown == ["store-changed"]
    assert render.notice_if_changed(snapshot(), frozenset({"@machines"}), "") == ()


def test_a_guest_task_reloads_the_page_only_at_its_start_and_end() -> None:
    task = replace(TASK, type="qmstart", id="100")
    assert "@machines" in render_change(snapshot(), "task", task).subjects
    assert "@machines" not in render_change(snapshot(tasks=(task,)), "task", replace(task, step="Waiting")).subjects
    assert (
        "@machines"
        in render_change(snapshot(tasks=(task,)), "task", replace(task, end_time_s=200, status="OK")).subjects
    )


@pytest.mark.parametrize(
    ("status", "words"), [(STATUS, "Live"), (FeedStatus(False, 1.0, "Redis is down."), "Redis is down.")]
)
def test_the_feed_status_is_rendered(status: FeedStatus, words: str) -> None:
    assert words in render.feed_status(status).messages[0]


def test_quorum_without_votes_in_numbers_is_unknown() -> None:
    nothing = replace(snapshot().cluster, quorum=None)
    html = "".join(render.full_update(replace(snapshot(), cluster=nothing), STATUS))
    assert "The cluster engine is not responding." in html
