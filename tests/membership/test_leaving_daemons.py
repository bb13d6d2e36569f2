"""Real daemons on the loopback engine that leave their cluster, are removed from it, and come back."""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.control.membership_requests import (
    FormerStores,
    JoinInfo,
    LeaveCluster,
    RemovalPlan,
    RemoveNode,
    UndoJoin,
    UndoRemoval,
)
from cluster.control.session_requests import CheckTicket, Login
from cluster.control.store_requests import StoreWrite
from cluster.errors import Conflict, NoQuorum, NotFound, NotInCluster, Unauthenticated, Unavailable
from cluster.membership import roles
from cluster.membership.removal import tombstone
from tests.membership.daemon_pair import pair as pair
from tests.membership.daemon_pair import state
from tests.membership.daemons import PASSWORD, Node
from tests.node.trio import finish, join
from tests.node.trio import trio as woken
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow]


def leave(node: Node, **wishes: bool) -> str:
    return finish(node, node.client.call(LeaveCluster(**wishes))["upid"])


def write(node: Node, text: str) -> None:
    node.client.call(StoreWrite("datacenter.cfg", text.encode(), user="root@pam"))


def has_a_problem(node: Node) -> bool:
    with contextlib.suppress(Unavailable):
        return bool(state(node)["problem"])
    return False


@pytest.fixture
def trio(made_trio: Path, tmp_path: Path) -> Iterator[list[Node]]:
    """alpha, beta and gamma in one cluster."""
    with woken(made_trio, tmp_path) as nodes:
        yield nodes


def test_a_node_leaves_keeps_its_content_and_comes_back_under_its_name(trio):
    alpha, beta, gamma = trio
    write(alpha, "keyboard: de\n")
    ticket = alpha.client.call(Login("root@pam", PASSWORD))["ticket"]
    gamma.client.call(CheckTicket(ticket))
    assert leave(gamma) == "OK"
    assert state(gamma)["name"] == "" and state(gamma)["store"]["writable"]
    with pytest.raises(NotInCluster):
        gamma.client.call(JoinInfo())
    files = gamma.files()
    assert files["datacenter.cfg"] == b"keyboard: de\n"
    assert "corosync.conf" not in files and not [path for path in files if path.startswith("nodes/alpha")]
    assert (
        not list((gamma.state / "corosync").glob("corosync.conf")) and not (gamma.state / "corosync/authkey").exists()
    )
    with pytest.raises(Unauthenticated):
        gamma.client.call(CheckTicket(ticket))
    own = gamma.client.call(Login("root@pam", PASSWORD))["ticket"]
    with pytest.raises(Unauthenticated):
        alpha.client.call(CheckTicket(own))
    write(gamma, "keyboard: fr\n")
    for node in (alpha, beta):
        wait_until(lambda node=node: node.nodes_online() == {"alpha", "beta"}, "the two others go on")
    write(beta, "keyboard: en-us\n")
    assert join(gamma, beta) == "OK"
    wait_until(lambda: alpha.nodes_online() == {"alpha", "beta", "gamma"}, "gamma is back")
    assert gamma.files()["datacenter.cfg"] == b"keyboard: en-us\n"


@pytest.mark.parametrize("point", ["", "remove_configuration:after", "restore_store:after"])
def test_a_join_is_undone_and_the_node_is_what_it_was_before(pair, point):
    alpha, beta = pair
    write(beta, "keyboard: fr\n")
    before = beta.everything()
    assert join(beta, alpha) == "OK"
    assert beta.client.call(FormerStores())["joined"]["cluster"] == "demo"
    if point:
        beta.stop()
        beta.start(dies_at=point)
        wait_until(lambda: state(beta)["store"]["writable"], "beta is back")
        beta.client.call(UndoJoin())
        assert beta.process is not None
        beta.process.wait(30)
        beta.is_ready = lambda: has_a_problem(beta)
        beta.start()
    assert finish(beta, beta.client.call(UndoJoin())["upid"]) == "OK"
    assert beta.everything() == before and state(beta)["name"] == ""
    wait_until(lambda: alpha.nodes_online() == {"alpha"}, "alpha goes on alone")
    with pytest.raises(NotFound):
        beta.client.call(UndoJoin())
    assert beta.client.call(FormerStores())["copies"]
    assert join(beta, alpha) == "OK"


