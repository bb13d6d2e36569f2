"""Initialization, and the creation, control and removal of Ceph's daemons."""

import asyncio
import errno

import pytest
from msgspec.structs import replace

from cluster.ceph import config, placement
from cluster.ceph.maps import Daemon
from cluster.errors import Conflict, InvalidInput, NotFound, TaskFailed, Unavailable
from cluster.node.ceph.client import CephRefusal
from cluster.replica.operations import Remove, Write
from tests.node.ceph.answers import answering
from tests.node.ceph.steps import NETWORK, assert_consistent, hosts

OSDS = [Daemon("osd", str(each)) for each in range(3)]
OTHER = "[global]\nfsid = 11111111-1111-1111-1111-111111111111\n"


async def test_init_is_repeatable_and_can_run_on_all_nodes_at_once(tmp_path):
    async with hosts(tmp_path, monitors=None) as nodes:
        await asyncio.gather(*(each.configuration.init("127.20.0.7/24") for each in nodes))
        tree, version = nodes[0].tree, nodes[0].tree.version
        await nodes[1].configuration.init()
        assert tree.version == version and config.setting(tree, "public_network") == NETWORK
        assert {await each.host.fsid() for each in nodes} == {config.setting(tree, "fsid")}


@pytest.mark.parametrize(
    "given",
    [{"network": "127.20.0.1"}, {"network": "10.0.0.0/8\nkey=1"}, {"min_size": 4}, {"cluster_network": "fd00::/64"}],
)
async def test_invalid_settings_change_nothing(tmp_path, given):
    async with hosts(tmp_path, monitors=None) as (alpha, *_):
        with pytest.raises(InvalidInput):
            await alpha.configuration.init(**given)
        assert not config.is_deployed(alpha.tree)


async def test_the_configuration_of_another_cluster_is_never_changed(tmp_path):
    async with hosts(tmp_path, monitors=None) as (alpha, beta, _):
        await alpha.store.propose([Write(config.CONF, OTHER.encode())], "")
        for step in (alpha.configuration.init(), alpha.removal.purge(print), alpha.monitors.create("alpha", print)):
            with pytest.raises(Conflict, match="did not deploy"):
                await step
        await alpha.restart()
        assert (config.text(alpha.tree), await alpha.host.fsid()) == (OTHER, "")

        await alpha.store.propose([Remove(config.CONF)], "")
        await beta.host.configure(OTHER, {}, "beta")
        await alpha.configuration.init()
        with pytest.raises(Conflict, match="another Ceph cluster"):
            await beta.configuration.sync()
        await beta.removal.purge(print)
        assert (await beta.host.fsid()).startswith("1111")


async def test_monitors_that_are_created_at_once_form_one_cluster(tmp_path):
    async with hosts(tmp_path, monitors=0) as nodes:
        await asyncio.gather(*(each.monitors.create(each.name, print) for each in nodes))
        assert len(await assert_consistent(nodes)) == 6 and len(config.deployment(nodes[0].tree).founders) == 1
        for name, reason in (("alpha", "already exists"), ("beta", "already exists"), ("other", "already in use")):
            with pytest.raises(Conflict, match=reason):
                await nodes[0].monitors.check_create(name)
        with pytest.raises(Conflict, match="already use the network"):
            await nodes[0].configuration.init("192.0.2.0/24")


async def test_a_daemon_that_does_not_start_fails_and_is_rolled_back(tmp_path):
    async with hosts(tmp_path, monitors=2) as nodes:
        gamma, before = nodes[2], await assert_consistent(nodes)
        gamma.host.start = gamma.host.stop
        attempts = {gamma.monitors: "gamma", gamma.services: Daemon("mds", "a"), gamma.osds: await gamma.spec()}
        for component, what in attempts.items():
            with pytest.raises(TaskFailed, match="has not joined"):
                await component.create(what, print)
            assert await assert_consistent(nodes) == before


async def test_an_election_does_not_fail_a_creation(tmp_path):
    async with hosts(tmp_path, monitors=0) as nodes:
        answering(nodes[0], "auth get-or-create", Unavailable("election"))
        await nodes[0].monitors.create("alpha", print)
        assert await assert_consistent(nodes) == {"mon.alpha", "mgr.alpha"}


async def test_only_one_of_two_simultaneous_stops_is_approved(tmp_path):
    async with hosts(tmp_path, osds=3) as nodes:
        for kind, reason in (("osd", "Other OSDs are down"), ("mon", "lose its quorum")):
            stops = [each.control.stop(await each.control.select(kind), print) for each in nodes[:2]]
            first, second = await asyncio.gather(*stops, return_exceptions=True)
            assert first is None and reason in second.message
        with pytest.raises(Conflict, match="lose its quorum"):
            await nodes[1].monitors.destroy("beta", print)
        await nodes[1].control.stop(await nodes[1].control.select("ceph.target"), print, force=True)
        assert not any((await nodes[1].host.daemons()).values())


