"""Membership, capacity, HA and the failure simulator in a cluster with Ceph."""

import pytest

from cluster.ceph import config
from cluster.ceph.maps import Daemon
from cluster.control import membership_requests as membership
from cluster.control.availability_requests import ChangeResource
from cluster.control.ceph_operation_requests import AddNode
from cluster.control.what_if_requests import WhatIf
from cluster.errors import Conflict
from cluster.health.what_if.outcome import Scenario
from cluster.membership import ceph
from cluster.membership.preflight.local import inspect_join
from cluster.model import Link, Node, NodeState, Sample
from cluster.node.availability.inventory import inventory
from cluster.node.guests.runtime import boot
from cluster.node.store.operations import writes
from cluster.node.what_if.ceph import partitions
from tests.node.alone import alone
from tests.node.ceph.guests import create_vm, run
from tests.node.ceph.rig import ROOT, cluster
from tests.waiting import until


@pytest.fixture
async def rig(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as started:
        await started.deploy()
        yield started


@pytest.mark.parametrize("is_dead", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
async def test_a_node_keeps_its_name_role_and_membership_until_it_is_retired(rig, is_dead):
    alpha, reason = rig["alpha"], "has Ceph daemons: mon."
    for request in (
        membership.Rename("omega", "gamma"),
        membership.LeaveCluster(force=True),
        membership.LeaveCluster(evacuate=True),
    ):
        assert reason in (await rig.ask(membership.Plan(request))).obstacle
        assert reason in await run(rig, request)
    for request in (
        membership.SetRole("gamma", True),
        membership.RemoveNode("gamma", gone=True),
        membership.RemoveNode("gamma", task=True, evacuate=True),
    ):
        with pytest.raises(Conflict, match=reason):
            await rig.ask(request)
    edited = alpha.local_store.tree.read("corosync.conf").replace(b"config_version: ", b"config_version: 9")
    assert reason in (await alpha.check.validate(edited.replace(b"gamma", b"omega"))).errors[0]
    with pytest.raises(Conflict, match="erases its Ceph monitor"):
        ceph.check_erasable(alpha.local_store.tree, "gamma", frozenset({"alpha"}))
    removal = membership.RemoveNode("gamma", task=True, evacuate=True, retire_ceph=True)
    assert "needs OSDs on 3 nodes" in (await rig.ask(membership.PlanEvacuation("gamma", retire_ceph=True)))["obstacle"]
    assert "needs OSDs on 3 nodes" in await run(rig, removal)

    await rig.join()
    await rig.change(AddNode(name="delta", disks=await rig.disks("/dev/sdc", "delta")))
    if is_dead:
        await rig.stop("gamma")
    assert await run(rig, removal) == "OK"
    maps = await alpha.ceph.client.maps()
    assert not maps.daemons_on("gamma") and len(maps.monitors) == 3
    assert alpha.local_store.document().node("gamma") is None


async def test_a_node_with_its_own_ceph_cannot_join_even_by_force(tmp_path):
    async with alone(tmp_path) as node:
        await node.write(config.DEPLOYMENT, '{"fsid": "1"}')
        assert [each.code for each in await inspect_join(node.daemon.host, ()) if each.firm] == ["ceph-present"]


async def test_ha_waits_for_ceph_and_capacity_and_the_simulator_include_it(rig, monkeypatch):
    monkeypatch.setattr(boot, "HA_WAIT_S", 0)
    monkeypatch.setattr("cluster.availability.agent.RESTART_S", 0.05)
    alpha = rig["alpha"]
    await create_vm(rig, 100)

    await alpha.ceph_integration.memory.measure()
    host = await alpha.guests.migration.planning.surveyor.host()
    assert host.memory - host.memory_free == alpha.ceph_integration.memory.values()["cephmem"] > 0
    values = {"memtotal": 64, "memused": 13, "memavailable": 51, "cephmem": 8, "cephmemunused": 5}
    host = inventory(alpha.ha_files, [NodeState(name="a", node_id=1, votes=1, sample=Sample(0, values))], {"a"})[0]["a"]
    assert (host.memory, host.memory_used, host.memory_free) == (56, 10, 46)

    osds = [Daemon("osd", str(each.id)) for each in (await alpha.ceph.client.maps()).osds if each.host != "alpha"]
    for each in osds:
        await alpha.ceph.host.stop(each)
    await until(lambda: not alpha.ceph.watch.latest().is_active)
    await rig.ask(ChangeResource("100", "add"))
    await until(lambda: sum("HA keeps trying" in each.status for each in alpha.tasks.list()) > 2)
    for each in osds:
        await alpha.ceph.host.start(each)
    await until(lambda: alpha.publisher.current().node("alpha").machines)

    async def simulated(**scenario):
        found = (await rig.ask(WhatIf(**scenario)))["ceph"]
        return found["level"], found["quorate"], found["fits"], [each["name"] for each in found["guests"]]

    assert await simulated() == ("good", True, True, [])
    assert await simulated(off="gamma") == ("warning", True, False, [])
    assert await simulated(split="alpha") == ("warning", True, False, ["web"])
    assert await simulated(off="beta,gamma") == ("bad", False, False, ["web"])
    users = b"user:eve@pve:1:0::::::\nrole:Watch:Sys.Audit:\nacl:1:/:eve@pve:Watch:\n"
    await alpha.ceph.context.store.propose(writes({"user.cfg": users}), ROOT)
    assert await simulated(off="beta,gamma", user="eve@pve") == ("bad", False, False, [])


@pytest.mark.parametrize(("link", "expected"), [(0, [{"a", "b"}]), (1, [{"a"}, {"b"}])])
def test_a_failed_link_affects_ceph_only_on_its_network(link, expected):
    links = (Link(0, "10.0.0.1"), Link(1, "127.20.0.1"))
    nodes = [Node(name=name, node_id=number, votes=1, links=links) for number, name in enumerate("ab", 1)]
    assert partitions(nodes, Scenario(links_off={"a": frozenset({link})}), ["127.20.0.0/24"]) == expected
