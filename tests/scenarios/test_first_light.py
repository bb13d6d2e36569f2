"""The main job through the public interfaces, on both engines: create, join, kill, come back; every view agrees."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from cluster.control import store_requests
from demo.availability import SOON_S, runs_on
from demo.sample_guests import Guest, create_all
from demo.visitor import DEMO, PVECM, Refused, Visit, eventually
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask
from tests.scenarios.healing import await_one_store
from tests.waiting import DEADLINE_S

NAMES = ["alpha", "beta", "gamma"]
QUORUM_FACTS = (
    "Nodes",
    "Node ID",
    "Ring ID",
    "Quorate",
    "Expected votes",
    "Highest expected",
    "Total votes",
    "Quorum",
)

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def office(engine: str) -> Iterator[Visit]:
    """Three nodes that were stand-alone and became one cluster. The tests below leave it whole."""
    with demo_of(engine, 3, program=DEMO) as visit:
        with pytest.raises(Refused) as alone:
            visit.first.get("/cluster/config/join")
        assert alone.value.status == 424
        visit.form()
        visit.await_online(3, list(visit.nodes.values()), 60)
        yield visit


def test_every_node_lists_all_three_and_is_quorate(office: Visit) -> None:
    for node in office.nodes.values():
        rows = node.get("/cluster/status")
        assert (rows[0]["type"], rows[0]["quorate"], rows[0]["nodes"]) == ("cluster", 1, 3)
        assert sorted(row["name"] for row in rows[1:]) == NAMES
        assert [row["name"] for row in rows[1:] if row["local"]] == [node.name]


def test_every_node_has_the_same_configuration(office: Visit) -> None:
    await_one_store(office.nodes.values(), 60)
    files = [ask(node, store_requests.StoreRead("corosync.conf")) for node in office.nodes.values()]
    # The store's revision may advance between two reads, because the daemons write other files.
    assert len({(file["data"], file["version"]) for file in files}) == 1
    assert [name for name in NAMES if f"name: {name}".encode() in files[0]["data"]] == NAMES


def test_a_second_create_is_refused_in_words(office: Visit) -> None:
    with pytest.raises(Refused) as refused:
        office.first.post("/cluster/config", clustername="again")
    assert "cluster" in refused.value.message.lower()


def test_pvecm_agrees_with_the_api_on_every_node(office: Visit) -> None:
    for node in office.nodes.values():
        status = node.pvecm("status")
        assert status.returncode == 0, status.stderr
        assert re.search(r"^Quorate: +Yes$", status.stdout, re.MULTILINE)
        assert re.search(r"^Total votes: +3$", status.stdout, re.MULTILINE)
        assert re.search(r"^Config Version: +3$", status.stdout, re.MULTILINE)
        nodes = node.pvecm("nodes")
        assert nodes.returncode == 0, nodes.stderr
        assert sorted(re.findall(r"^ +\d+ +\d+ +(\w+)(?: \(local\))?$", nodes.stdout, re.MULTILINE)) == NAMES


def test_corosyncs_own_tools_agree_with_pvecm(office: Visit, engine: str) -> None:
    """Without corosync there is nothing to ask but pvecm, on every node."""
    tool = ["corosync-quorumtool", "-siH"] if engine == "corosync" else [PVECM, "--socket", "", "status"]
    for node in office.nodes.values():
        theirs = node.command(*(word or node.socket for word in tool)).stdout
        ours = node.pvecm("status").stdout
        for fact in QUORUM_FACTS:
            line = re.compile(rf"^{fact}: +(\S+)", re.MULTILINE)
            assert line.findall(ours)[:1] == line.findall(theirs)[:1] != [], fact
        if engine == "corosync":
            assert node.command("corosync-cfgtool", "-n").stdout.count("reachable") == 2


def test_what_one_node_writes_survives_the_death_of_all_three_daemons(office: Visit) -> None:
    ask(office["alpha"], store_requests.StoreWrite("notes.cfg", b"kept\n"))
    version = ask(office["alpha"], store_requests.StoreRead("notes.cfg"))["version"]

    def read_everywhere() -> set[tuple[bytes, int]]:
        files = [ask(node, store_requests.StoreRead("notes.cfg")) for node in office.nodes.values()]
        return {(file["data"], file["version"]) for file in files}

    eventually("the same bytes and version everywhere", lambda: read_everywhere() == {(b"kept\n", version)}, DEADLINE_S)
    for node in office.nodes.values():
        node.kill()
    for node in office.nodes.values():
        node.start_again()
    office.await_online(3, list(office.nodes.values()), 60)
    await_one_store(office.nodes.values(), 60)  # online comes first, and the last second is shown once they agree
    assert read_everywhere() == {(b"kept\n", version)}
    ask(office["beta"], store_requests.StoreWrite("notes.cfg", b"and still writable\n"))
    assert ask(office["beta"], store_requests.StoreRead("notes.cfg"))["version"] > version


def test_a_killed_node_goes_offline_fails_over_and_rejoins(office: Visit) -> None:
    others = [office["alpha"], office["beta"]]
    office.first.post(
        "/storage", storage="shared", type="dir", path=office.state / "shared", content="images", shared=1
    )
    eventually("the storage is active", lambda: office["gamma"].get("/nodes/gamma/storage/shared/status")["active"], 30)
    small = {"node": 2, "cores": 1, "memory_mib": 64, "disk_gib": 1, "tags": "test"}
    guests = [Guest(100, "web", "qemu", storage="shared", **small), Guest(101, "dns", "lxc", **small)]
    create_all(office, NAMES, guests)
    office.first.post("/cluster/ha/resources", sid="vm:100")
    eventually("HA manages the VM", lambda: runs_on(office.first, 100) == "gamma", SOON_S)

    office["gamma"].kill()
    office.await_online(2, others, 10)
    assert office["alpha"].get("/cluster/status")[0]["quorate"] == 1
    eventually("the VM fails over", lambda: runs_on(office.first, 100) in ("alpha", "beta"), SOON_S, pause_s=0.5)

    office["gamma"].start_again()
    office.await_online(3, list(office.nodes.values()), 30)
    status = "/nodes/gamma/lxc/101/status/current"
    eventually("the container starts at boot", lambda: office["gamma"].get(status)["status"] == "running", SOON_S)
