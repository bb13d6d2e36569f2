"""The target decides whether it can provide a VM's CPU, for migration, maintenance mode and HA alike."""

from types import SimpleNamespace

import msgspec
import pytest

from cluster.availability.failure_simulation import predict
from cluster.availability.files import Files
from cluster.availability.inputs import Inputs
from cluster.availability.status import ACTIVE, AgentStatus
from cluster.errors import Conflict
from cluster.guests.placement import emptying
from cluster.guests.processors import lacking
from cluster.guests.required_cpu import RequiredCpu
from cluster.hypervisor.cpus import SimulatedCpus
from cluster.model import NodeState
from cluster.node.availability.inventory import inventory
from cluster.node.guests.status.cpu_watch import CpuWatch
from cluster.node.guests.status.watch import GuestWatch
from tests.node.migration.hall import ROOT
from tests.node.migration.steps import TOGETHER, protect, write
from tests.translatable import is_translatable


class WithoutAvx2(SimulatedCpus):
    async def refusal(self, cpu):
        return lacking({"avx2"}.intersection(cpu.enabled))


class Running(SimulatedCpus):
    """Each VM has its own CPU, with as many features as a server's."""

    async def of_running(self, guest_id):
        return RequiredCpu("host", {f"vm{guest_id}-{n}": True for n in range(200)} | {"avx2": True}, running=True)


@pytest.mark.parametrize("config", ["cpu: custom-new", "cpu: kvm64,flags=+avx2", "[PENDING]\ncpu: x86-64-v3"])
async def test_a_stopped_vm_migrates_only_where_it_can_start(hall, config):
    await write(hall, "virtual-guest/cpu-models.conf", b"cpu-model: new\n\tflags +avx2\n")
    await hall.alpha.make(more=config, runs=False)
    hall.beta.hypervisor.cpus = WithoutAvx2()
    with pytest.raises(Conflict, match=r"beta cannot provide the VM's CPU\. Missing CPU features: avx2") as refused:
        await hall.alpha.migrate("beta")
    assert is_translatable(refused.value.message)
    assert await hall.alpha.migrate("gamma") == "OK"


async def test_maintenance_mode_places_running_vms_by_their_live_cpu(hall, monkeypatch):
    for guest_id in range(100, 105):
        await hall.alpha.make(guest_id)
    hall.alpha.hypervisor.cpus, hall.beta.hypervisor.cpus = Running(), WithoutAvx2()
    requests, line_for = [], hall.beta.migration.line_for
    monkeypatch.setattr(hall.beta.migration, "line_for", lambda each: requests.append(each) or line_for(each))
    planning = hall.alpha.migration.planning
    now = await planning.situation(planning.surveyor.machines())
    plans = emptying(now.migrants, now.source, now.others).values()
    assert [(each.target, each.hindrances) for each in plans] == [("gamma", ())] * 5
    assert max(len(msgspec.json.encode(each)) for each in requests) < 8000  # a header holds 16 KiB of base64


@pytest.mark.parametrize(
    ("old", "emulating", "target"),
    [("", "", "beta"), ("beta", "", "gamma"), ("beta gamma", "", ""), ("", "beta", "gamma"), ("gamma", "beta", "beta")],
)
async def test_failover_needs_the_cpu_and_prefers_kvm(hall, old, emulating, target):
    await protect(hall, "", hall.alpha)
    await hall.alpha.files.change(100, lambda config: config.main.update(cpu="x86-64-v3", scsi0="none"), ROOT)
    (prediction,) = await failover(hall, old, emulating)
    assert prediction.target == target and (target or "provide the VM's CPU" in prediction.reason)


async def test_failover_keeps_guests_together_on_a_node_that_suits_them_all(hall):
    await protect(hall, TOGETHER, hall.alpha, hall.alpha)
    await hall.alpha.files.change(100, lambda config: config.main.update(scsi0="none"), ROOT)
    await hall.alpha.files.change(101, lambda config: config.main.update(cpu="x86-64-v3", scsi0="none"), ROOT)
    assert [each.target for each in await failover(hall, "beta")] == ["gamma", "gamma"]


async def test_a_refusal_expires_before_a_failover_could_end(hall, monkeypatch):
    await hall.alpha.make(more="cpu: x86-64-v3", runs=False)
    clock = SimpleNamespace(monotonic=lambda: 0.0)
    monkeypatch.setattr("cluster.node.guests.status.cpu_watch.time", clock)
    watch, hall.beta.hypervisor.cpus = watch_of(hall.beta), WithoutAvx2()
    assert await watch.unsupported() == (100,)
    clock.monotonic, hall.beta.hypervisor.cpus = lambda: 30.0, SimulatedCpus()
    assert await watch.unsupported() == ()


async def test_a_hibernated_vm_needs_its_pending_cpu_because_a_failover_boots_it(hall):
    await hall.alpha.make(more="lock: suspended\n[PENDING]\ncpu: x86-64-v3", runs=False)
    hall.beta.hypervisor.cpus = WithoutAvx2()
    assert await watch_of(hall.beta).unsupported() == (100,)


def watch_of(node):
    return CpuWatch(node.files, node.hypervisor, lambda guest_id: True, pytest.fail)


async def failover(hall, old, emulating=""):
    nodes = []
    for number, (name, node) in enumerate(hall.nodes.items(), 1):
        node.hypervisor.cpus = WithoutAvx2() if name in old else SimulatedCpus()
        watcher = GuestWatch(node.hypervisor, node.hypervisor, lambda message: None)
        watcher.show_unsupported(await watch_of(node).unsupported())
        nodes.append(NodeState(name=name, node_id=number, votes=1, unmet=watcher.unmet, emulates=name in emulating))
    files = Files(lambda: hall.store.tree)
    agents = dict.fromkeys(hall.nodes, AgentStatus(ACTIVE, "active", guards=("vm:100", "vm:101")))
    now = Inputs("beta", 1000, files.status, *inventory(files, nodes, set(hall.nodes)), files.resources, agents)
    return predict(msgspec.structs.replace(now, rules=files.rules), {"alpha"}, {"alpha"}, has_majority=True)


async def test_a_relocation_does_not_need_the_running_cpu(hall):
    await hall.alpha.make()
    hall.alpha.hypervisor.cpus, hall.beta.hypervisor.cpus = Running(), WithoutAvx2()
    with pytest.raises(Conflict, match="avx2"):
        await hall.alpha.migrate("beta")
    await hall.alpha.migration.planning.check_offline(hall.alpha.files.here(100), "beta")
