"""A release is uploaded to three daemons with simulated hosts, through the API and the command line."""

import os
from dataclasses import replace

import pytest

from cluster.node.host.release_source import ReleaseSource
from cluster.updates.release import KEYRING
from demo.visitor import Refused
from tests.packages.publisher import NEXT, publishing, upload
from tests.scenarios.conftest import demo_of
from tests.scenarios.steps import root_of
from tests.scenarios.updates import ROLLING, SOON_S, ends

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def publisher():
    with publishing() as publisher:
        yield publisher


@pytest.fixture(scope="module")
def archive(publisher):
    return publisher.release(files={"data": os.urandom(3 << 20).hex()})


@pytest.fixture(scope="module")
def cluster():
    with demo_of("loopback", 3, hypervisor="simulated") as here:
        here.form()
        yield here


@pytest.fixture
def alpha(cluster, publisher, archive):
    for node in cluster.nodes.values():
        publisher.install_keyring(root_of(node))
    return cluster.first


def releases(node):
    return [row["release"] for row in node.get("/cluster/updates")]


def test_no_node_keeps_a_release_that_one_node_does_not_trust(cluster, alpha, publisher, archive):
    publisher.add_key("other")
    (root_of(cluster["gamma"]) / KEYRING).write_bytes(publisher.gpg("--export", "other"))
    assert upload(alpha, archive.read_bytes()).startswith("gamma: The release is signed with key")
    assert releases(alpha) == [""] * 3
    assert [file for node in cluster.nodes.values() for file in root_of(node).rglob("*.deb")] == []


def test_another_administrator_and_an_oversized_body_are_refused(alpha):
    alpha.post("/access/users", userid="alice@pve", password="correct horse")
    alpha.put("/access/acl", path="/", users="alice@pve", roles="Administrator")
    alice = replace(alpha, user="alice@pve", password="correct horse", headers={}).sign_in()
    for status, request in (
        (403, lambda: upload(alice, b"")),
        (403, lambda: alice.delete("/cluster/updates/release")),
        (413, lambda: upload(alpha, b"", **{"Content-Length": str(513 << 20)})),
    ):
        with pytest.raises(Refused) as refused:
            request()
        assert refused.value.status == status


def test_the_command_uploads_and_deletes_a_release(cluster, alpha, archive):
    assert f"gamma: verified Quire {NEXT}." in cluster["beta"].tool("pvenode", "release", "upload", archive)
    assert releases(alpha) == [NEXT] * 3
    alpha.tool("pvenode", "release", "delete")
    assert releases(alpha) == [""] * 3


def test_one_rolling_update_installs_it_on_all_nodes(cluster, alpha, archive):
    assert upload(alpha, archive.read_bytes()) == "OK"
    alpha.post(ROLLING, reboot="never")
    run = ends(alpha)
    assert run["state"] == "done" and releases(alpha) == [""] * 3
    for turn in run["nodes"]:
        assert f"Setting up quire ({NEXT})" in str(cluster[turn["node"]].sign_in().task_log(turn["tasks"]["upgrade"]))


def test_a_node_without_the_upload_has_a_warning_until_it_is_uploaded_again(cluster, alpha, publisher):
    def warnings():
        alpha.post(ROLLING, reboot="never")
        run = ends(alpha)
        assert run["state"] == "done"
        return {turn["node"]: turn["warning"] for turn in run["nodes"] if turn["warning"]}

    data = publisher.release(f"{NEXT}2").read_bytes()
    assert upload(alpha, data) == "OK"
    ReleaseSource(root_of(cluster["beta"])).remove()  # as after a reinstallation
    found = warnings()
    assert list(found) == ["beta"] and f"{NEXT}2" in found["beta"]
    assert upload(alpha, data) == "OK"
    assert warnings() == {}


def test_an_offline_node_is_named(cluster, alpha, archive):
    cluster["gamma"].kill()
    cluster.await_online(2, [alpha], SOON_S)
    with pytest.raises(Refused, match="gamma is offline"):
        upload(alpha, archive.read_bytes())
