"""A daemon that is killed before any change of a step resumes it or rolls it back, and leaves nothing behind."""

import itertools

import pytest

from cluster.ceph import config
from cluster.ceph.maps import Daemon
from tests.node.ceph.answers import answering
from tests.node.ceph.steps import Killed, assert_consistent, hosts

OSD, MDS = Daemon("osd", "2"), Daemon("mds", "gamma")


async def killed_at_each_change(nodes, step):
    """Runs the step on gamma, one change further each time. Yields the daemons that exist after the restart."""
    for count in itertools.count():
        nodes[2].changes_left = count
        try:
            await step()
        except Killed:
            await nodes[2].restart()
            yield await assert_consistent(nodes)
        else:
            assert count > 2
            await nodes[2].restart()
            return


async def test_the_first_monitor_and_the_purge(tmp_path):
    async with hosts(tmp_path, monitors=0) as nodes:
        gamma = nodes[2]

        async def initialize():
            for each in nodes:
                await each.configuration.init()

        async for found in killed_at_each_change(nodes, lambda: gamma.monitors.create("gamma", print)):
            assert found in (set(), {"mon.gamma", "mgr.gamma"})
            await gamma.removal.purge(print)
            await initialize()
        async for found in killed_at_each_change(nodes, lambda: gamma.removal.purge(print)):
            assert bool(found) == config.is_deployed(gamma.tree) == bool(await gamma.host.fsid())
            await initialize()
            await gamma.monitors.create("gamma", print)


@pytest.mark.parametrize(("component", "name"), [("monitors", "gamma"), ("services", MDS)])
async def test_a_second_monitor_and_a_metadata_server(tmp_path, component, name):
    async with hosts(tmp_path, monitors=1) as nodes:

        def create():
            return getattr(nodes[2], component).create(name, print)

        def destroy():
            return getattr(nodes[2], component).destroy(name, print)

        async for _ in killed_at_each_change(nodes, create):
            assert all((await nodes[2].host.daemons()).values())
            await destroy()
        async for _ in killed_at_each_change(nodes, destroy):
            await create()


@pytest.mark.parametrize("reused_id", [None, 2])
async def test_an_osd_and_its_replacement(tmp_path, reused_id):
    async with hosts(tmp_path, monitors=1, osds=3) as nodes:
        gamma = nodes[2]

        async def create():
            assert await gamma.osds.create(await gamma.spec(reused_id=reused_id), print) == 2

        async def destroy():
            await gamma.host.stop(OSD)
            await gamma.osds.destroy(2, print, cleanup=True, keep_id=bool(reused_id))

        async for found in killed_at_each_change(nodes, destroy):
            await (gamma.host.start(OSD) if "osd.2" in found else create())
        async for _ in killed_at_each_change(nodes, create):
            assert not reused_id or (await gamma.client.maps()).osd(2)
            await destroy()


async def test_an_osd_that_has_been_up_is_kept_even_if_it_is_down_now(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=2) as nodes:
        gamma = nodes[2]
        spec, gamma.changes_left = await gamma.spec(), 3
        with pytest.raises(Killed):
            await gamma.osds.create(spec, print)
        assert (await gamma.client.maps()).osd(2).is_up
        await nodes[0].host.stop(OSD)
        await gamma.restart()
        assert "osd.2" in await assert_consistent(nodes)
        assert await gamma.osds.create(spec, print) == 2


async def test_an_osd_that_comes_up_during_its_rollback_is_kept(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=2) as nodes:
        gamma = nodes[2]
        spec, gamma.changes_left = await gamma.spec(), 3
        with pytest.raises(Killed):
            await gamma.osds.create(spec, print)
        gamma.changes_left = 100
        booting = await gamma.client.command("osd dump")
        booting["osds"][2] |= {"up": 0, "up_from": 0}
        answering(gamma, "osd dump", booting)
        assert await gamma.osds.create(spec, print) == 2
        assert "osd.2" in await assert_consistent(nodes)


async def test_an_interrupted_restart_leaves_no_daemon_stopped(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=3) as nodes:
        async for _ in killed_at_each_change(nodes, lambda: nodes[2].control.restart([OSD], print)):
            assert await nodes[2].host.daemons() == {OSD: True}
