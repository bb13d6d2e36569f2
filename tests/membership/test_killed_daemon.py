"""Real daemons on the loopback engine, killed with SIGKILL in the middle of create and join, and started again."""

from itertools import pairwise
from pathlib import Path

import pytest

from cluster.control.membership_requests import CreateCluster
from tests.membership.daemons import (
    PASSWORD,
    Node,
    begin_join,
    create,
    finished,
    wait_for_death,
)
from tests.membership.daemons import node as node
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


CREATE_DEATHS = [
    "backup_store:after",
    "install_configuration:after",
    "found_cluster:before",
    "found_cluster:after",
    "start_engine:after",
]


def test_killed_while_creating_a_node_is_stand_alone_as_before_and_the_next_try_succeeds(node):
    alpha = node("alpha", 31)
    alpha.start(CREATE_DEATHS[0])
    before = alpha.everything()
    for death, following in pairwise([*CREATE_DEATHS, ""]):
        alpha.client.call(CreateCluster("demo"))
        wait_for_death(alpha)
        alpha.start(following)
        assert alpha.everything() == before, death
        assert "All changes were rolled back" in str(alpha.last_task()["status"]), death
        assert not (alpha.state / "workflow.json").exists() and not (alpha.state / "aside").exists()
    create(alpha)


JOIN_DEATHS = [
    "check_configuration:before",
    "backup_store:after",
    "install_configuration:after",
    "adopt_cluster:after",
    "start_engine:after",
    "store_state:before",
]


def secrets_stay_where_they_belong(*nodes: Node) -> None:
    """The password nowhere, corosync's key in corosync's own file only: not in logs, stores, backups, arguments."""
    key = (nodes[0].state / "corosync" / "authkey").read_bytes()
    for path in (path for each in nodes for path in each.state.rglob("*") if path.is_file()):
        data = path.read_bytes()
        assert PASSWORD.encode() not in data, path
        assert key not in data or path.name == "authkey", path
    for each in nodes:
        assert each.process is not None
        for name in ("cmdline", "environ"):
            data = Path(f"/proc/{each.process.pid}/{name}").read_bytes()
            assert PASSWORD.encode() not in data and key not in data


@pytest.mark.exhaustive
def test_killed_while_joining_both_sides_are_as_before_and_the_next_try_succeeds(node):
    alpha, beta = node("alpha", 11), node("beta", 12)
    alpha.environment = beta.environment = {"PYTHONHASHSEED": "random"}  # processes of their own, for a look at /proc
    alpha.start()
    create(alpha)
    beta.start(JOIN_DEATHS[0])
    before = alpha.everything(), beta.everything()
    for death, following in pairwise([*JOIN_DEATHS, ""]):
        begin_join(beta, alpha)
        wait_for_death(beta)
        beta.start(following)
        wait_until(lambda: not (beta.state / "workflow.json").exists(), f"{death}: taken back")
        assert (alpha.everything(), beta.everything()) == before, death
        assert "All changes were rolled back" in str(beta.last_task()["status"]), death
    begin_join(beta, alpha)
    wait_until(lambda: finished(beta), "joined")
    assert beta.last_task()["status"] == "OK"
    wait_until(lambda: alpha.nodes_online() == beta.nodes_online() == {"alpha", "beta"}, "both see both")
    wait_until(lambda: alpha.files() == beta.files(), "one store")
    secrets_stay_where_they_belong(alpha, beta)


MEMBER_DEATHS = ["write_configuration:before", "write_configuration:after", "cluster_uuid:before"]


def test_a_member_killed_while_it_adds_a_node_adds_it_on_the_next_try(node):
    alpha, beta = node("alpha3", 41), node("beta3", 42)
    alpha.start()
    create(alpha)
    beta.start()
    before = beta.everything()
    for death in MEMBER_DEATHS:
        alpha.stop()
        alpha.start(death)
        begin_join(beta, alpha)
        wait_for_death(alpha)
        wait_until(lambda: finished(beta), f"{death}: the join has ended")
        assert beta.last_task()["status"] != "OK" and beta.everything() == before, death
        alpha.start()
    begin_join(beta, alpha)
    wait_until(lambda: finished(beta), "joined")
    assert beta.last_task()["status"] == "OK"
    wait_until(lambda: alpha.nodes_online() == beta.nodes_online() == {"alpha3", "beta3"}, "both see both")
    wait_until(lambda: alpha.files() == beta.files(), "one store")


def test_killed_when_the_join_was_complete_the_node_is_a_member(node):
    alpha, beta = node("alpha2", 21), node("beta2", 22)
    alpha.start()
    create(alpha)
    beta.start("refresh_certificate:before")
    begin_join(beta, alpha)
    wait_for_death(beta)
    beta.start()
    wait_until(lambda: alpha.nodes_online() == beta.nodes_online() == {"alpha2", "beta2"}, "both see both")
    assert beta.last_task()["status"] == "OK"
    wait_until(lambda: "nodes/beta2/pve-ssl.pem" in alpha.files(), "a certificate of the cluster's")
