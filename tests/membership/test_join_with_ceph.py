"""The survivors of a lost cluster have each left it with Ceph's records, and form a new one."""

import pytest

from cluster.ceph import config, placement
from tests.membership import world as simulation


@pytest.mark.parametrize(
    ("fsid", "wishes", "refusal"),
    [("1", {}, ""), ("2", {"force": True}, "its own Ceph cluster"), ("1", {"witness": True}, "has Ceph daemons")],
)
async def test_a_survivor_joins_only_the_cluster_that_manages_the_same_ceph(world, monkeypatch, fsid, wishes, refusal):
    get = simulation.FakeSession.get

    async def with_deployment(session, path):
        return f"[global]\nfsid = {fsid}\n" if path.endswith("/ceph/cfg/raw") else await get(session, path)

    monkeypatch.setattr(simulation.FakeSession, "get", with_deployment)
    await world.create(world.alpha)
    files = world.beta.disk.store.files
    files[config.DEPLOYMENT] = b'{"fsid": "1"}'
    files[config.CONF] = b"[global]\nfsid = 1\n"
    files |= {placement.path_of(each): placement.render([placement.Entry("mon", each)]) for each in ("alpha", "beta")}
    joining = world.join(world.beta, world.alpha, **wishes)
    if refusal:
        assert refusal in await world.failed(joining) and config.DEPLOYMENT in world.beta.disk.store.files
    else:
        await joining
        assert await world.alpha.online_nodes() == {"alpha", "beta"}
