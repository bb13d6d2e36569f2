"""Lost monitors and disks, unfinished upgrades, and reports that arrive late."""

from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from cluster.ceph import config, placement
from cluster.ceph.maps import Daemon
from cluster.control.ceph_operation_requests import ReplaceDisk, RetireNode
from cluster.control.ceph_requests import ControlCephDaemons
from cluster.control.membership_requests import LeaveCluster, RemovalPlan, RemoveNode
from cluster.control.update_requests import StartUpdate
from cluster.errors import Conflict
from cluster.node.ceph.operations.steps import osds
from cluster.node.ceph.operations.steps.table import ACTIONS
from cluster.node.host import simulated_system
from cluster.node.updates import assembly
from cluster.replica.operations import Remove, Write
from tests.node.ceph.guests import run
from tests.node.ceph.rig import ROOT, cluster
from tests.node.ceph.steps import ADDRESSES, assert_consistent, hosts
from tests.waiting import until


@pytest.fixture
async def rig(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as started:
        await started.deploy()
        await until(lambda: not any(each.ceph.lock.holder() for each in started.daemons.values()))
        yield started


async def test_a_first_monitor_that_was_removed_by_hand_can_return_at_another_address(tmp_path):
    async with hosts(tmp_path, monitors=2) as (alpha, beta, gamma):
        await beta.services.destroy(Daemon("mgr", "beta"), print)
        await alpha.client.command("mon remove", name="beta")
        await beta.host.remove(Daemon("mon", "beta"))
        conf = config.without_monitor(config.text(alpha.tree), "beta", ADDRESSES["beta"])
        await alpha.store.propose([Write(config.CONF, conf.encode()), Remove(placement.path_of("beta"))], "")
        await gamma.monitors.create("beta", print)
        await gamma.monitors.create("beta", print)
        assert "mon.beta" in await assert_consistent([alpha, beta, gamma])


@pytest.mark.slow
async def test_a_replacement_waits_for_a_backfill_that_is_reported_late(rig, monkeypatch):
    client = rig["alpha"].ceph.client
    read, states = client.maps, ["active+clean", "active+remapped+backfilling", "active+clean"]

    async def late():
        return replace(await read(), pg_states={states.pop(0): 32}) if states else await read()

    async def recover(run):
        monkeypatch.setattr(client, "maps", late)
        await osds.recover(run)

    monkeypatch.setitem(ACTIONS, "recover", recover)
    (old,) = (each for each in (await read()).osds if each.host == "alpha")
    await rig.change(ReplaceDisk(osdid=old.id, disk=(await rig.disks("/dev/sdd", "alpha"))[0]))
    assert not states


@pytest.mark.slow
async def test_a_lost_node_is_removed_without_a_ceph_quorum_and_retired_later(rig):
    await rig["beta"].ceph.host.stop(Daemon("mon", "beta"))
    await rig.stop("gamma")
    with pytest.raises(Conflict, match="has Ceph daemons"):
        await rig.ask(RemoveNode("gamma"))
    assert "daemons of gamma stay down" in str(await rig.ask(RemoveNode("gamma", gone=True)))
    assert rig["alpha"].local_store.document().node("gamma") is None

    await rig["beta"].ceph.host.start(Daemon("mon", "beta"))
    await rig.change(RetireNode(name="gamma", dead=True, degraded=True))
    assert not (await rig["alpha"].ceph.client.maps()).daemons_on("gamma")


@pytest.mark.slow
async def test_an_update_waits_for_a_dead_disk_and_finishes_an_earlier_upgrade(rig, monkeypatch):
    monkeypatch.setattr(assembly, "probe_fingerprint", lambda *_: "the rig has no web server")
    monkeypatch.setattr(simulated_system, "PACKAGES", [])
    alpha, host = rig["alpha"], rig["alpha"].ceph.host
    (osd,) = (each for each in await host.daemons() if each.kind == "osd")
    await host.stop(osd)
    assert "to become clean" in await alpha.updates.local._ceph.approval_obstacle()
    await host.start(osd)

    monkeypatch.setattr(host, "installed_version", AsyncMock(return_value="18.2.8"))
    await rig.ask(StartUpdate(reboot="never"))
    await until(lambda: alpha.updates.record.read().state != "running")
    plan = alpha.ceph_operations.read().plan
    assert (alpha.updates.record.read().state, plan.kind) == ("done", "restart")
    assert {each.daemon for each in plan.steps} == set(await host.daemons())


@pytest.mark.slow
async def test_the_only_surviving_node_leaves_by_force_and_keeps_managing_ceph(rig, monkeypatch):
    alpha, paths = rig["alpha"], (config.DEPLOYMENT, *config.KEYRINGS.values(), *map(placement.path_of, ADDRESSES))
    before = list(map(alpha.local_store.tree.read, paths))
    monkeypatch.setattr(alpha.host, "answering_nodes", AsyncMock(return_value={}))  # the rig has no web server
    await rig.stop("gamma")
    await rig.stop("beta")
    await until(lambda: not alpha.local_store.replica.writable)
    assert not (await rig.ask(RemovalPlan(node="alpha"))).ceph
    assert (await run(rig, LeaveCluster(force=True))).startswith("WARNINGS")
    assert alpha.local_store.replica.writable and list(map(alpha.local_store.tree.read, paths)) == before


async def test_starting_daemons_whose_data_is_lost_fails_after_starting_the_others(rig):
    ceph = rig["alpha"].ceph
    await until(lambda: not ceph.lock.holder())
    await ceph.host.remove(Daemon("mgr", "alpha"))
    await ceph.host.stop(Daemon("mon", "alpha"))
    for action, service in (("start", ""), ("restart", "mgr")):
        upid = await rig.ask(ControlCephDaemons(user=ROOT, action=action, service=service))
        assert "no data of mgr.alpha" in await rig.finish(upid)
    assert all((await ceph.host.daemons()).values())
