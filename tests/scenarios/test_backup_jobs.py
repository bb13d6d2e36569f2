"""Backup jobs as programs use them, and the rescue from what they wrote: real daemons and folders, pretended guests."""

from __future__ import annotations

import stat
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from proxmoxer import ProxmoxAPI

from demo.visitor import Visit, eventually
from tests.scenarios.ansible import Ansible
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400), pytest.mark.filterwarnings("ignore:Unverified HTTPS request")]

SOON_S = 120.0
NEVER = "2100-01-01 21:00"


@pytest.fixture(scope="module")
def nas(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("nas")


@pytest.fixture(scope="module")
def visit(nas: Path) -> Iterator[Visit]:
    """alpha and beta are a cluster with a machine each; gamma stands alone."""
    with demo_of("loopback", 3) as visit:
        alpha, beta = visit["alpha"], visit["beta"]
        visit.create()
        visit.join("beta")
        alpha.put("/cluster/jobs/drill", enabled=0)
        alpha.post("/storage", storage="nas", type="dir", path=str(nas), content="backup", shared=1)
        for node, vmid in ((alpha, 100), (beta, 101)):
            made = node.post(f"/nodes/{node.name}/qemu", vmid=vmid, name=f"on-{node.name}", scsi0="local:0.01")
            assert node.task_end(made) == "OK"
        eventually("alpha knows both", lambda: len(alpha.get("/cluster/backup-info/not-backed-up")) == 2, SOON_S)
        yield visit


def run_now(visit: Visit, job_id: str) -> dict[str, str]:
    """→ how it ended on each node."""
    eventually("beta knows the job", lambda: visit["beta"].get(f"/cluster/backup/{job_id}"), SOON_S)
    begun = visit["alpha"].post(f"/cluster/backup/{job_id}/run")
    return {each["node"]: each.get("error") or visit[each["node"]].task_end(each["upid"]) for each in begun}


def test_proxmoxer_makes_a_job_and_ansible_changes_and_reads_it(visit: Visit) -> None:
    where = urlsplit(visit["alpha"].url)
    proxmox = ProxmoxAPI(where.hostname, port=where.port, user=visit.user, password=visit.password, verify_ssl=False)
    more = {"prune-backups": "keep-last=3", "exclude-path": ["/a", "/b c"], "fleecing": "1", "comment": "Büro: 100%"}
    proxmox.cluster.backup.post(id="weekly", schedule=NEVER, storage="nas", mode="stop", vmid=100, **more)
    assert proxmox.cluster("backup-info/not-backed-up").get() == [{"vmid": 101, "type": "qemu", "name": "on-beta"}]
    ansible, wanted = Ansible(visit), {"vm_name": "on-beta", "backup_id": "weekly", "state": "present"}
    assert ansible.run("proxmox_backup_schedule", **wanted)["changed"]
    (told,) = ansible.run("proxmox_backup_info", vm_id="101")["backup_info"]
    assert (told["id"], told["mode"], told["enabled"], told["next-run"][:4]) == ("weekly", "stop", 1, "2100")
    job = proxmox.cluster.backup("weekly").get()
    assert {key: job[key] for key in more} == more | {"prune-backups": {"keep-last": 3}, "fleecing": {"enabled": 1}}
    (_first, second) = proxmox.cluster.backup("weekly").included_volumes.get()["children"]
    assert [(each["id"], each["included"]) for each in second["children"]] == [("101:scsi0", 1)]
    assert proxmox.cluster.jobs("schedule-analyze").get(schedule="sat UTC", starttime=0, iterations=1) == [
        {"timestamp": 172_800, "utc": "Sat Jan  3 00:00:00 1970"}
    ]
    proxmox.cluster.backup("weekly").delete()
    assert proxmox.cluster.backup.get() == []


def test_a_job_that_fails_on_one_node_is_an_alert_on_the_other_until_it_is_disabled(visit: Visit, nas: Path) -> None:
    alpha = visit["alpha"]
    alpha.post("/storage", storage="near", type="dir", path=str(nas), content="backup", nodes="alpha")
    alpha.post("/cluster/backup", id="astray", schedule=NEVER, storage="near", vmid=101)

    def alerts() -> list[str]:
        return [each["sentence"] for each in alpha.get("/cluster/alerts/current") if each["kind"] == "backup-failed"]

    (ended,) = run_now(visit, "astray").values()
    (alert,) = eventually("the alert", alerts, SOON_S)
    assert ended == "job errors" and alert.startswith("The backup job astray failed on beta: ")
    assert "not available on node 'beta'" in alert
    visit["beta"].put("/cluster/backup/astray", enabled=0)
    eventually("it is over", lambda: not alerts(), SOON_S)
    alpha.delete("/storage/near")


def test_a_new_node_rescues_the_cluster_from_a_job_and_restores_a_guest(visit: Visit, nas: Path) -> None:
    """The last test: it ends the cluster."""
    alpha, gamma = visit["alpha"], visit["gamma"]
    alpha.post("/access/users", userid="alice@pve", password="correct horse")
    alpha.post("/cluster/backup", id="nightly", schedule=NEVER, storage="nas", all=1, **{"cluster-store": 1})
    assert run_now(visit, "nightly") == {"alpha": "OK", "beta": "OK"}
    copies = eventually("both copies", lambda: len(found := list(nas.glob("dump/quire-*.gz"))) == 2 and found, SOON_S)
    assert {stat.S_IMODE(each.stat().st_mode) for each in copies} == {0o600}
    for lost in (alpha, visit["beta"]):
        lost.kill()

    def rescue(*more: str) -> str:
        ran = gamma.command(sys.executable, "-m", "quire", "rescue", str(nas), "--socket", gamma.socket, *more)
        assert ran.returncode == 0, ran.stderr
        return ran.stdout

    assert "100 (from alpha), 101 (from beta)" in rescue("--dry-run")
    assert gamma.get("/cluster/backup") == []
    assert "on this standalone node" in rescue()
    eventually("root signs in again", gamma.sign_in, SOON_S)
    assert gamma.post("/access/ticket", username="alice@pve", password="correct horse")["username"] == "alice@pve"
    assert "nightly" in [each["id"] for each in gamma.get("/cluster/backup")]
    (backup,) = eventually("nas is there", lambda: gamma.get("/nodes/gamma/storage/nas/content", vmid=101), SOON_S)
    assert gamma.task_end(gamma.post("/nodes/gamma/qemu", vmid=101, archive=backup["volid"], force=1)) == "OK"
    assert gamma.task_end(gamma.post("/nodes/gamma/qemu/101/status/start")) == "OK"
    assert gamma.task_end(gamma.post("/cluster/config", clustername="again")) == "OK"
