"""Real daemons on the loopback engine: a node that is renamed begins anew under its new name, with all it had."""

from __future__ import annotations

import contextlib
from pathlib import Path

import pytest
from cryptography import x509

from cluster.cli.task import follow
from cluster.control.membership_requests import JoinInfo, Plan, Rename
from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreList
from cluster.control.task_requests import TaskList, TaskStatus
from cluster.errors import QuireError
from cluster.node.certificates.certificate_authority import fingerprint
from demo.visitor import eventually
from tests.membership.daemons import Node
from tests.node.trio import SOON_S, finish, one_store, read, trio, write
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


def seen(node: Node, names: set[str]) -> bool:
    with contextlib.suppress(QuireError):
        return node.nodes_online() == names
    return False


def fingerprints(node: Node) -> dict[str, str]:
    return {row["name"]: row["pve_fp"] for row in node.client.call(JoinInfo())["nodelist"]}


def test_a_renamed_node_is_itself_under_its_new_name_and_back_again(made_trio: Path, tmp_path: Path) -> None:
    with trio(made_trio, tmp_path) as nodes:
        alpha, _, gamma = nodes
        write(alpha, "nodes/gamma/config", "description: kept")
        joined = [task["upid"] for task in gamma.client.call(TaskList()) if task["type"] == "clusterjoin"]
        plan = alpha.client.call(Plan(Rename("delta", "gamma")))
        assert plan["obstacle"] == "" and seen(alpha, {"alpha", "beta", "gamma"})

        assert finish(alpha, alpha.client.call(Rename("delta", "gamma"))["upid"]) == "OK"
        wait_until(lambda: all(seen(node, {"alpha", "beta", "delta"}) for node in nodes), "all see delta")
        assert gamma.process is not None and gamma.process.poll() is None  # the same process, begun anew
        wait_until(lambda: one_store(nodes), "the three agree")
        assert read(gamma, "nodes/delta/config") == "description: kept"
        certified = wait_for_certificate(gamma, "delta")
        wait_until(lambda: fingerprints(alpha)["delta"] == certified, "alpha tells the new certificate")
        assert "gamma" not in fingerprints(alpha)
        renamed = [task["upid"] for task in gamma.client.call(TaskList()) if task["type"] == "clusterjoin"]
        assert renamed == [upid.replace("UPID:gamma:", "UPID:delta:") for upid in joined]

        write(alpha, "nodes/gamma/lrm_status", "{}")  # as the HA agent does until the restart
        gamma.stop()
        gamma.start()  # still by the name it is started with, which is not its own any more
        wait_until(lambda: seen(gamma, {"alpha", "beta", "delta"}), "delta is back")

        wait_until(lambda: "gamma" not in str(alpha.client.call(StoreList("nodes"))), "nodes/gamma is gone")
        upid = gamma.client.call(Rename("gamma", "delta"))["upid"]  # asked of itself
        assert finish_while_it_begins_anew(gamma, upid, upid.replace("UPID:delta:", "UPID:gamma:")) == "OK"
        wait_until(lambda: all(seen(node, {"alpha", "beta", "gamma"}) for node in nodes), "all see gamma")
        assert follow({}, gamma.client, upid) == 0  # pvecm has only the UPID with the former name
        wait_until(lambda: one_store(nodes), "the three agree")
        assert finish(alpha, alpha.client.call(Rename("office"))["upid"]) == "OK"
        wait_until(lambda: gamma.client.call(JoinInfo())["totem"]["cluster_name"] == "office", "gamma knows")


def finish_while_it_begins_anew(node: Node, *upids: str) -> str:
    """It does so as soon as the task has ended: for a moment it answers nobody, and then its tasks have its name."""
    told: dict[str, str] = {}

    def ended() -> bool:
        for upid in upids:
            with contextlib.suppress(QuireError):
                told.update(node.client.call(TaskStatus(upid)))
        return told.get("end_time_s") is not None

    wait_until(ended, upids[0])
    return told["status"]


def wait_for_certificate(node: Node, name: str) -> str:
    """The fingerprint of a certificate that is for this name and served."""

    def served() -> str:
        pem = read(node, f"nodes/{name}/pve-ssl.pem").encode()  # at first the former name's, moved with its folder
        own = next(one for one in node.client.call(Status())["cluster"]["nodes"] if one["local"])
        is_for_it = name in x509.load_pem_x509_certificate(pem).subject.rfc4514_string()
        return own["fingerprint"] if is_for_it and own["fingerprint"] == fingerprint(pem) else ""

    return eventually("the certificate is served", served, SOON_S)
