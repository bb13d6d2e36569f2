"""Guests and alerts without quorum, on real corosync, libvirt and LXC."""

import threading

import pytest
from playwright.sync_api import expect

from demo import containers
from demo.availability import SOON_S, boot
from demo.containers import Container
from demo.machines import Machine, furnish, lab_of
from demo.visitor import eventually
from lab import faults
from tests.browser.actions import at
from tests.browser.conftest import browser, visitor
from tests.node.alerts.receivers import Target
from tests.scenarios.conftest import demo_of, form_quietly
from tests.scenarios.office import quicker

__all__ = ["browser", "visitor"]
pytestmark = [pytest.mark.browser, pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture
def hosts(size):
    with demo_of("corosync", size, hypervisor="libvirt") as hosts:
        form_quietly(hosts)
        quicker(hosts)
        furnish(hosts)
        containers.furnish(hosts)
        yield hosts


@pytest.fixture
def received(hosts):
    """Returns the requests to the cluster's webhook and heartbeat, as text."""
    target = Target(lab_of(hosts).outside_address)
    threading.Thread(target=target.server.serve_forever, daemon=True).start()
    for kind in "webhook", "heartbeat":
        hosts.first.put(f"/cluster/alerts/settings/{kind}/ops", url=f"{target.url}/{kind}")
    yield lambda: str(target.asked)
    target.server.shutdown()
    target.server.server_close()


def statuses(node):
    return {row["vmid"]: (row["node"], row["status"]) for row in node.get("/cluster/resources", type="vm")}


def start(guest):
    return guest.node.task_end(guest.node.post(f"{guest.path}/status/start"))


@pytest.mark.parametrize("size", [2])
def test_one_of_two_nodes_boots_alone(hosts, received, visitor):
    alpha, beta = hosts.nodes.values()
    alpha.put("/cluster/options", **{"onboot-quorum-wait": 5})
    shared = Machine(alpha, 102).create(storage="shared", start=0)
    router, container = Machine(alpha, 100).create(onboot=1), Container(alpha, 101).make(onboot=1)
    Machine(alpha, 103).create(start=0, name="spare")
    container.sh("echo kept >/note; sync")
    eventually("a heartbeat", lambda: "/heartbeat" in received(), SOON_S)
    lab_of(hosts).kill("beta")
    eventually("alpha is alone", lambda: alpha.online() == {"alpha"}, SOON_S)
    lab_of(hosts).kill("alpha")
    heartbeats = received().count("/heartbeat")

    boot(hosts, "alpha")
    eventually("the local guests start", lambda: statuses(alpha)[101] == ("alpha", "running"), SOON_S)
    assert router.ask("alone")[0] == "alone" and container.sh("cat /note") == "kept"
    assert "no quorum. Its disk scsi0 is on shared storage." in start(shared)
    eventually("an alert", lambda: "alpha has lost quorum" in received(), SOON_S)
    page = at(visitor, hosts, "alpha", "/datacenter/machines")
    expect(page.locator("#startable-guests a")).to_have_text(["103 (spare)"])

    assert alpha.pvecm("expected", "1").returncode == 0
    assert start(shared) == "OK" and shared.ask("shared")[0] == "shared"
    assert received().count("/heartbeat") == heartbeats

    boot(hosts, "beta")
    expected = dict.fromkeys((100, 101, 102), ("alpha", "running")) | {103: ("alpha", "stopped")}
    eventually("beta sees the guests", lambda: statuses(beta) == expected, SOON_S)
    eventually("the alert is resolved", lambda: "Resolved: Quorum lost" in received(), SOON_S)
    assert (router.ask()[0], shared.ask()[0]) == ("alone", "shared")
    assert beta.command("virsh", "list", "--name").stdout.split() == []


@pytest.mark.parametrize("size", [3])
def test_a_cut_off_node_refuses_at_once_and_pauses_guests_that_were_moved(hosts, received, visitor):
    alpha, beta, _ = hosts.nodes.values()
    Machine(alpha, 100).create(storage="shared")
    Container(alpha, 101).make()
    stopped = Machine(alpha, 102).create(storage="shared", start=0)
    Machine(alpha, 103).create(start=0)
    page = at(visitor, hosts, "alpha", "/datacenter/machines")
    with faults.isolated(lab_of(hosts), "alpha"):
        assert "has no quorum" in start(stopped)
        for file in "qemu-server/100.conf", "lxc/101.conf":
            move = ("sh", "-c", f"cd /etc/pve/nodes; mkdir -p $(dirname beta/{file}); mv alpha/{file} beta/{file}")
            eventually("the config is moved", lambda move=move: beta.command(*move).returncode == 0, SOON_S)
        page.locator("#startable-guests").get_by_text("103 (VM 103)").click()
        expect(page.locator("#content h1")).to_contain_text("VM 103")
        eventually("the page has loaded", lambda: page.evaluate("'uPlot' in window"), SOON_S)

    for name in "VM 100", "CT 101":
        alert = f"{name} belongs to beta, but was found running on alpha. It was paused there."
        eventually("an alert", lambda alert=alert: alert in received(), SOON_S)
    assert alpha.command("virsh", "domstate", "quire-100").stdout.split() == ["paused"]
    alpha.tool("qm", "stop", 100)
    alpha.tool("pct", "stop", 101)
    eventually("the alerts end", lambda: "guest-stray" not in str(beta.get("/cluster/alerts/current")), SOON_S)
    assert start(Machine(beta, 100)) == "OK"
