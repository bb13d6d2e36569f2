"""The client and the summary of an external storage, against a real Ceph cluster with one OSD."""

import errno
import json
import uuid

import pytest

from cluster.ceph import config, placement
from cluster.control.ceph_status_requests import CephSummary
from cluster.errors import Conflict, Unavailable
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.components.pools import Pools
from cluster.node.ceph.rados_client import RadosClient
from cluster.replica.operations import Mkdir
from cluster.storage.ceph.connection import binding
from lab.ceph import POOL
from tests.ceph import running_ceph
from tests.node.alone import alone

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def ceph():
    with running_ceph() as running:
        yield running


@pytest.fixture
async def node(tmp_path):
    async with alone(tmp_path / "alpha") as running:
        yield running


@pytest.fixture
async def client(node, ceph):
    await node.write(config.CONF, f"[global]\nmon_host = {ceph.address}\n")
    await node.write(config.ADMIN_KEYRING, ceph.keyring("admin"))
    client = RadosClient(node.daemon.options, node.daemon.local_store)
    yield client
    await client.close()


async def test_maps_images_and_the_crush_map_are_read(client, node, ceph):
    await node.change(Mkdir("nodes/beta"))
    await node.write(placement.path_of("beta"), placement.render([placement.Entry("mon", "a")]).decode())
    maps = await client.maps()
    (monitor,), (osd,), (pool,) = maps.monitors, maps.osds, maps.pools
    assert (monitor.host, monitor.address, monitor.is_up) == ("beta", ceph.address, True)
    assert (osd.size, osd.version, pool.name, pool.rule.failure_domain) == (8 << 30, monitor.version, POOL, "osd")
    assert pool.placed == 1
    assert maps.has_manager and not maps.flags
    await client.init_rbd_pool(POOL)
    rbd = binding("rbd").RBD()
    with ceph.open_pool() as context:
        rbd.create(context, "plain", 1 << 20)
        rbd.namespace_create(context, "tenant")
        context.set_namespace("tenant")
        rbd.create(context, "trashed", 1 << 20)
        rbd.trash_move(context, "trashed")
    assert await client.images(POOL) == ["plain", "trashed"]
    assert "device 0 osd.0" in await client.crush_text()


@pytest.mark.exhaustive
async def test_a_pool_with_one_new_object_or_an_image_of_another_pool_is_not_empty(client, node, ceph):
    pools, rbd = Pools(client, node.daemon.ceph.storages), binding("rbd").RBD()
    ceph.add_pool("data")
    try:
        await client.init_rbd_pool("data")
        with ceph.open_pool("data") as data, ceph.open_pool() as images:
            data.set_namespace("tenant")
            data.write_full("note", b"x")
            with pytest.raises(Conflict, match="contains data"):
                await pools.check_destroy("data", "")
            data.remove_object("note")
            rbd.create(images, "split", 1 << 20, data_pool="data")
            with pytest.raises(Conflict, match=r"disk images \(1\)"):
                await pools.check_destroy("data", "")
            rbd.remove(images, "split")
        await pools.check_destroy("data", "")
    finally:
        await pools.delete("data", print)


async def test_commands_take_input_and_refusals_hide_keys(client, ceph):
    assert await client.command("config-key set", b"plain text", key="note") is None
    assert await client.command("config-key get", key="note") == "plain text"
    with pytest.raises(CephRefusal, match=r"unrecognized pool '\*\*\*'") as refusal:
        await client.command("osd pool get", pool=ceph.keys["client.admin"], var="size")
    assert refusal.value.errno == errno.ENOENT
    with pytest.raises(CephRefusal, match="osd ok-to-stop"):
        await client.command("osd ok-to-stop", ids=["0"])
    with pytest.raises(CephRefusal, match="does not exist"):
        await client.images("missing")


async def test_only_a_stopped_osd_is_destroyed_and_purged(client):
    new = (await client.command("osd new", uuid=str(uuid.uuid4())))["osdid"]
    await client.command("osd destroy", id=new, yes_i_really_mean_it=True)
    assert (await client.maps()).osd(new).is_destroyed
    await client.command("osd purge", id=new, yes_i_really_mean_it=True)
    assert (await client.maps()).osd(new) is None
    with pytest.raises(CephRefusal, match="not `down`"):
        await client.command("osd purge", id=0, yes_i_really_mean_it=True)


async def test_the_client_follows_the_store(client, node, ceph):
    await client.command("auth ls")
    await node.write(config.ADMIN_KEYRING, ceph.keyring().replace("quire", "admin"))
    with pytest.raises(Unavailable, match="denied access"):
        await client.command("auth ls")
    await node.write(config.CONF, "[global]\n")
    with pytest.raises(Unavailable, match="no monitors"):
        await client.maps()


async def test_an_external_storage_shows_what_its_key_may_read(node, ceph):
    await node.change(Mkdir("priv/ceph", parents=True))
    await node.write("priv/ceph/far.keyring", ceph.keyring())
    await node.write("storage.cfg", f"rbd: far\n\tmonhost {ceph.address}\n\tpool {POOL}\n\tusername quire\n")
    found = await node.ask(CephSummary("root@pam"))
    assert (found["state"], found["storage"], found["is_deployed"], found["managers"]) == ("ok", "far", False, [])
    assert found["capacity"]["raw_total"] == 8 << 30 and found["pools"][0]["name"] == POOL
    assert ceph.keys["client.quire"] not in json.dumps(found)


async def test_a_frozen_manager_is_noticed_before_the_monitors_report_it(client, ceph):
    with ceph.silenced("mgr.x"):
        maps = await client.maps()
    assert not maps.has_manager and not maps.is_clean and maps.osds[0].is_up
