"""Hosts that go down unasked, a Ceph that does not respond, and the addresses that its daemons use."""

import os
import socket
import time
from unittest.mock import AsyncMock

import psutil
import pytest

from cluster.ceph import config
from cluster.ceph.downtime import Absence
from cluster.ceph.maps import Daemon
from cluster.control.availability_requests import ChangeResource, GetHaStatus, SimulateFailure
from cluster.control.ceph_status_requests import CephSummary
from cluster.control.preview_requests import PreviewHaState, PreviewNewGuest
from cluster.control.what_if_requests import WhatIf
from cluster.errors import Conflict, Unavailable
from cluster.node.ceph.downtime import record
from cluster.node.host import ceph_daemons
from cluster.process.base import not_installed
from tests.node.ceph.guests import create_vm
from tests.node.ceph.rig import NETWORK, ROOT, cluster
from tests.node.ceph.steps import assert_consistent, hosts
from tests.waiting import until


async def test_nothing_stops_or_is_destroyed_while_another_host_goes_down_without_the_lock(tmp_path):
    async with hosts(tmp_path, osds=3) as (alpha, beta, _):
        osd = Daemon("osd", "0")
        await record.change(beta.store, lambda latest: latest.absences.update(beta=Absence("", int(time.time()))))
        for step in (lambda: alpha.control.stop([osd], print), lambda: alpha.monitors.destroy("alpha", print)):
            with pytest.raises(Conflict, match="beta is rebooting or shutting down"):
                await step()
        await record.change(beta.store, lambda latest: latest.absences.clear())
        await alpha.control.stop([osd], print)


async def test_a_ceph_without_quorum_is_purged_only_by_force_on_a_monitors_node(tmp_path):
    async with hosts(tmp_path, monitors=2, osds=3) as nodes:
        alpha, beta, gamma = nodes
        await beta.host.stop(monitor := Daemon("mon", "beta"))
        with pytest.raises(Conflict, match="pveceph purge --force"):
            await alpha.removal.purge(print)
        with pytest.raises(Conflict, match="alpha and beta"):
            await gamma.removal.purge(print, force=True)
        await beta.host.start(monitor)
        with pytest.raises(Conflict, match="pools: vms"):
            await alpha.removal.purge(print, force=True)
        await beta.host.stop(monitor)
        await alpha.removal.purge(print, force=True)
        for node in nodes:
            await node.restart()
        assert not await assert_consistent(nodes) and not config.is_deployed(alpha.tree)


async def ha_simulation(rig):
    async def failover(*cut_off):
        (found,) = await rig.ask(SimulateFailure(["alpha"], ROOT, cut_off))
        return found

    async def alerts():
        return [each async for each in master.availability.report.conditions()]

    alpha = rig["alpha"]
    await create_vm(rig, 100)
    await rig.ask(ChangeResource("100", "add"))
    # No failover is predicted between taking the lease and arming the watchdog.
    await until(lambda: alpha.availability.report.inputs().agent("alpha").watchdog_s)
    await until(
        lambda: any(each["target"] and each["starts"] for each in alpha.availability.report.simulate_failure({"alpha"}))
    )
    assert (await failover())["target"]
    master = rig[alpha.ha_files.status.master_node]
    await until(alpha.ceph.watch.latest)
    cut_off = (await rig.ask(WhatIf(split="beta")))["ceph"]["cut_off"]
    assert cut_off == ["beta"] and "Ceph storage" in (await failover(*cut_off))["reason"]
    await rig["beta"].ceph.host.stop(Daemon("mon", "beta"))
    alpha.ceph.watch.refresh_soon()
    await until(lambda: not all(each.is_up for each in alpha.ceph.watch.latest().monitors))
    assert not (await failover())["target"] and "Ceph storage would be unavailable" in (await failover())["reason"]
    assert "Ceph storage" in str(await rig.ask(PreviewHaState("vm:100", "started", ROOT)))
    for disks in ({}, {"scsi0": "ceph:1"}):
        preview = await rig.ask(PreviewNewGuest("alpha", ROOT, values={"memory": "64", **disks}, ha=True, count=2))
        assert ("Ceph storage" if disks else "fails over to") in str(preview)
    (service,) = (await rig.ask(GetHaStatus(foreseen=True)))["services"]
    assert not service["fate"]["target"] and "Ceph storage" in service["fate"]["reason"]
    master.ceph.watch.refresh_soon()
    await until(lambda: "Ceph storage" in str(master.availability.report.simulate_failure({"alpha"})))
    assert "Ceph storage would be unavailable" in str(await alerts())


async def used_addresses(rig, monkeypatch):
    async def used():
        return set((await rig["alpha"].host_network.users.usage("")).ceph_in_use)

    await rig["alpha"].ceph.context.records.edit_conf(
        lambda conf: config.with_settings(conf, "global", {"cluster_network": "127.21.0.0/24"})
    )
    monkeypatch.setattr(ceph_daemons, "processes", lambda: {"osd.0": psutil.Process(os.getpid())})
    assert await used() == {"127.20.0.101", NETWORK, "127.21.0.0/24"}  # a stopped daemon may pick any address
    with socket.create_server(("127.20.0.7", 0)), socket.create_server(("127.21.0.7", 0)):
        assert await used() == {"127.20.0.101", "127.20.0.7", "127.21.0.7"}


async def causes_of_an_unknown_status(rig, monkeypatch):
    ceph = rig["gamma"].ceph
    monkeypatch.setattr(ceph.host, "addresses", AsyncMock(return_value=["127.22.0.1/24"]))
    for error, cause in (
        (Unavailable("Timeout"), f"no address in the Ceph network {NETWORK}"),
        (not_installed("rbd"), "packages"),
    ):
        with monkeypatch.context() as patched:
            patched.setattr(ceph.watch._deployed.observer.cache, "command", AsyncMock(side_effect=error))
            await ceph.watch._deployed.poll()
            found = await rig.ask(CephSummary(ROOT), "gamma")
        assert found["state"] == "unknown" and cause in found["checks"][0]["cause"]
        assert "monitors" not in found["checks"][0]["fix"]


@pytest.mark.slow
async def test_what_nodes_report_about_ceph(made_trio, tmp_path, monkeypatch):
    """One test, because the cluster is expensive to set up."""
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        await rig.deploy()
        await ha_simulation(rig)
        await used_addresses(rig, monkeypatch)
        await causes_of_an_unknown_status(rig, monkeypatch)