async def test_outdated_answers_approve_nothing(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=3) as (_, beta, _):
        answering(beta, "osd ok-to-stop", None, CephRefusal("33 PGs would become inactive", errno.EBUSY))
        with pytest.raises(Conflict, match="33 PGs"):
            await beta.control.stop([OSDS[1]], print)
        with pytest.raises(Conflict, match="lock"):
            await beta.approval.approve([OSDS[1]], "an owner without the lock")
        await beta.control.stop([OSDS[1]], print)
        answering(
            beta, "pg dump", *[{"pg_stats": [{"pgid": "1.0", "acting": [0, 1, 2], "state": "active+clean"}]}] * 99
        )
        with pytest.raises(Conflict, match="has not confirmed"):
            await beta.osds.destroy(1, print)


async def test_a_stop_ends_when_the_monitors_report_its_result(tmp_path):
    """They lag behind the manager, and first repeat the state from before the stop."""
    async with hosts(tmp_path, monitors=1, osds=3) as (_, beta, _):
        read_maps, states = beta.client.maps, ["active+clean"] * 2 + ["stale+active+clean", "peering"]

        async def lagging():
            maps = await read_maps()
            if maps.osd(1).is_up:
                return maps
            return replace(maps, pg_states={states.pop(0) if states else "active+undersized": 32})

        beta.client.maps = lagging
        answering(beta, "pg dump", *[{"pg_stats": [{"acting": [0, 2], "state": "active+undersized"}]}] * 99)
        await beta.control.stop([OSDS[1]], print)
        for _ in range(3):
            assert await beta.approval.destroy_obstacle(OSDS[1]) == ""


async def test_a_deletion_right_after_the_stop_waits_for_peering(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=3) as (_, beta, _):
        await beta.control.stop([OSDS[1]], print)
        status = await beta.client.command("status")
        peering = status | {"pgmap": status["pgmap"] | {"pgs_by_state": [{"state_name": "peering", "count": 32}]}}
        answering(beta, "status", *[peering] * 3)
        async with beta.lock.held("", "Delete") as owner:
            await beta.approval.approve_destroy(OSDS[1], owner)
        assert (await beta.client.maps()).is_active


async def test_an_osd_that_runs_or_is_needed_is_not_destroyed(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=3) as (alpha, beta, _):
        with pytest.raises(Conflict, match="still running"):
            await alpha.osds.destroy(0, print)
        await alpha.host.stop(OSDS[0])
        await alpha.osds.destroy(0, print, uuid="of an earlier OSD")
        with pytest.raises(NotFound):
            await beta.osds.check_destroy(0)
        await beta.host.stop(OSDS[1])
        with pytest.raises(Conflict, match="only current copy"):
            await alpha.osds.destroy(0, print)
        assert len((await alpha.client.maps()).osds) == 3


async def test_a_dead_node_is_removed_and_cleans_up_if_it_returns(tmp_path):
    async with hosts(tmp_path, osds=3) as nodes:
        alpha, _, gamma = nodes
        with pytest.raises(Conflict, match="still running on gamma"):
            await alpha.removal.remove_node("gamma", print)
        await gamma.client.close()
        await alpha.removal.remove_node("gamma", print)
        assert placement.nodes(alpha.tree) == ["alpha", "beta"] and not (await alpha.client.maps()).daemons_on("gamma")
        await gamma.restart()
        assert len(await assert_consistent(nodes)) == 6


async def test_purge_refuses_until_ceph_is_empty(tmp_path):
    async with hosts(tmp_path, osds=1) as nodes:
        alpha = nodes[0]
        with pytest.raises(Conflict, match="pools: vms"):
            await alpha.removal.purge(print)
        await alpha.client.command("osd pool delete", pool="vms")
        with pytest.raises(Conflict, match=r"OSDs: osd\.0"):
            await alpha.removal.purge(print)
        await alpha.control.stop(OSDS[:1], print)
        await alpha.osds.destroy(0, print)
        for node in nodes:
            await node.removal.purge(print)
        assert await assert_consistent(nodes) == set() and all(each.is_dir for each in alpha.tree.walk())


async def test_a_lost_record_is_rebuilt(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=1) as (alpha, *_):
        before, alpha.latest = placement.entries_of(alpha.tree, "alpha"), await alpha.client.maps()
        await alpha.store.propose([Write(placement.path_of("alpha"), b"{")], "")
        await alpha.recovery.recover()
        assert set(placement.entries_of(alpha.tree, "alpha")) == set(before)


async def test_restored_records_delete_nothing_that_ceph_still_uses(tmp_path):
    async with hosts(tmp_path, monitors=1, osds=1) as nodes:
        alpha, path = nodes[0], placement.path_of("alpha")
        await alpha.store.propose([Write(path, alpha.tree.read(path).replace(b'"id"', b'"state":"removed","id"'))], "")
        await alpha.restart()
        assert {"mon.alpha", "osd.0"} <= set(map(str, await alpha.host.daemons()))
        early = alpha.tree.read(config.DEPLOYMENT).replace(b"true", b"false")
        await alpha.store.propose([Write(config.DEPLOYMENT, early)], "")
        with pytest.raises(Conflict, match="pools: vms"):
            await alpha.removal.purge(print)
