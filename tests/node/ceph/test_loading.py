"""Ceph's services load on demand, and their guards are in place whenever the store has Ceph."""

from cluster.ceph import config
from cluster.control.ceph_status_requests import CephFigures
from cluster.node.daemon import Daemon
from cluster.node.lifecycle import NodeService
from tests.node.ceph.rig import NETWORK, cluster
from tests.waiting import until


def has_guards(daemon):
    return bool(daemon.guests.boot.outages and daemon.shutdown.shared_storages)


async def test_the_guards_exist_from_the_first_commit_and_when_the_store_opens(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as rig:
        beta, seen = rig["beta"], set()
        assert await rig.ask(CephFigures(), "beta") == {}
        assert not any(each.ceph_loader.loaded for each in rig.daemons.values())
        store = beta.local_store
        store.committed.connect(lambda *_: seen.add((config.is_deployed(store.tree), has_guards(beta))))
        await rig.stop("gamma")
        await rig["alpha"].ceph.configuration.init(NETWORK)
        await until(beta.options.ceph_marker.exists)
        assert (True, True) in seen and (True, False) not in seen
        assert {type(each).startup for each in beta.ceph_loader.loaded.in_start_order()} == {NodeService.startup}

        await rig.start("gamma")
        await until(rig["gamma"].options.ceph_marker.exists)
        await rig.stop("beta")
        booted = Daemon(beta.options)
        try:
            booted.local_store.open()
            assert has_guards(booted)
        finally:
            await booted.local_store.close()
            await booted.stop()


async def test_a_host_is_cleaned_up_although_the_store_has_no_ceph(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as rig:
        marker = rig["beta"].options.ceph_marker
        await rig.stop("beta")
        marker.write_text("the fsid of a former cluster")
        await rig.start("beta")
        await until(lambda: not marker.exists())
