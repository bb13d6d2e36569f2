"""Real QEMU and LXC: a killed guest raises an alert, and one that is stopped or shuts down does not."""

import os
import signal

import pytest

from demo.containers import Container
from demo.machines import Machine, lab_of
from demo.visitor import eventually
from lab import containers, libvirt
from tests.scenarios.conftest import hosts_with_libvirt

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

SOON_S = 60.0


def test_only_a_killed_guest_has_stopped_unexpectedly():
    with hosts_with_libvirt(1) as host:
        alpha, lab = host.first, lab_of(host)

        def crashed():
            return {each["vmid"] for each in alpha.get("/cluster/alerts/current") if each["kind"] == "guest-stopped"}

        try:
            vm, container, killed = (
                Machine(alpha, 100).create(),
                Container(alpha, 200).make(),
                Container(alpha, 201).make(),
            )
            Machine(alpha, 101).create()
            for guest in (vm, container):
                guest.do("status/stop")
            container.do("status/start")
            container.sh("(sleep 1; poweroff) >/dev/null 2>&1 &")
            eventually(
                "it has shut down", lambda: alpha.get(f"{container.path}/status/current")["status"] == "stopped", SOON_S
            )
            os.kill(libvirt.machines(lab, "alpha")[101], signal.SIGKILL)
            lab.output("alpha", ["lxc-stop", "--kill", "-n", str(killed.vmid)])
            eventually("both are reported", lambda: crashed() >= {101, 201}, SOON_S)
            assert crashed() == {101, 201}
        finally:
            containers.stop_all(lab, "alpha")