def test_a_daemon_killed_while_removing_or_taking_that_back_finishes_on_the_next_try(trio):
    alpha, beta, gamma = trio
    gamma.stop()
    removal, undoing = RemoveNode("gamma"), UndoRemoval("gamma")
    for point, request, left in [
        ("commit_removal:after", removal, False),
        ("store_clean:before", undoing, False),
        ("commit_removal:before", removal, True),
        ("store_clean:after", undoing, True),
    ]:
        alpha.stop()
        alpha.start(dies_at=point)
        wait_until(lambda: alpha.nodes_online() == {"alpha", "beta"}, "both are here")
        wait_until(lambda: state(alpha)["store"]["writable"], "alpha writes")
        with pytest.raises(Unavailable):  # the connection ends with the daemon
            alpha.client.call(request, timeout_s=30)
        assert alpha.process is not None
        alpha.process.wait(30)
        alpha.start()
        assert ("gamma" in {node["name"] for node in state(alpha)["nodes"]}) is left, point
        with contextlib.suppress(NotFound, Conflict):  # it is done already
            alpha.client.call(request, timeout_s=30)
        listed = {"alpha", "beta"} | ({"gamma"} if request is undoing else set())
        wait_until(lambda listed=listed: {node["name"] for node in state(beta)["nodes"]} == listed, point)
    gamma.start()
    wait_until(lambda: gamma.nodes_online() == {"alpha", "beta", "gamma"}, "gamma is back")
    write(gamma, "keyboard: de\n")


def test_two_leave_one_after_the_other_and_the_last_ends_the_cluster_by_force(trio):
    alpha, beta, gamma = trio
    for node in (alpha, beta):
        ended = leave(node)
        assert ended == "OK", ended
    write(gamma, "keyboard: de\n")
    assert "last node" in leave(gamma)
    assert leave(gamma, force=True).startswith("WARNINGS")
    assert [state(node)["name"] for node in trio] == ["", "", ""]


def test_a_removed_node_says_so_is_read_only_also_after_a_restart_and_may_leave_and_return(trio):
    alpha, beta, gamma = trio
    assert alpha.client.call(RemovalPlan("gamma"))["after"]["expected_votes"] == 2
    for wrong, error in (("alpha", Conflict), ("delta", NotFound)):
        with pytest.raises(error):
            alpha.client.call(RemoveNode(wrong))
    assert alpha.client.call(RemoveNode("gamma"), timeout_s=30) == {"warnings": []}
    wait_until(lambda: "removed from the cluster demo" in state(gamma)["problem"], "gamma says so")
    wait_until(lambda: not state(gamma)["store"]["writable"], "gamma is read-only")
    write(beta, "keyboard: de\n")
    gamma.stop()
    gamma.is_ready = lambda: has_a_problem(gamma)
    gamma.start()
    assert "removed from the cluster demo" in state(gamma)["problem"]
    assert leave(gamma) == "OK"
    assert join(gamma, alpha) == "OK"
    assert gamma.files()["datacenter.cfg"] == b"keyboard: de\n"


def test_a_live_node_whose_removal_is_taken_back_at_once_is_a_member_again(trio):
    alpha, _, gamma = trio
    alpha.client.call(RemoveNode("gamma"), timeout_s=30)
    wait_until(lambda: "removed from the cluster demo" in state(gamma)["problem"], "gamma says so")
    alpha.client.call(UndoRemoval("gamma"), timeout_s=30)
    wait_until(lambda: alpha.nodes_online() == {"alpha", "beta", "gamma"}, "gamma is back")
    wait_until(lambda: state(gamma)["store"]["writable"], "gamma writes")
    assert not state(gamma)["problem"]


def test_of_two_live_nodes_one_removes_the_other_and_can_still_write(trio):
    alpha, beta, gamma = trio
    for name in ("gamma", "beta"):
        alpha.client.call(RemoveNode(name), timeout_s=30)
    wait_until(lambda: state(alpha)["store"]["writable"], "alpha alone is the majority")
    write(alpha, "keyboard: de\n")
    assert [node["name"] for node in state(alpha)["nodes"]] == ["alpha"]


