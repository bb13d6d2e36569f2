"""The acceptance test on real corosync, libvirt and QEMU."""

import contextlib
import os
import urllib.parse

import pytest

from demo.machines import LOCAL, Machine, lab_of
from demo.visitor import Refused, eventually
from lab import libvirt
from lab.kernel import ip_batch
from lab.power import watchdog_of, with_watchdogs
from tests.scenarios.conftest import hosts_with_libvirt

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(900), pytest.mark.exhaustive]

PATH = "/cluster/acceptance-test"
RUN_S, SOON_S = 600, 180


@pytest.fixture(scope="module")
def hosts():
    """Each node has vmbr5, on a port of the switch that is named after the node."""
    with hosts_with_libvirt(3) as here:
        lab = lab_of(here)
        ip_batch(lab.switch, ["link add guests up type bridge mcast_snooping 0"])
        for node in lab.nodes:
            ip_batch(lab.switch, [f"link add {node} up master guests type veth peer name nic5 netns {lab.netns(node)}"])
            ip_batch(lab.netns(node), ["link add vmbr5 up type bridge", "link set nic5 master vmbr5 up"])
        yield here


def ended(node):
    def has_ended():
        return (run := node.get(PATH))["status"] != "running" and run

    run = eventually("the test has ended", has_ended, RUN_S, 1)
    print(run["report"])
    return run


def rows(run, *statuses):
    return {
        (each["check"], each["node"], each["subject"]): each for each in run["results"] if each["status"] in statuses
    }


def await_step(node, step):
    eventually(step, lambda: node.get(PATH)["step"].startswith(step), RUN_S, 0.2)


def traces(hosts):
    """The guests, processes and files that exist, seen without the test's own records."""
    lab, found = lab_of(hosts), {row["id"] for row in hosts.first.get("/cluster/resources", type="vm")}
    for name, node in hosts.nodes.items():
        found |= {f"{name} runs {vmid}" for vmid in libvirt.machines(lab, name)}
        found |= {f"trash {row['vmid']}" for row in node.get(f"/nodes/{name}/deleted-guests")}
        found |= {f"{name} {each.name}" for each in lab.path(name, LOCAL).rglob("*9????????*")}
    found |= {each.name for each in (hosts.state / "shared").rglob("*9????????*")}
    return found | {row["sid"] for row in hosts.first.get("/cluster/ha/resources")}


def await_cleanup(hosts, before):
    eventually("nothing is left", lambda: traces(hosts) == before and not hosts.first.get(PATH)["leftovers"], SOON_S, 1)


def test_it_names_a_broken_bridge_and_a_broken_storage_and_passes_the_rest(hosts):
    alpha, lab = hosts.first, lab_of(hosts)
    ip_batch(lab.switch, ["link set beta down"])
    read_only = f"mkdir -p {LOCAL}/images; mount -o bind,ro {LOCAL}/images {LOCAL}/images"
    assert hosts["beta"].command("sh", "-ec", read_only).returncode == 0
    before = traces(hosts)
    try:
        done = alpha.pvecm("acceptance-test", "--nodes", "alpha,beta", timeout_s=RUN_S)
    finally:
        ip_batch(lab.switch, ["link set beta up"])
        hosts["beta"].command("umount", f"{LOCAL}/images")
    run = ended(hosts["beta"])
    failed = rows(run, "error")
    assert done.returncode == 1 and run["status"] == "failed" and "FAILED  beta: Storage local" in done.stdout
    assert [(check, subject) for check, node, subject in failed if "beta" in node] == [
        ("network", "Bridge vmbr5"),
        ("storage", "local"),
        ("bridge", "vmbr5"),
    ]
    assert len(failed) == 3 and "read-only" in failed["storage", "beta", "local"]["message"].lower()
    assert failed["bridge", "beta", "vmbr5"]["message"] == "The bridge's port nic5 has no link."
    assert rows(run, "ok").keys() >= {
        ("storage", "alpha", "local"),
        ("storage", "beta", "shared"),
        ("bridge", "alpha", "vmbr5"),
        ("backup", "alpha", "local"),
        ("backup", "beta", "local"),
        ("migration", "alpha", "to beta with shared"),
        ("migration", "beta", "to alpha with shared"),
    }
    assert alpha.tool("pvecm", "acceptance-report") == run["report"]
    assert lab.address("beta") not in run["report"]
    await_cleanup(hosts, before)


def test_it_passes_beside_a_guest_and_its_backup(hosts):
    web = Machine(hosts.first, 100).create()
    web.ask("mine")
    web.done(web.node.post("/nodes/alpha/vzdump", vmid=100, storage="local"))
    before, backups = traces(hosts), web.node.get("/nodes/alpha/storage/local/content", content="backup")
    hosts["beta"].post(PATH)
    with pytest.raises(Refused, match="already running on beta"):
        hosts.first.post(PATH)
    run = ended(hosts.first)
    assert run["status"] == "passed" and not rows(run, "skipped")
    assert sum(check == "migration" for check, _, _ in rows(run, "ok")) == 6
    await_cleanup(hosts, before)
    assert web.ask() == ("mine", 1) and web.node.get("/nodes/alpha/storage/local/content", content="backup") == backups


