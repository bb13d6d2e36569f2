"""Maintenance mode, reboots, shutdowns and rolling updates of Ceph nodes."""

import asyncio

import pytest

from cluster.ceph import downtime
from cluster.ceph.maps import Daemon
from cluster.control.availability_requests import Command
from cluster.control.guest_requests import StartGuest
from cluster.control.host_requests import HostPower, PlanHostPower
from cluster.control.migration_requests import BeginMaintenance, EndMaintenance
from cluster.control.update_requests import ControlUpdate, StartUpdate
from cluster.errors import Conflict, TaskFailed, Unavailable
from cluster.node.host import simulated_system
from cluster.node.updates import assembly
from tests.node.ceph.guests import create_vm, run
from tests.node.ceph.rig import cluster
from tests.waiting import until

pytestmark = pytest.mark.slow


@pytest.fixture
async def rig(made_trio, tmp_path, monkeypatch):
    monkeypatch.setattr(assembly, "probe_fingerprint", lambda *_: "the rig has no web server")
    monkeypatch.setattr("cluster.node.ceph.downtime.service.RETRY_S", 0.05)
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as started:
        await started.deploy()
        await until(lambda: not any(each.ceph.lock.holder() for each in started.daemons.values()))
        yield started


async def flagged(rig):
    return (await rig["alpha"].ceph.client.maps()).noout_hosts


async def nothing_left(rig):
    nodes = rig.daemons.values()
    await until(lambda: not any(one.local_store.tree.find(downtime.PATH) or one.ceph.lock.holder() for one in nodes))
    assert await flagged(rig) == ()


def shut_down(node):
    node.shutdown.host_action = lambda: asyncio.sleep(0, "poweroff")


async def test_maintenance_sets_noout_for_its_host_and_clears_only_its_own_flag(rig, monkeypatch):
    client = rig["beta"].ceph.client
    await client.command("osd set-group", flags="noout", who=["gamma"])
    # Ceph can spare either node, but not both.
    assert [await run(rig, BeginMaintenance(), each) for each in ("beta", "gamma")] == ["OK", "WARNINGS: 1"]
    assert await flagged(rig) == ("beta", "gamma")
    assert [await run(rig, EndMaintenance(), each) for each in ("beta", "gamma")] == ["OK", "OK"]
    assert await flagged(rig) == ("gamma",)
    await client.command("osd unset-group", flags="noout", who=["gamma"])

    # HA's mode, on a node that dies before it has recorded Ceph's answer.
    command, sent = client.command, asyncio.Event()

    async def unanswered(prefix, **arguments):
        result = await command(prefix, **arguments)
        if prefix == "osd set-group":
            sent.set()
            await asyncio.Event().wait()
        return result

    monkeypatch.setattr(client, "command", unanswered)
    await rig.ask(Command("enable-node-maintenance", "beta"))
    await until(sent.is_set)
    await rig.stop("beta")
    assert await flagged(rig) == ("beta",)
    await rig.ask(Command("disable-node-maintenance", "beta"))
    await nothing_left(rig)


async def test_one_host_goes_down_at_a_time_and_noout_ends_whether_or_not_it_returns(rig, monkeypatch):
    monkeypatch.setattr(simulated_system, "REBOOT_S", 3600)
    with pytest.raises(Unavailable, match="simulated"):
        await rig.ask(HostPower("shutdown"), "beta")
    await nothing_left(rig)

    await rig.ask(HostPower("reboot"), "beta")
    assert await flagged(rig) == ("beta",)
    with pytest.raises(Conflict, match="in progress on beta"):
        await rig.ask(HostPower("reboot"), "gamma")
    await rig.stop("beta")
    await until(lambda: not rig["gamma"].ceph.lock.holder())
    assert "lose its quorum" in (await rig.ask(PlanHostPower("shutdown"), "gamma"))["warnings"][0]
    with pytest.raises(Conflict, match="lose its quorum"):
        await rig.ask(HostPower("shutdown", force=False), "gamma")
    assert await flagged(rig) == ("beta",)
    await rig.start("beta")
    await nothing_left(rig)

    monkeypatch.setattr(simulated_system, "REBOOT_S", 0)
    await rig["beta"].ceph.host.stop(Daemon("mgr", "beta"))  # it is not awaited after the boot
    await rig.ask(HostPower("reboot"), "beta")
    await nothing_left(rig)

    shut_down(rig["gamma"])
    await rig.stop("gamma")
    assert await flagged(rig) == ("gamma",)
    monkeypatch.setattr(downtime, "ABSENCE_S", 0)
    await nothing_left(rig)

    # Now alpha's guest depends on beta.
    await create_vm(rig, 100)
    assert await run(rig, StartGuest(100)) == "OK"
    await until(rig["beta"].ceph_integration.storage.dependents)
    shut_down(beta := rig["beta"])
    stopping = asyncio.create_task(beta.shutdown.drain())
    await until(lambda: "Guests on alpha need" in str(beta.cluster_log.rows(50)))
    assert not stopping.done()
    shut_down(rig["alpha"])
    await rig["alpha"].shutdown.begin()
    await stopping
    assert not await rig["alpha"].hypervisor.running()


async def test_a_rolling_update_waits_for_ceph_cleans_up_after_a_failure_and_restarts_the_daemons(rig, monkeypatch):
    monkeypatch.setattr(simulated_system, "PACKAGES", [("ceph-osd", "", "18.2.7-1", "18.2.7-2", True)])
    monkeypatch.setattr(simulated_system, "PACKAGE_S", 0)
    alpha, upgrade, seen = rig["alpha"], simulated_system.SimulatedSystem.upgrade, []

    async def failing_once(*arguments, **options):
        seen.append((await flagged(rig), alpha.ceph.lock.holder().node))
        if len(seen) == 1:
            raise TaskFailed("dpkg failed")
        return await upgrade(*arguments, **options)

    monkeypatch.setattr(simulated_system.SimulatedSystem, "upgrade", failing_once)
    read = alpha.updates.record.read
    await alpha.ceph.client.command("osd set", key="noscrub")  # HEALTH_WARN
    await alpha.ceph.host.stop(Daemon("mon", "alpha"))
    await rig.ask(StartUpdate(reboot="never"))
    await until(lambda: "lose its quorum" in read().message)
    await alpha.ceph.host.start(Daemon("mon", "alpha"))
    await until(lambda: read().state == "failed")
    await nothing_left(rig)

    await rig.ask(ControlUpdate("resume"))
    await until(lambda: read().state != "running", "the update did not end", 300)
    assert read().state == "done", read().message
    assert seen == [((each,), each) for each in ("beta", "beta", "gamma", "alpha")]
    restart = alpha.ceph_operations.read()
    assert [each.daemon.kind for each in restart.plan.steps if each.daemon] == 3 * ["mon"] + 3 * ["mgr"] + 3 * ["osd"]
    assert restart.status.state == "ended"
    await nothing_left(rig)
