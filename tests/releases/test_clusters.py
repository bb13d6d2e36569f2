"""Today's daemons start on the cluster that a release wrote (`sample_cluster.py`), and all of it is there and works.

The tests share the cluster and run in order."""

import base64
import json
import tempfile
import time
import tomllib
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.control.store_requests import StoreRead, StoreWrite
from cluster.first_boot import section
from cluster.membership.join import tokens
from cluster.secret import Secret
from demo.partitions import accepts_write
from demo.visitor import eventually
from tests import node_logs
from tests.first_boot.demo_nodes import ANSWER_FILE, PASSWORD, boot, lose, settings_in
from tests.forked_demo import forked_visit
from tests.installer import examples
from tests.installer.examples import files
from tests.releases import before
from tests.releases import sample_cluster as sample
from tests.releases.before import without_new_fields
from tests.releases.sample_cluster import NETWORK, NODE, PAUSED, SCHEDULED, SCHEDULES, snapshots
from tests.scenarios.evidence import ask

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
MEMBERS = ("alpha", "beta", "gamma")
YEAR_S = 365 * 86400


@pytest.fixture(scope="module", params=before.recorded("cluster"))
def cluster(request):
    """The three members, and delta as a new server."""
    with tempfile.TemporaryDirectory(prefix="quire-t") as folder:  # short enough for sockets
        before.unpack(f"{request.param}.cluster.txz", state := Path(folder))
        with forked_visit(state, 4, "loopback", f"{NETWORK}.11", 0, "simulated") as demo, node_logs.reported(state):
            demo.await_online(3, [demo[name] for name in MEMBERS], 60)
            eventually("quorum", lambda: accepts_write(demo.first), 60)
            paths = [f"/nodes/{name}/storage/ceph/status" for name in MEMBERS]
            eventually("Ceph's storage is active", lambda: all(demo.first.get(each)["active"] for each in paths), 60)
            yield demo


@pytest.fixture
def recorded(cluster):
    return json.loads((cluster.state / sample.RESPONSES).read_text())


def succeeds(node, upid):
    assert node.task_end(upid) == "OK", node.task_log(upid)


def test_the_api_returns_what_the_release_returned(cluster, recorded):
    del recorded[SCHEDULES][0]["next-run"], recorded[SCHEDULES][0]["last-snapshot"]  # they change with every run
    assert without_new_fields({path: cluster.first.get(path) for path in recorded}, recorded) == recorded


def test_a_guest_on_ceph_rolls_back_to_its_scheduled_snapshot_and_runs_on_another_node(cluster):
    alpha, beta = cluster["alpha"], cluster["beta"]
    (scheduled,) = snapshots(alpha, PAUSED) - {"manual"}
    succeeds(alpha, alpha.post(f"{NODE}/qemu/{PAUSED}/snapshot/{scheduled}/rollback"))
    assert alpha.get(f"{NODE}/qemu/{PAUSED}/config")["memory"] == "32"
    succeeds(alpha, alpha.post(f"{NODE}/qemu/{PAUSED}/migrate", target="beta"))
    succeeds(beta, beta.post(f"/nodes/beta/qemu/{PAUSED}/status/start"))


def test_ceph_is_still_managed_and_gets_another_osd(cluster):
    alpha = cluster.first
    (beta,) = (each for each in alpha.get("/cluster/ceph/candidates")["nodes"] if each["node"] == "beta")
    empty = {disk["path"]: disk["id"] for disk in beta["disks"] if not disk["obstacle"]}
    assert sorted(empty) == ["/dev/sdd", "/dev/sde"]
    succeeds(alpha, alpha.post("/cluster/ceph/add-disks", disks=empty["/dev/sdd"]))
    (root,) = alpha.get(f"{NODE}/ceph/osd")["root"]["children"]
    states = {host["name"]: [osd["status"] for osd in host["children"]] for host in root["children"]}
    assert states == {"alpha": ["up"], "beta": ["up", "up"], "gamma": ["up"]}


def test_the_installer_accepts_the_answer_file(cluster, tmp_path):
    text = (cluster.state / sample.ANSWERS).read_text().replace(NETWORK, "192.0.2")  # it refuses loopback addresses
    written = files(examples.plan(text), tmp_path)
    assert "192.0.2.14 delta.example.com delta" in written["/etc/hosts"]
    assert "gateway 192.0.2.254" in written["/etc/network/interfaces"]
    assert "nameserver 192.0.2.53" in written["/etc/resolv.conf"]
    assert tomllib.loads(text)["cluster"]["join"] in written[section.PATH]


def renewed(node, settings):
    """The recorded token expires after a month, and the certificate that the file names after two years."""
    stored = ask(node, StoreRead(tokens.PATH))
    rows = json.loads(stored["data"])
    extended = [row | {"expires_s": int(time.time()) + 3600} for row in rows]
    ask(node, StoreWrite(tokens.PATH, json.dumps(extended).encode(), stored["digest"]))
    if time.time() < rows[0]["made_s"] + YEAR_S:
        return settings
    (current,) = (each["pve_fp"] for each in node.get("/cluster/config/join")["nodelist"] if each["name"] == node.name)
    join = json.loads(base64.b64decode(settings.join.reveal())) | {"fingerprint": current}
    return replace(settings, join=Secret(base64.b64encode(json.dumps(join).encode()).decode()))


def test_a_new_server_joins_with_the_answer_file(cluster):
    settings = renewed(cluster.first, settings_in((cluster.state / sample.ANSWERS).read_text()))
    assert "completed. This node is in the cluster office." in boot(cluster, "delta", settings)
    cluster.await_online(4, [cluster.first], 60)
    assert {row["name"]: row["state"] for row in cluster.first.get("/cluster/config/tokens")}["delta"] == "used-up"


def test_a_dead_node_gets_its_recorded_host_settings_for_the_reinstallation(cluster):
    lose(cluster, "gamma")
    eventually("quorum", lambda: accepts_write(cluster.first), 90)
    text = cluster.first.post(ANSWER_FILE, name="gamma", password=PASSWORD, reinstall=1)["content"]
    answers, settings = tomllib.loads(text), settings_in(text)
    assert (answers["global"]["fqdn"], answers["global"]["timezone"]) == (f"gamma.{sample.DOMAIN}", sample.TIME_ZONE)
    assert (answers["network"]["cidr"], answers["network"]["dns"]) == (f"{NETWORK}.13/24", [sample.DNS_SERVER])
    assert "SIMULATED_0001" in str(answers["disk-setup"]) and answers["disk-setup"]["overwrite-uuid"]
    assert {name: getattr(settings, name) for name in sample.CUSTOM} == sample.CUSTOM
    assert [(each.path, each.text) for each in settings.former_files] == [("/etc/fstab", sample.SHARE)]


def test_a_schedule_runs_again_and_deletes_only_its_own_old_snapshot(cluster, recorded):
    """The last test, because the next run is up to a minute after the start."""

    def is_replaced():
        rows = cluster.first.get(f"{NODE}/qemu/{SCHEDULED}/snapshot")
        times_s = [row["snaptime"] for row in rows if row["name"].startswith("often-")]
        return times_s and min(times_s) > recorded[SCHEDULES][0]["last-snapshot"]

    eventually("a new snapshot has replaced the recorded one", is_replaced, 150)
    assert "manual" in snapshots(cluster.first, SCHEDULED)
