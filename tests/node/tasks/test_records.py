"""The files, counts and guest names that are kept about tasks."""

from cluster.model import TaskState
from cluster.node.tasks import log
from cluster.node.tasks.counts import TaskCounts
from cluster.node.tasks.guest_names import guest_name
from cluster.node.tasks.upid import parse_upid
from tests.node.stored import store_with


def upid(node, start_s=1):
    return parse_upid(f"UPID:{node}:00000001:00000002:{start_s:08X}:qmstart:100:root@pam:")


def test_finished_tasks_are_counted_by_outcome():
    counts = TaskCounts()
    for end_s, status, times in ((None, "", 4), (9, "OK", 3), (9, "WARNINGS: 2", 2), (9, "no space", 1)):
        for _ in range(times):
            counts.hear(TaskState("u", "alpha", 0, 0, 0, "qmstart", "100", "root@pam", end_s, status))
    assert counts.ended == {"ok": 3, "warnings": 2, "failed": 1}


def test_a_guests_name_never_comes_from_a_snapshot_or_a_comment():
    configs = {
        "qemu-server/100": "#name: x\nname: web\n",
        "lxc/101": "hostname: db\n",
        "lxc/102": "\n[a]\nhostname: x\n",
    }
    tree = store_with({f"nodes/alpha/{key}.conf": text for key, text in configs.items()}).tree
    assert [guest_name(tree, each) for each in range(100, 104)] == ["web", "db", "", ""]


def test_a_rotated_index_is_read_first_and_follows_a_renamed_node(tmp_path, monkeypatch):
    monkeypatch.setattr(log, "INDEX_SIZE_MAX", 1)
    files = log.TaskFiles(tmp_path)
    files.append(upid("alpha"), ["TASK OK"])
    files.add_finished(upid("alpha"), 26, "OK")
    files.add_finished(upid("alpha2"), 27, "no space")
    files.set_running([upid("alpha", 2)])
    files.retitle("alpha", "beta")
    assert list(files.finished()) == [(upid("beta"), 26, "OK"), (upid("alpha2"), 27, "no space")]
    assert (files.running(), files.lines(upid("beta"))) == ([upid("beta", 2)], ["TASK OK"])
