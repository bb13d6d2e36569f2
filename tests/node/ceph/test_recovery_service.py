"""Running daemons follow Ceph's files in the store."""

import pytest

from cluster.ceph import config, placement
from cluster.ceph.maps import Daemon
from cluster.control.store_requests import StoreRestore
from cluster.node.ceph.simulated.files import Files
from tests.node.ceph.rig import NETWORK, cluster
from tests.waiting import until


@pytest.mark.slow
async def test_every_node_follows_the_configuration_until_the_purge(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as rig:
        alpha, beta, tree = rig["alpha"].ceph, rig["beta"].ceph, rig["alpha"].local_store.tree

        def fsids():
            return {Files(each.options).host().fsid for each in rig.daemons.values()}

        before = ".".join(map(str, rig["alpha"].local_store.revision))
        await alpha.configuration.init(NETWORK)
        await until(lambda: fsids() == {config.setting(tree, "fsid")})
        for each in (alpha, beta):
            await each.host.install(print)
        await alpha.monitors.create("alpha", print)
        await beta.services.create(Daemon("mds", "beta"), print)

        await alpha.context.records.edit_conf(lambda conf: f"typo\n{conf}")
        await until(lambda: "Line 1 of /etc/pve/ceph.conf" in str(beta.conditions()))
        await alpha.context.records.edit_conf(lambda conf: f"# {conf}")
        await until(lambda: not beta.conditions())

        restored = await rig.ask(StoreRestore("", before, dry_run=True))
        assert not [path for path in restored["paths"] if "ceph" in path and tree.read(path)]

        await alpha.removal.purge(print)
        await until(lambda: fsids() == {""} and not placement.entries_of(tree, "beta"))
