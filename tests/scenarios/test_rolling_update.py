"""Rolling updates and evacuation on three daemons with simulated hosts. `tests/hosts/` has real apt and reboots."""

import time

import pytest

from demo.machines import Machine
from demo.visitor import Refused, eventually
from tests.scenarios.conftest import demo_of
from tests.scenarios.updates import ROLLING, SOON_S, ends, reaches

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def cluster():
    with demo_of("loopback", 3, hypervisor="simulated") as here:
        here.form()
        for vmid, name in ((100, "alpha"), (101, "beta")):
            create(here[name], vmid, start=1)
        yield here


def create(node, vmid, **settings):
    machine = Machine(node, vmid)
    machine.done(node.post(f"/nodes/{node.name}/qemu", vmid=vmid, memory=64, scsi0="local:0.01", **settings))
    return machine


def steps(run):
    return {each["node"]: each["step"] for each in run["nodes"]}


def guests(node):
    return {row["vmid"]: (row["node"], row["status"]) for row in node.get("/cluster/resources", type="vm")}


def test_a_scheduled_update_waits_blocks_another_and_can_be_canceled(cluster):
    alpha = cluster.first
    with pytest.raises(Refused, match="within the next year"):
        alpha.post(ROLLING, start=1000)
    alpha.post(ROLLING, start=int(time.time()) + 3600)
    with pytest.raises(Refused, match="has not finished"):
        alpha.post(ROLLING)
    alpha.put(ROLLING, command="cancel")
    assert set(steps(ends(alpha)).values()) == {"waiting"}


def test_it_pauses_resumes_and_survives_the_restart_of_its_starter(cluster):
    alpha, beta, gamma = cluster.nodes.values()
    assert {(row["packages"], row["security"]) for row in alpha.get("/cluster/updates")} == {(3, 2)}
    alpha.post(ROLLING, start=int(time.time()) + 1)
    reaches(alpha, lambda run: steps(run)["beta"] in ("upgrade", "reboot"))
    with pytest.raises(Refused, match="Pause the update first"):
        alpha.put(ROLLING, command="cancel")
    alpha.put(ROLLING, command="pause")
    assert ends(alpha)["state"] == "paused"

    alpha.kill()
    cluster.await_online(2, [beta, gamma], SOON_S)
    with pytest.raises(Refused, match="Without beta the cluster loses quorum"):
        gamma.post(ROLLING, nodes="beta")
    assert not gamma.get("/nodes/beta/power-plan", command="reboot")["keeps_quorum"]
    alpha.start_again()
    cluster.await_online(3, [alpha, beta, gamma], SOON_S)
    alpha.put(ROLLING, command="resume")
    reaches(beta, lambda run: steps(run)["alpha"] == "reboot")
    alpha.kill()
    alpha.start_again()

    assert steps(ends(beta)) == dict.fromkeys(("beta", "gamma", "alpha"), "done")
    assert {vmid: node for vmid, (node, _) in guests(beta).items()} == {100: "alpha", 101: "beta"}
    assert {(row["packages"], row["reboot_required"]) for row in beta.get("/cluster/updates")} == {(0, False)}
    beta.post(ROLLING)
    assert set(steps(ends(beta)).values()) == {"skipped"}


def test_a_guest_that_cannot_migrate_is_named_and_no_reboot_risks_it_or_quorum(cluster):
    alpha, beta, gamma = cluster.nodes.values()
    alpha.post("/storage", storage="own", type="dir", path=cluster.state / "own", content="images", nodes="gamma")
    eventually("it is active", lambda: gamma.get("/nodes/gamma/storage/own/status")["active"], SOON_S)
    machine = create(gamma, 102, scsi1="own:0.01", start=1)
    (guest,) = alpha.get("/cluster/updates/plan", nodes="gamma")[0]["guests"]
    assert (guest["vmid"], guest["target"]) == (102, "") and "own" in guest["hindrances"][0]["cause"]
    assert alpha.get("/nodes/gamma/power-plan", command="reboot")["guests"][0]["effect"] == "Shuts down and stays off."

    alpha.post(ROLLING, nodes="gamma", reboot="always")
    assert "these guests still run on it: 102" in ends(alpha)["message"] and machine.state() == "running"
    eventually("an alert", lambda: "Stopped at gamma" in str(alpha.get("/cluster/alerts/current")), SOON_S)
    machine.do("status/stop")
    beta.kill()
    cluster.await_online(2, [alpha, gamma], SOON_S)
    eventually("it resumes", lambda: [alpha.put(ROLLING, command="resume")], SOON_S)
    assert steps(reaches(alpha, lambda run: "Wait for beta to return" in run["message"])) == {"gamma": "reboot"}
    beta.start_again()
    assert ends(alpha)["state"] == "done"


def test_a_removal_is_refused_for_a_stuck_guest_and_then_moves_guests_and_replication_jobs(cluster):
    alpha, _, gamma = cluster.nodes.values()
    create(gamma, 103, start=1)
    alpha.post("/cluster/ha/resources", sid="vm:103")
    alpha.post("/cluster/ha/rules", rule="pin", type="node-affinity", resources="vm:103", nodes="gamma,beta", strict=1)
    alpha.post("/cluster/replication", id="100-0", type="local", target="gamma", schedule="3:00", comment="50% ü")
    path = "/cluster/config/nodes/gamma"
    assert "cannot be migrated: 102" in alpha.task_end(alpha.post(f"{path}/removal", evacuate=1))
    assert guests(alpha)[103][0] == "gamma" and not alpha.get("/nodes/gamma/placement")["maintenance"]

    Machine(gamma, 102).done(gamma.delete("/nodes/gamma/qemu/102"))
    gamma.post("/nodes/gamma/storage/own/content", vmid=999, filename="vm-999-disk-0.raw", size="1M")
    plan = alpha.pvecm("delnode", "gamma", "--evacuate", "--dry-run").stdout
    assert "guest 103: beta" in plan and "job 100-0: beta" in plan
    assert "stays on gamma: own:999/vm-999-disk-0.raw" in plan and "vm-103-disk" not in plan
    removal = alpha.pvecm("delnode", "gamma", "--evacuate", timeout_s=SOON_S)
    assert removal.returncode == 0 and "VM 103 is now on beta." in removal.stdout, removal
    eventually("it runs", lambda: guests(alpha.sign_in())[103] == ("beta", "running"), SOON_S)
    (job,), (rule,) = alpha.get("/cluster/replication"), alpha.get("/cluster/ha/rules")
    assert (job["target"], job["schedule"], job["comment"], rule["nodes"]) == ("beta", "3:00", "50% ü", "beta")


def test_two_nodes_are_refused_a_rolling_update_and_one_leaves_without_its_guests(cluster):
    alpha, beta = cluster.first, cluster["beta"].sign_in()
    with pytest.raises(Refused, match="witness node"):
        alpha.post(ROLLING)
    left = beta.pvecm("leave", "--evacuate", timeout_s=SOON_S)
    assert left.returncode == 0, left
    eventually("it runs", lambda: guests(alpha.sign_in())[103] == ("alpha", "running"), SOON_S)
    assert {node for node, _ in guests(alpha).values()} == {"alpha"}
    assert guests(beta.sign_in()) == {} and not beta.get("/nodes/beta/placement")["maintenance"]
