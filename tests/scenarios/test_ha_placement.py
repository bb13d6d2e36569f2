"""HA and the failure simulator place a guest only where it can start, on real corosync and libvirt."""

import pytest

from demo.availability import SOON_S, add_fence_device, runs_on
from demo.machines import Machine, furnish, lab_of
from demo.visitor import eventually
from lab.power import powered
from tests.scenarios.conftest import demo_of, form_quietly
from tests.scenarios.office import quicker

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]


def add_bridge(node):
    assert node.command("ip", "link", "add", "vmbr7", "up", "type", "bridge").returncode == 0


def test_a_guest_fails_over_to_the_only_node_with_its_bridge():
    with demo_of("corosync", 3, hypervisor="libvirt") as hosts, powered(lab_of(hosts), hosts.nodes) as power:
        form_quietly(hosts)
        quicker(hosts)
        furnish(hosts)
        alpha, beta, gamma = hosts.nodes.values()
        add_bridge(alpha)
        assert beta.command("ip", "link", "add", "vmbr7", "type", "veth").returncode == 0
        Machine(alpha, 100).create(storage="shared", net0="virtio,bridge=vmbr7")
        alpha.post("/cluster/ha/resources", sid="vm:100")
        add_fence_device(hosts, "alpha")

        def predicts(text):
            eventually(text, lambda: text in str(beta.get("/cluster/ha/what-if", off="alpha")), SOON_S)

        predicts("beta: Bridge vmbr7 does not exist.")
        add_bridge(gamma)
        predicts("'target': 'gamma'")
        power.off("alpha")
        eventually("it runs on gamma", lambda: runs_on(beta, 100) == "gamma", SOON_S)
        assert beta.get("/nodes/beta/tasks", vmid=100) == []
