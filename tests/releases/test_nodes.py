"""Today's daemon starts on the state that a release wrote (`sample_node.py`), and all of it is there and usable."""

import json
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from demo.visitor import eventually
from tests.forked_demo import forked_visit
from tests.places import own_network
from tests.releases import before
from tests.releases.before import without_new_fields
from tests.releases.sample_node import DELETED, NODE, PASSWORD, PLANNED, POOL, RESPONSES, TRASHED, USER, VM


@pytest.fixture(scope="module", params=before.recorded("node"))
def release(request):
    return request.param


@pytest.fixture(scope="module")
def state(release):
    with tempfile.TemporaryDirectory(prefix="quire-t") as folder:  # short enough for sockets
        before.unpack(f"{release}.node.txz", Path(folder))
        yield Path(folder)


@pytest.fixture(scope="module")
def node(state):
    with forked_visit(state, 1, "loopback", f"{own_network()}.11", 0, "simulated") as demo:
        eventually("local is active", lambda: demo.first.get(f"{NODE}/storage/local/status")["active"], 60)
        yield demo.first


@pytest.fixture
def alice(node):
    return replace(node, user=USER, password=PASSWORD).sign_in()


def test_the_api_returns_what_the_release_returned(state, node):
    recorded = json.loads((state / RESPONSES).read_text())
    # These depend on where and when the node runs.
    del recorded["/storage"][0]["path"], recorded[f"{NODE}/deleted-guests"][0]["used"]
    del recorded[f"{NODE}/deleted-guests"][0]["until"]
    for member in recorded[f"/pools/{POOL}"]["members"]:
        del member["status"]
    assert without_new_fields({path: node.get(path) for path in recorded}, recorded) == recorded


def test_a_trashed_guest_is_restored_with_its_disk_pool_and_permissions(node, alice):
    node.post(f"{NODE}/deleted-guests/{TRASHED}/restore")
    (disk,) = node.get(f"{NODE}/storage/local/content", vmid=TRASHED)
    assert alice.get(f"{NODE}/qemu/{TRASHED}/config")["scsi0"].startswith(f"{disk['volid']},")
    assert TRASHED in [member["vmid"] for member in node.get(f"/pools/{POOL}")["members"]]


def test_permissions_granted_in_advance_let_a_user_create_the_guest(alice):
    assert alice.task_end(alice.post(f"{NODE}/qemu", vmid=PLANNED, name="planned")).startswith(("OK", "WARNINGS"))
    assert alice.get(f"{NODE}/qemu/{PLANNED}/config")["name"] == "planned"


def test_permissions_of_a_deleted_guest_do_not_reach_a_new_one_unnoticed(release, node):
    is_left = release == "0.3.0"  # later releases delete them with the guest
    upid = node.post(f"{NODE}/qemu", vmid=DELETED)
    assert node.task_end(upid) == ("WARNINGS: 1" if is_left else "OK")
    assert any(USER in line for line in node.task_log(upid)) == is_left
    assert is_left or f"/vms/{DELETED}" not in [row["path"] for row in node.get("/access/acl")]
    assert DELETED not in [member["vmid"] for member in node.get(f"/pools/{POOL}")["members"]]


def test_ipam_does_not_reassign_an_address(node):
    assert node.task_end(node.post(f"{NODE}/qemu", vmid=200, net0="virtio,bridge=lan")) == "OK"
    addresses = {row.get("vmid"): row["ip"] for row in node.get("/cluster/sdn/ipams/pve/status")}
    assert addresses[VM] == "10.20.0.100" != addresses[200]


def test_pending_network_changes_can_be_applied(node):
    assert node.task_end(node.put(f"{NODE}/network")) == node.task_end(node.put("/cluster/sdn")) == "OK"
    assert "vmbr2" in [row["bridge"] for row in node.get(f"{NODE}/bridges")]
    assert [row["vnet"] for row in node.get("/cluster/sdn/vnets", running=1)] == ["draft", "lan"]
