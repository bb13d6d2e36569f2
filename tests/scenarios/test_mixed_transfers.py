"""Migration and replication between this release and the previous one. Real VMs migrate only on request."""

from __future__ import annotations

import contextlib
import os

import pytest

from demo.machines import Machine, furnish
from demo.visitor import ROOT, eventually
from lab import libvirt
from tests.releases import before
from tests.scenarios.conftest import demo_of
from tests.scenarios.migrations import FILLED_MIB, RAM_MIB, TUNNEL, has_lost_nothing, migrated, qemus, start_filled
from tests.scenarios.replicas import copy_now, ended, log
from tests.scenarios.updates import exchange

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


@contextlib.contextmanager
def half_upgraded(engine, hypervisor):
    """alpha is upgraded, and beta is not."""
    with before.release_before() as old:
        program = (str(old / ".venv/bin/python"), str(old / "script/demo"))
        with demo_of(engine, 2, hypervisor=hypervisor, program=program) as visit:
            visit.form()
            exchange(visit["alpha"], old, ROOT)
            visit.await_online(2, list(visit.nodes.values()), 60)
            yield visit


@pytest.fixture
def mixed():
    with half_upgraded("loopback", "simulated") as visit:
        yield visit


@pytest.mark.corosync
@pytest.mark.exhaustive
def test_a_real_vm_migrates_live_in_both_directions_without_multifd():
    with half_upgraded("corosync", "libvirt") as hosts:
        eventually("writable", lambda: hosts.first.pvecm("status").returncode == 0, 60)
        furnish(hosts)
        vm = Machine(hosts.first, 100)
        before, digest = start_filled(hosts, vm, "local", with_disk=True)
        for target, reason in (("beta", "beta runs an older release"), ("alpha", "alpha runs a newer release")):
            log = migrated(vm, target)
            assert TUNNEL in log and reason in log
            vm = Machine(hosts[target], vm.vmid)
            assert libvirt.memory_digest(qemus(hosts, vm.vmid)[target], RAM_MIB, FILLED_MIB) == digest
        has_lost_nothing(hosts, vm, before)


def test_guests_migrate_and_replicate_in_both_directions(mixed):
    alpha, beta = mixed["alpha"], mixed["beta"]
    eventually("writable", lambda: alpha.pvecm("status").returncode == 0, 60)
    alpha.put("/cluster/options", migration="network=127.0.0.0/8")
    vm = Machine(alpha, 100)
    vm.done(alpha.post("/nodes/alpha/qemu", vmid=100, memory=32, scsi0="local:0.001,format=raw", start=1))

    def image(name):
        (found,) = (mixed.state / name).rglob("images/100/*.raw")
        return found

    def replicate(guest, target):
        image(guest.node.name).write_bytes(data := os.urandom(image(guest.node.name).stat().st_size))
        copy_now(guest)
        assert [each.read_bytes() for each in (mixed.state / target).rglob("images/copies/100/*/*")] == [data]
        return data

    alpha.post("/cluster/replication", id="100-0", target="beta", type="local", schedule="2099-01-01")
    assert "error" not in ended(vm)
    data = replicate(vm, "beta")
    assert "instead of the network" not in log(vm)

    (target,) = alpha.get(f"{vm.path}/migrate")["plan"]["nodes"]
    assert "cannot use the network" not in str(target["warnings"]) and not target["hindrances"]
    vm = vm.migrate(beta, migration_network="127.0.0.0/8")
    assert image("beta").read_bytes() == data

    assert "error" not in ended(vm)
    data = replicate(vm, "alpha")
    assert vm.migrate(alpha).state() == "running" and image("alpha").read_bytes() == data
