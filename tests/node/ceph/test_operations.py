"""Ceph's operations on real daemons with the simulated Ceph: interruptions, failures, retries and cancellations."""

import asyncio
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from cluster.ceph import config, placement
from cluster.ceph.maps import Daemon
from cluster.control.ceph_operation_requests import (
    AddDisks,
    AddNode,
    ControlCephOperation,
    Deploy,
    ReplaceDisk,
    RestartCephDaemons,
    RetireNode,
    ReviewCephChange,
    StartCephChange,
)
from cluster.control.store_requests import StoreWrite
from cluster.errors import Conflict, Forbidden, TaskFailed
from cluster.network.probes.model import FULL, SMALL, Attachment
from cluster.node.ceph.operations import driver, surveyor
from cluster.node.ceph.operations.responder import Probed, Responder
from cluster.node.ceph.operations.steps.table import ACTIONS
from cluster.node.ceph.simulated.host import SimulatedCephHost
from cluster.replica.operations import Mkdir
from tests.cheap import EXHAUSTIVE
from tests.node.ceph.rig import NETWORK, ROOT, cluster
from tests.waiting import until

pytestmark = pytest.mark.slow
ADMIN = "admin@pve"


@pytest.fixture
async def rig(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as rig:
        yield rig


class Traps:
    """Blocks a node once after each given step or change of its host, before the result is recorded."""

    def __init__(self, monkeypatch, node, actions=(), changes=()):
        self.node, self.sprung, self.is_blocked = node, set(), False
        for name in actions:
            monkeypatch.setitem(ACTIONS, name, self._after(name, ACTIONS[name], lambda run: run.env.node))
        for name in changes:
            trapped = self._after(name, getattr(SimulatedCephHost, name), lambda host: host._node)
            monkeypatch.setattr(SimulatedCephHost, name, trapped)

    def _after(self, name, function, node_of):
        async def trapped(first, *args, **kwargs):
            result = await function(first, *args, **kwargs)
            if node_of(first) == self.node and name not in self.sprung:
                self.sprung.add(name)
                self.is_in_recovery = "Recovery" in asyncio.current_task().get_coro().__qualname__
                self.is_blocked = True
                await asyncio.Event().wait()
            return result

        return trapped

    async def restart_until_done(self, rig, request):
        await rig.ask(request, self.node)
        while True:
            await until(lambda: self.is_blocked or not rig[self.node].ceph_operations.read().is_running)
            if not self.is_blocked:
                break
            self.is_blocked = False
            if EXHAUSTIVE or self.is_in_recovery or len(self.sprung) == 1:
                await rig.stop(self.node)
                await rig.start(self.node)
            else:
                await self._drop_task(rig)
        await ends_as(rig, "done")

    async def _drop_task(self, rig):
        """Ends the task as an exit does, at a tenth of the cost of a new daemon."""
        operations = rig[self.node].ceph_operations
        with patch.dict(vars(operations._env), is_shutting_down=lambda: True):
            rig[self.node].tasks.stop(upid := operations.read().position(self.node).upid)
            assert await rig.finish(upid) == "stopped"
        operations._commands = None
        operations._due.set()


async def ends_as(rig, state):
    def is_idle(daemon):
        return not (daemon.ceph_operations.read().is_running or daemon.ceph.lock.holder())

    await until(lambda: all(map(is_idle, rig.daemons.values())))
    progress = await rig.progress()
    assert progress["state"] == state, progress["message"]
    return progress


async def control(rig, command):
    assert await rig.finish(await rig.ask(ControlCephOperation(command, ROOT))) == "OK"
    await ends_as(rig, "done" if command == "retry" else "canceled")


def simulation(rig):
    with rig["alpha"].ceph.host._files.cluster() as state:
        return state


async def check_no_orphans(rig, count):
    maps, state = await rig["alpha"].ceph.client.maps(), simulation(rig)
    local = {osd.uuid for each in rig.daemons.values() for osd in await each.ceph.host.osds()}
    assert local == {each.uuid for each in maps.osds} and len(local) == count
    assert all(each.is_up and each.is_in and each.crush_weight for each in maps.osds)
    daemons = set(map(str, placement.all_daemons(rig["alpha"].local_store.tree)))
    assert {each for each in state.keys if each[:3] in ("osd", "mgr", "mds")} == {
        one for one in daemons if one[:3] != "mon"
    }
    assert state.noout == []
    return maps


async def osd_on(rig, node):
    return next(each for each in (await rig["alpha"].ceph.client.maps()).osds if each.host == node)


async def test_deployment_replacement_and_restart_resume_after_an_interruption_in_each_step(rig, monkeypatch):
    changes = ("create_monitor", "create_service", "create_osd", "remove_osd", "stop")
    traps = Traps(monkeypatch, "alpha", ACTIONS, changes)
    deploy = Deploy(network=NETWORK, disks=await rig.disks("/dev/sdc"), cephfs=True, encrypted=True)
    await traps.restart_until_done(rig, StartCephChange(deploy, ROOT))
    await check_no_orphans(rig, 3)
    assert all(each.storages.state(name).active for each in rig.daemons.values() for name in ("ceph", "cephfs"))

    old, (disk,) = await osd_on(rig, "alpha"), await rig.disks("/dev/sdd", "alpha")
    await traps.restart_until_done(rig, StartCephChange(ReplaceDisk(osdid=old.id, disk=disk), ROOT))
    (new,) = await rig["alpha"].ceph.host.osds()
    assert (new.id, new.encrypted, new.volumes[0].devices) == (old.id, True, ("/dev/sdd",))

    before = simulation(rig).started
    await traps.restart_until_done(rig, RestartCephDaemons("all", ROOT))
    after = simulation(rig).started
    assert min(after.values()) > max(before.values())
    assert [each[:3] for each in sorted(after, key=after.get)][::3] == ["mon", "mgr", "osd", "mds"]
    assert traps.sprung >= {*changes, "initialize", "create-fs", "destroy-osd", "restart"}


async def test_an_interrupted_retirement_moves_everything_to_an_added_node(rig, monkeypatch):
    await rig.deploy(cephfs=True)
    traps = Traps(monkeypatch, "alpha", ACTIONS, ["remove", "remove_osd"])
    with pytest.raises(Conflict, match="needs OSDs on 3 nodes"):
        await rig.change(RetireNode(name="alpha"))
    await rig.join()
    await rig.change(AddNode(name="delta", disks=await rig.disks("/dev/sdc", "delta")))
    await traps.restart_until_done(rig, StartCephChange(RetireNode(name="alpha"), ROOT))
    maps = await check_no_orphans(rig, 3)
    assert [each.kind for each in maps.daemons_on("delta")] == ["mon", "mgr", "osd", "mds"]
    assert not maps.daemons_on("alpha") and not await rig["alpha"].ceph.host.daemons()
    assert traps.sprung == {"drain", "stop-osds", "remove-node", "remove", "remove_osd"}


async def test_the_review_reports_the_network_older_nodes_and_a_foreign_cluster(rig, monkeypatch):
    request = ReviewCephChange(Deploy(network=NETWORK, disks=await rig.disks("/dev/sdc")), ROOT)

    async def review(kind, largest=FULL, latency_s=0.0):
        async def probe(responder, addresses):
            return Probed(Attachment(9000), dict.fromkeys(addresses if largest else (), largest), latency_s)

        monkeypatch.setattr(Responder, "_probe", probe)
        return " ".join((await rig.ask(request))[kind])

    assert "packets of 9000 bytes do not" in await review("errors", SMALL)
    assert "20 ms" in await review("warnings", latency_s=0.02)
    assert "No node can reach" in await review("errors", 0)
    await rig["alpha"].local_store.driver.propose([Mkdir("firewall", parents=True)], user=ROOT, door="api")
    await rig.ask(StoreWrite("firewall/cluster.fw", b"[OPTIONS]\nenable: 1\n"))
    assert "firewall blocks ping" in await review("warnings", 0)
    await rig.ask(StoreWrite("ceph.conf", b"[global]\nfsid = other\n"))
    assert "did not deploy" in await review("errors")
    monkeypatch.setattr(surveyor, "DEPLOYS_CEPH", "99.0")
    assert "Upgrade it first" in await review("errors")


async def test_a_canceled_deployment_leaves_nothing_even_on_an_offline_node(rig, monkeypatch):
    traps = Traps(monkeypatch, "gamma", changes=["create_osd"])
    monkeypatch.setattr(driver, "OFFLINE_S", 0)
    upid = await rig.ask(StartCephChange(Deploy(network=NETWORK, disks=await rig.disks("/dev/sdc")), ROOT))
    await until(lambda: traps.is_blocked)
    await rig.stop("gamma")
    assert "gamma: The node has been offline" in await rig.finish(upid)
    assert "wiped" in (await ends_as(rig, "failed"))["on_cancel"]
    assert "gamma" in rig["beta"].ceph_operations.conditions()[0].sentence

    await control(rig, "cancel")
    await rig.start("gamma")
    await until(lambda: not any(each.ceph.host._files.host().fsid for each in rig.daemons.values()))
    assert not config.is_deployed(rig["alpha"].local_store.tree) and not rig["beta"].ceph_operations.conditions()
    await rig.deploy()
    await check_no_orphans(rig, 3)


async def test_only_root_retries_a_failed_change_and_a_swapped_disk_is_never_written(rig, monkeypatch):
    await rig.deploy()
    await rig.ask(StoreWrite("user.cfg", f"user:{ADMIN}:1:0::::::\nacl:1:/:{ADMIN}:Administrator:\n".encode()))
    change, disk = AddDisks(disks=await rig.disks("/dev/sdd", "beta")), SimulatedCephHost._disk

    def swapped_after_the_preflight(host, *args):
        is_running = rig["beta"].ceph_operations.read().is_running
        return replace(disk(host, *args), identity="another") if is_running else disk(host, *args)

    with monkeypatch.context() as patched:
        patched.setattr(SimulatedCephHost, "_disk", swapped_after_the_preflight)
        assert "was replaced" in await rig.finish(await rig.ask(StartCephChange(change, ROOT)))
    assert [each["state"] for each in (await ends_as(rig, "failed"))["nodes"]] == ["failed"]
    await check_no_orphans(rig, 3)
    assert "has not finished" in (await rig.ask(ReviewCephChange(change, ROOT), "gamma"))["errors"][0]
    for request in (
        StartCephChange(change, ADMIN),
        *(ControlCephOperation(each, ADMIN) for each in ("retry", "cancel")),
    ):
        with pytest.raises(Forbidden):
            await rig.ask(request)
    await control(rig, "retry")

    traps = Traps(monkeypatch, "beta", ["stop-osds"])
    old, (spare,) = await osd_on(rig, "beta"), await rig.disks("/dev/sde", "beta")
    upid = await rig.ask(StartCephChange(ReplaceDisk(osdid=old.id, disk=spare), ROOT))
    await until(lambda: traps.is_blocked)
    assert (await osd_on(rig, "beta")).crush_weight == 0
    await control(rig, "cancel")
    assert "canceled" in await rig.finish(upid)
    assert (await check_no_orphans(rig, 4)).osd(old.id).uuid == old.uuid

    start = StartCephChange(AddDisks(disks=(spare,)), ROOT)
    results = await asyncio.gather(*(rig.ask(start, each) for each in rig.daemons), return_exceptions=True)
    assert [await rig.finish(each) for each in results if not isinstance(each, Conflict)] == ["OK"]


async def test_a_restart_that_is_stopped_or_fails_clears_its_flag_and_resumes(rig, monkeypatch):
    await rig.deploy()
    before, osd = simulation(rig).started, f"osd.{(await osd_on(rig, 'alpha')).id}"
    for options in ({"dry_run": True}, {"only_outdated": True}):
        assert await rig.finish(await rig.ask(RestartCephDaemons("osd", ROOT, **options))) == "OK"
    assert await rig["alpha"].ceph_operations.finish_upgrade(ROOT) == "" and simulation(rig).started == before

    traps = Traps(monkeypatch, "alpha", changes=["stop"])
    upid = await rig.ask(RestartCephDaemons("osd", ROOT, local=True))
    await until(lambda: traps.is_blocked)
    assert simulation(rig).noout == [osd]
    rig["alpha"].tasks.stop(upid)
    await ends_as(rig, "failed")
    await check_no_orphans(rig, 3)

    async def broken(host, daemon):
        raise TaskFailed("The unit failed.")

    resume = RestartCephDaemons("osd", ROOT, local=True, resume=True)
    with monkeypatch.context() as patched:
        patched.setattr(SimulatedCephHost, "start", broken)
        assert "The unit failed." in await rig.finish(await rig.ask(resume))
    assert simulation(rig).noout == []
    assert await rig.finish(await rig.ask(resume)) == "OK"
    await check_no_orphans(rig, 3)


async def test_a_dead_disk_is_replaced_and_a_dead_node_is_retired(rig):
    await rig.deploy()
    old, (spare,) = await osd_on(rig, "beta"), await rig.disks("/dev/sdd", "beta")
    await rig["beta"].ceph.host.stop(Daemon("osd", str(old.id)))
    await rig.change(ReplaceDisk(osdid=old.id, disk=spare))
    assert (await check_no_orphans(rig, 3)).osd(old.id).uuid != old.uuid

    await rig.stop("gamma")
    await rig.change(RetireNode(name="gamma", dead=True, degraded=True))
    assert (await check_no_orphans(rig, 2)).daemons_on("gamma") == []
    await rig.start("gamma")
    await until(lambda: not placement.entries_of(rig["gamma"].local_store.tree, "gamma"))
    await rig.change(AddNode(name="gamma", disks=await rig.disks("/dev/sdd", "gamma")))
    assert len((await check_no_orphans(rig, 3)).monitors) == 3