def test_a_dead_node_is_removed_and_leaving_without_quorum_needs_force(trio):
    alpha, beta, gamma = trio
    gamma.stop()
    wait_until(lambda: alpha.nodes_online() == {"alpha", "beta"}, "gamma is gone")
    alpha.client.call(RemoveNode("gamma"), timeout_s=30)
    wait_until(lambda: len(state(beta)["nodes"]) == 2, "beta knows")
    # A later node named beta would inherit the role, or be refused as an unfinished replacement.
    past = {
        roles.witness_path("beta"): b"",
        tombstone.stone_path("beta"): tombstone.write(tombstone.Tombstone("beta", 9, 1, {}, 0, "", replaced=True)),
    }
    for path, data in past.items():
        alpha.client.call(StoreWrite(path, data))
    beta.stop()
    wait_until(lambda: not state(alpha)["store"]["writable"], "alpha has lost its quorum")
    assert "Use force" in leave(alpha)
    assert leave(alpha, force=True).startswith("WARNINGS")
    assert past.keys().isdisjoint(alpha.files())
    assert state(alpha)["name"] == "" and state(alpha)["store"]["writable"]
    beta.is_ready = lambda: has_a_problem(beta)  # it comes back to a cluster whose other node is none of it any more
    beta.start()
    assert "separated from the cluster" in state(beta)["problem"]


@pytest.mark.parametrize("point", ["commit_removal:after", "remove_configuration:after", "separate_store:after"])
def test_a_daemon_killed_while_leaving_finishes_by_leaving_again(trio, point):
    alpha, _, gamma = trio
    gamma.stop()
    gamma.start(dies_at=point)
    wait_until(lambda: gamma.nodes_online() == {"alpha", "beta", "gamma"}, "gamma is back")
    gamma.client.call(LeaveCluster())
    assert gamma.process is not None
    gamma.process.wait(30)
    gamma.is_ready = lambda: has_a_problem(gamma)
    gamma.start()
    wait_until(lambda: "removed from the cluster demo" in state(gamma)["problem"], "gamma says so")
    assert leave(gamma) == "OK"
    assert state(gamma)["name"] == "" and alpha.nodes_online() == {"alpha", "beta"}


def test_a_machine_that_was_removed_while_off_learns_it_at_its_start_and_comes_back_once_that_is_undone(trio):
    alpha, beta, gamma = trio
    key = gamma.state / "corosync/authkey"
    former = key.read_bytes()
    gamma.stop()
    wait_until(lambda: alpha.nodes_online() == {"alpha", "beta"}, "gamma is gone")
    alpha.client.call(RemoveNode("gamma"), timeout_s=30)
    for node in (alpha, beta):
        own = node.state / "corosync/authkey"
        wait_until(lambda own=own: own.read_bytes() != former, "the key it knew is replaced")
    gamma.is_ready = lambda: has_a_problem(gamma)
    gamma.start()
    assert "removed from the cluster demo" in state(gamma)["problem"]
    assert key.read_bytes() == former and not state(gamma)["store"]["writable"]
    assert alpha.client.call(UndoRemoval("gamma"), timeout_s=30) == {"warnings": []}
    wait_until(lambda: alpha.nodes_online() == {"alpha", "beta", "gamma"}, "gamma is back")
    wait_until(lambda: state(gamma)["store"]["writable"], "gamma writes")
    assert key.read_bytes() != former and not state(gamma)["problem"]


def test_a_machine_told_of_its_removal_leaves_without_force_and_keeps_that_through_restarts(trio):
    alpha, beta, gamma = trio
    gamma.stop()
    wait_until(lambda: alpha.nodes_online() == {"alpha", "beta"}, "gamma is gone")
    alpha.client.call(RemoveNode("gamma"), timeout_s=30)
    gamma.is_ready = lambda: has_a_problem(gamma)
    for _ in range(2):
        gamma.start()
        assert "removed from the cluster demo" in state(gamma)["problem"]
        gamma.stop()
    gamma.start()
    assert leave(gamma) == "OK"
    assert join(gamma, beta) == "OK"
    assert not state(gamma)["problem"]


def test_a_copy_of_a_member_under_another_name_says_what_it_is_and_can_join_as_itself(pair, tmp_path):
    """As a machine that was cloned with its disk: on its page, and to whoever writes."""
    alpha, _ = pair
    alpha.stop()
    shutil.copytree(alpha.state, tmp_path / "delta", ignore=shutil.ignore_patterns("*.sock"))
    alpha.start()
    delta = Node("delta", 104, tmp_path)
    pair.append(delta)
    delta.start_without_waiting()
    wait_until(lambda: has_a_problem(delta), "delta says what it is")
    said = state(delta)["problem"]
    assert "named delta" in said and "alpha" in said and "run Leave cluster on it" in said
    with pytest.raises(NoQuorum) as refused:
        write(delta, "keyboard: de\n")
    assert said in refused.value.message
    assert leave(delta) == "OK"
    assert join(delta, alpha) == "OK"
    assert [node["name"] for node in state(alpha)["nodes"]] == ["alpha", "delta"]
