"""The steps of Ceph's upgrade notes, other than the order of the restarts."""

import errno
from functools import partial
from unittest.mock import AsyncMock

import pytest

from cluster.control.ceph_operation_requests import ControlCephOperation, RestartCephDaemons
from cluster.control.ceph_requests import ControlCephDaemons
from cluster.control.host_requests import HostPower, PlanHostPower
from cluster.errors import Conflict, TaskFailed
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.operations.steps.table import ACTIONS
from cluster.node.ceph.simulated import queries
from cluster.node.ceph.simulated.client import SimulatedCephClient
from tests.node.ceph.rig import ROOT, cluster
from tests.waiting import until


async def test_metadata_servers_restart_with_one_rank_and_without_standby_replay(made_trio, tmp_path, monkeypatch):
    async with cluster(made_trio, tmp_path) as rig:
        await rig.deploy(cephfs=True)
        alpha, restart, during = rig["alpha"], ACTIONS["restart"], []
        for name, value in (("max_mds", "2"), ("allow_standby_replay", "true")):
            await alpha.ceph.client.command("fs set", fs_name="cephfs", var=name, val=value)

        async def settings():
            found = (await alpha.ceph.client.command("fs dump"))["filesystems"][0]["mdsmap"]
            return found["max_mds"], found["flags"]

        async def observed(run):
            during.append(await settings())
            await restart(run)

        monkeypatch.setitem(ACTIONS, "restart", observed)
        assert await rig.finish(await rig.ask(RestartCephDaemons("mds", ROOT))) == "OK"
        assert (set(during), await settings()) == ({(1, 0)}, (2, 32))

        monkeypatch.setitem(ACTIONS, "restart", AsyncMock(side_effect=TaskFailed("The unit failed.")))
        assert "The unit failed." in await rig.finish(await rig.ask(RestartCephDaemons("mds", ROOT)))
        assert await settings() == (1, 0)
        assert await rig.finish(await rig.ask(ControlCephOperation(command="cancel", user=ROOT))) == "OK"
        assert await settings() == (2, 32)

        assert not await alpha.updates.local._ceph.reboot_deferral()
        monkeypatch.setattr(alpha.ceph.host, "installed_version", AsyncMock(return_value="18.2.8"))
        assert "metadata servers" in await alpha.updates.local._ceph.reboot_deferral()
        with pytest.raises(Conflict, match="same Ceph version"):
            await rig.ask(RestartCephDaemons("mds", ROOT))


async def test_a_refused_osd_release_fails_at_once_with_the_reason(made_trio, tmp_path, monkeypatch):
    send, refusals = SimulatedCephClient.command, [CephRefusal("not all mons are reef", errno.EPERM)]

    async def refusing_once(client, prefix, *given, **arguments):
        if prefix == "osd require-osd-release" and refusals:
            raise refusals.pop()
        return await send(client, prefix, *given, **arguments)

    async with cluster(made_trio, tmp_path) as rig:
        await rig.deploy()
        monkeypatch.setattr(queries, "RELEASE", "pacific")
        monkeypatch.setattr(SimulatedCephClient, "command", refusing_once)
        upid = await rig.ask(RestartCephDaemons("all", ROOT, only_outdated=True))
        assert "not all mons are reef" in await rig.finish(upid)


async def test_a_manual_reboot_or_restart_keeps_the_upgrade_order(made_trio, tmp_path, monkeypatch):
    async with cluster(made_trio, tmp_path) as rig:
        await rig.deploy()
        await until(lambda: not rig["alpha"].ceph.lock.holder())
        monkeypatch.setattr(rig["alpha"].ceph.host, "installed_version", AsyncMock(return_value="19.2.3"))
        restart = partial(ControlCephDaemons, user=ROOT, action="restart")
        for request in (HostPower("reboot"), HostPower("shutdown", force=False), restart(service="osd")):
            with pytest.raises(Conflict, match="monitors must be upgraded first"):
                await rig.ask(request)
        assert "monitors must be upgraded first" in str((await rig.ask(PlanHostPower("reboot")))["warnings"])
        for request in (restart(service="mon"), restart(service="osd", force=True)):
            assert await rig.finish(await rig.ask(request)) == "OK"
