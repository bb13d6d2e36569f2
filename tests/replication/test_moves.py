"""Replication jobs and the records of replicas when a guest moves, a job is removed or the clock is set back."""

import pytest

from cluster.errors import StoreRefusal
from cluster.node.store.operations import writes
from cluster.replica.tree import Tree
from cluster.replication import moves, records
from cluster.replication.records import Copied, Copy, Outcome, Stale
from tests.store_files.examples import commit

JOBS = b"local: 100-0\n\ttarget beta\n\tsource alpha\n\nlocal: 100-1\n\ttarget gamma\n\nlocal: 101-0\n\ttarget beta\n"
BETA, GAMMA = Copy("b", 500, "alpha", {"disk": Copied(8, "stamp")}), Copy("g", 400, "alpha", {})


def store(owner="alpha"):
    tree = commit(Tree(), writes({"replication.cfg": JOBS, f"nodes/{owner}/qemu-server/100.conf": b""}))
    for path, record in {
        "nodes/beta/copies/100": BETA, "nodes/gamma/copies/100": GAMMA, "nodes/gamma/copies/102": GAMMA,
        "replication-runs/100-0": Outcome(1), "replication-runs/100-1": Outcome(2),
        "replication-runs/101-0": Outcome(3),
    }.items():  # fmt: skip
        commit(tree, records.writing(path, record))
    return tree


def jobs(tree):
    return [(job.source, job.target, records.outcome_of(tree, job).began_s) for job in records.all_jobs(tree)]


def replicas(tree, guest_id=100):
    return [records.copy_on(tree, node, guest_id) for node in ("alpha", "beta", "gamma")]


@pytest.mark.parametrize(("source", "back"), [("delta", "delta"), ("", "alpha")])
def test_a_move_reverses_the_job_to_the_new_node_and_makes_all_jobs_due(source, back):
    tree = store()
    commit(tree, moves.moved(tree, 100, source, "beta"))
    assert jobs(tree) == [("beta", back, 0), ("beta", "gamma", 0), ("", "beta", 3)]
    assert replicas(tree) == [None, None, GAMMA]


def test_after_a_migration_over_the_replica_the_former_disks_are_the_replica():
    tree = store()
    commit(tree, moves.swapped(tree, 100, "alpha", "beta"))
    assert replicas(tree) == [Copy("b", 500, "beta", {"disk": Copied(8)}), None, GAMMA]
    assert records.generations_of(tree, 100) == ["b", "g"]


@pytest.mark.parametrize(
    ("owner", "keep", "left"), [("alpha", False, None), ("alpha", True, BETA), ("beta", False, BETA)]
)
def test_a_removed_job_loses_its_replica_unless_it_is_kept_or_the_guest_failed_over_to_it(owner, keep, left):
    tree = store(owner)
    commit(tree, moves.removed(tree, records.jobs_of(tree, 100)[:1], keep=keep))
    assert jobs(tree) == [("", "gamma", 2), ("", "beta", 3)] and not tree.find("replication-runs/100-0")
    assert replicas(tree) == [None, left, GAMMA]


def test_a_change_is_refused_if_the_jobs_were_edited_meanwhile():
    tree = store()
    operations = moves.moved(tree, 100, "alpha", "beta")
    with pytest.raises(StoreRefusal):
        commit(commit(tree, writes({"replication.cfg": b""})), operations)


@pytest.mark.parametrize(("now_s", "dates"), [(501, [500, 400]), (450, [449, 400]), (300, [299, 298])])
def test_after_the_clock_was_set_back_the_new_replica_is_still_the_latest(now_s, dates):
    tree = commit(store(), writes({"replication.cfg": JOBS + b"\nlocal: 100-2\n\ttarget delta\n"}))
    if operations := records.backdating(tree, records.jobs_of(tree, 100)[2], now_s):
        commit(tree, operations)
    assert [each.time_s for each in replicas(tree)[1:]] == dates


def test_an_unreadable_record_is_no_replica_and_names_no_stale_disk():
    tree = commit(store(), writes({"nodes/beta/copies/100": b"{", "nodes/beta/stale-disks/101": b"{"}))
    commit(tree, records.writing(records.stale_path("beta", 100), Stale(("disk",))))
    assert replicas(tree) == [None, None, GAMMA]
    assert records.stale_on(tree, "beta") == {100: Stale(("disk",)), 101: Stale(())}