def test_it_finds_data_that_changes_on_the_storage(hosts):
    before, lab = traces(hosts), lab_of(hosts)
    hosts.first.post(PATH, nodes="alpha", storages="local")

    def corrupt():
        for image in lab.path("alpha", f"{LOCAL}/images").glob("9????????/*.raw"):
            with open(image, "r+b") as file:
                file.seek(1 << 20)
                file.write(b"rot")
        return hosts.first.get(PATH)["status"] != "running"

    eventually("the test has ended", corrupt, RUN_S, 0.001)
    messages = {each["message"] for each in rows(ended(hosts.first), "error").values()}
    assert messages == {"The guest's disk does not have the data that the guest wrote."}
    await_cleanup(hosts, before)


@pytest.mark.parametrize(("step", "task"), [("beta: Backup", "vzdump"), ("beta: Live migration", "qmigrate")])
@pytest.mark.parametrize("victim", ["task", "alpha", "beta"])
def test_an_interrupted_test_deletes_what_it_created(hosts, victim, step, task):
    alpha, beta, before = hosts.first, hosts["beta"], traces(hosts)
    upid = alpha.post(PATH, nodes="beta,gamma", storages="local")
    await_step(alpha, step)
    active = {"source": "active", "typefilter": task}
    eventually(f"{task} runs", lambda: beta.get("/nodes/beta/tasks", **active), SOON_S, 0.02)
    if victim == "task":
        alpha.delete(f"/nodes/alpha/tasks/{urllib.parse.quote(upid, safe='')}")
    else:
        hosts[victim].kill()
        if (victim, task) == ("alpha", "vzdump"):  # the others do not wait for the leader's return
            assert ended(beta)["status"] == "interrupted"
            eventually("beta has cleaned up", lambda: not beta.get(PATH)["leftovers"], SOON_S, 1)
        hosts[victim].start_again()
    assert ended(alpha)["status"] == {"task": "stopped", "alpha": "interrupted", "beta": "failed"}[victim]
    hosts.await_online(3, [*hosts.nodes.values()], SOON_S)
    await_cleanup(hosts, before)


def test_a_node_with_a_guest_or_with_the_deciding_vote_is_not_reset(hosts):
    alpha, gamma = hosts.first, hosts["gamma"]
    idle = Machine(gamma, 101)
    idle.done(gamma.post("/nodes/gamma/qemu", vmid=101, memory=32, start=1))
    with pytest.raises(Refused, match="gamma must not be reset. It has the guests 101"):
        alpha.post(PATH, reset="gamma")
    idle.do("status/stop")
    idle.done(gamma.delete(idle.path))
    hosts["beta"].kill()
    hosts.await_online(2, [alpha, gamma], SOON_S)
    with pytest.raises(Refused, match="Without gamma the cluster loses quorum"):
        alpha.post(PATH, reset="gamma")
    alpha.post(PATH, nodes="beta")
    assert [each["message"] for each in rows(ended(alpha), "error").values()] == ["beta is offline."]
    hosts["beta"].start_again()
    hosts.await_online(3, [*hosts.nodes.values()], SOON_S)


def start_reset(hosts):
    hosts.first.post(PATH, nodes="beta,gamma", storages="shared", reset="gamma")


def await_release(hosts):
    socket = lab_of(hosts).path("gamma", "/run/quire/watchdog.sock")
    eventually("the watchdog is released", lambda: not socket.exists(), SOON_S)


@pytest.mark.parametrize(("is_there", "cause"), [(False, "No such file"), (True, "did not reset the host")])
def test_a_watchdog_that_is_missing_or_does_not_reset_is_named(hosts, is_there, cause):
    before, pipe = traces(hosts), watchdog_of(lab_of(hosts), "gamma")
    with contextlib.ExitStack() as stack:
        if is_there:  # but nothing acts on it
            os.mkfifo(pipe)
            stack.callback(os.unlink, pipe)
            stack.callback(os.close, os.open(pipe, os.O_RDWR))
        start_reset(hosts)
        ((key, failure),) = rows(ended(hosts.first), "error").items()
        assert key == ("watchdog", "gamma", "") and cause in failure["message"] and failure["advice"]
        await_cleanup(hosts, before)
        await_release(hosts)


def test_the_watchdog_resets_an_empty_node_and_the_guest_fails_over(hosts):
    before, lab, gamma = traces(hosts), lab_of(hosts), hosts["gamma"]
    with with_watchdogs(lab, ["gamma"]) as power:
        start_reset(hosts)
        await_step(hosts.first, "gamma: Reboot")
        assert power.resets == ["gamma"]
    lab.start("gamma")
    libvirt.start(lab, "gamma")
    gamma.enter = lab.enter("gamma")
    gamma.start_again()
    run = ended(hosts.first)
    assert run["status"] == "passed" and {("watchdog", "gamma", ""), ("reboot", "gamma", "")} <= rows(run, "ok").keys()
    assert "with its data" in rows(run, "ok")["failover", "gamma", "shared"]["message"]
    await_cleanup(hosts, before)
