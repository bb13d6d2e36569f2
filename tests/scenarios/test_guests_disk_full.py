"""Real VMs and containers on a standalone node whose disk is full, with the files of libvirt and LXC on that disk."""

from __future__ import annotations

import pytest

from demo import containers, machines
from demo.containers import Container
from demo.machines import Machine, lab_of
from demo.places import OWN_STATE
from demo.visitor import eventually
from lab import libvirt
from tests.scenarios.conftest import demo_of
from tests.scenarios.filler import filling_up

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]
QEMU_STATE, QEMU_LOGS = "/var/lib/libvirt/qemu", "/var/log/libvirt/qemu"
SOON_S = 60


def test_guests_start_and_stop_while_the_disk_is_full() -> None:
    with demo_of("corosync", 1, disk_mib=128, hypervisor="libvirt") as visit:
        node, lab = visit.first, lab_of(visit)
        libvirt.kill(lab, node.name)
        lab.output(node.name, ["cp", "-a", QEMU_STATE, f"{OWN_STATE}/qemu"])
        lab.output(node.name, ["mount", "--bind", f"{OWN_STATE}/qemu", QEMU_STATE])
        libvirt.start(lab, node.name)
        machines.furnish(visit)
        containers.furnish(visit)
        running = Machine(node, 100).create(storage="shared")
        stopped = Machine(node, 101).create(storage="shared", start=0)
        container = Container(node, 102).make(rootfs="shared:0.0625")
        container.do("status/stop")

        def is_in_memory(folder: str) -> bool:
            return node.command("stat", "--file-system", "--format=%T", folder).stdout.strip() == "tmpfs"

        with filling_up(lab, node.name):
            eventually("the node notices", lambda: is_in_memory(QEMU_LOGS), SOON_S)
            libvirt.kill(lab, node.name)  # the new one has to find the sockets of the running VM
            libvirt.start(lab, node.name)
            eventually("the VM is still running", lambda: running.state() == "running", SOON_S)
            stopped.do("status/start")
            container.do("status/start")
            assert stopped.state() == "running" and container.sh("echo up") == "up"
            for guest in (running, stopped, container):
                guest.do("status/stop")
        eventually("the last directory is on disk again", lambda: not is_in_memory(QEMU_STATE), SOON_S)
        assert not is_in_memory(QEMU_LOGS)
        assert "starting up" in lab.path(node.name, f"{QEMU_LOGS}/quire-101.log").read_text()
        container.do("status/start")
        assert not is_in_memory("/var/lib/lxc/102")
