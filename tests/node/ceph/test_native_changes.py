"""Quire follows the changes that an administrator makes with Ceph's own tools, or by moving disks."""

from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from cluster.ceph import config, placement
from cluster.ceph.maps import Daemon
from cluster.control import ceph_operation_requests as operations
from cluster.control import ceph_requests as requests
from cluster.control import disk_requests
from cluster.errors import Conflict, InvalidInput
from cluster.node.ceph.reconciling import Reconciler
from cluster.node.ceph.simulated.files import Files
from cluster.node.proposals import propose
from cluster.replica.operations import Write
from cluster.storage import definition, secrets
from tests.node.ceph.rig import NETWORK, ROOT, cluster
from tests.waiting import until


@pytest.fixture
async def rig(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as started:
        await started.deploy()
        yield started


async def native(rig, prefix, **arguments):
    return await rig["alpha"].ceph.client.command(prefix, **arguments)


async def osd_on(rig, node):
    return next(each for each in (await rig["alpha"].ceph.client.maps()).osds if each.host == node)


async def add_disk(rig, node, path="/dev/sdd", **more):
    await rig.change(operations.AddDisks(disks=await rig.disks(path, node), **more))


async def purge(rig, osd):
    await rig[osd.host].ceph.host.stop(Daemon("osd", str(osd.id)))
    await native(rig, "osd purge", id=osd.id)


async def review(rig, change):
    return await rig.ask(operations.ReviewCephChange(change, ROOT))


def recorded(rig, node, kind="osd"):
    return [each.id for each in placement.entries_of(rig["alpha"].local_store.tree, node) if each.kind == kind]


async def disk_row(rig, node, path):
    rows = await rig.ask(disk_requests.ListDisks(user=ROOT), node)
    return next(each for each in rows if each["devpath"] == path)


async def test_a_rule_that_places_nothing_is_refused_and_reported_if_it_is_set_anyway(rig):
    await native(rig, "osd crush rule create-replicated", name="by-rack", root="default", type="rack")
    with pytest.raises(InvalidInput, match="only 0 copies with the CRUSH rule by-rack"):
        await rig.ask(requests.ChangeCephPool(ROOT, "ceph", crush_rule="by-rack"))
    (preview,) = await rig.ask(requests.PreviewCephPool(ROOT, "ceph", crush_rule="by-rack"))
    assert preview["level"] == "bad"
    await native(rig, "osd pool set", pool="ceph", var="crush_rule", val="by-rack")
    rig["alpha"].ceph.watch.refresh_soon()
    assert (await rig["alpha"].ceph.watch.summary())["state"] == "error"
    assert await rig.finish(await rig.ask(requests.ChangeCephPool(ROOT, "ceph", crush_rule="replicated_rule"))) == "OK"
    assert (await rig["alpha"].ceph.watch.summary())["state"] == "ok"


async def test_a_reused_id_belongs_to_the_node_that_ceph_reports(rig):
    await add_disk(rig, "gamma")
    await purge(rig, old := await osd_on(rig, "gamma"))
    await add_disk(rig, "alpha")
    assert (await rig["alpha"].ceph.client.maps()).osd(old.id).host == "alpha"
    (disk,) = await rig.disks("/dev/sde", "alpha")
    assert (await review(rig, operations.ReplaceDisk(osdid=old.id, disk=disk)))["errors"] == []
    assert await rig["gamma"].ceph_loader.loaded.integration.downtime.obstacle() == ""
    await until(lambda: str(old.id) not in recorded(rig, "gamma"))


async def test_an_osd_is_followed_to_the_node_that_got_its_disk(rig):
    osd = await osd_on(rig, "gamma")
    await rig.stop("gamma")
    with Files(rig["alpha"].options).cluster() as state:
        state.osds[osd.id].host = state.hosts[f"osd.{osd.id}"] = "alpha"
        state.osds[osd.id].up_from = state.epoch
    retirement = operations.RetireNode(name="gamma", dead=True, degraded=True)
    assert (await review(rig, retirement))["errors"] == []
    await until(lambda: str(osd.id) in recorded(rig, "alpha") and not recorded(rig, "gamma"))
    await rig.change(retirement)
    assert (await rig["alpha"].ceph.client.maps()).osd(osd.id).is_up


async def test_a_monitor_that_was_removed_natively_is_forgotten_and_can_be_created_again(rig):
    await rig["gamma"].ceph.host.remove(Daemon("mon", "gamma"))
    await native(rig, "mon remove", name="gamma")
    await until(lambda: not recorded(rig, "gamma", "mon"))
    assert len(config.mon_host(rig["alpha"].local_store.tree).split()) == 2
    assert await rig.finish(await rig.ask(requests.CreateCephService(ROOT, "mon", "gamma"), "gamma")) == "OK"


async def test_only_the_disk_of_a_former_osd_can_be_wiped(rig):
    osd, wipe = await osd_on(rig, "gamma"), disk_requests.WipeDisk(user=ROOT, disk="/dev/sdc")
    await rig["gamma"].ceph.host.stop(Daemon("osd", str(osd.id)))
    assert "in_use" in await disk_row(rig, "gamma", "/dev/sdc")
    with pytest.raises(Conflict):
        await rig.ask(wipe, "gamma")
    await purge(rig, osd)
    await until(
        lambda: not placement.daemons_of(rig["gamma"].local_store.tree, "gamma").count(Daemon("osd", str(osd.id)))
    )
    row = await disk_row(rig, "gamma", "/dev/sdc")
    assert "in_use" not in row and f"former osd.{osd.id}" in row["former_osd"]
    refusal = await review(rig, operations.AddDisks(disks=await rig.disks("/dev/sdc", "gamma")))
    assert "wipe it on its node's Disks page" in refusal["errors"][0]
    assert await rig.finish((await rig.ask(wipe, "gamma"))["upid"]) == "OK"
    await add_disk(rig, "gamma", "/dev/sdc")


async def test_all_osds_of_a_disk_are_replaced_together(rig):
    creation = requests.CreateCephOsd(ROOT, "/dev/sdd", osds_per_device=2)
    assert await rig.finish(await rig.ask(creation, "beta")) == "OK"
    (disk,) = await rig.disks("/dev/sde", "beta")
    await rig.change(operations.ReplaceDisk(osdid=3, disk=disk))
    maps = await rig["alpha"].ceph.client.maps()
    assert [(maps.osd(each).device, maps.osd(each).is_up) for each in (3, 4)] == [("/dev/sde", True)] * 2
    assert (await rig["beta"].ceph.host.disk("/dev/sdd")).obstacle == ""


async def test_deleting_an_osd_names_the_remaining_copies_and_keeps_the_last_two(rig):
    async def safety():
        return await rig.ask(requests.CheckCephSafety(ROOT, "osd", str(osd.id), "destroy"))

    osd = await osd_on(rig, "beta")
    await rig["beta"].ceph.host.stop(Daemon("osd", str(osd.id)))
    await rig.finish(await rig.ask(requests.ChangeCephPool(ROOT, "ceph", size=2, min_size=1)))
    assert (await safety())["safe"] == 0
    with pytest.raises(Conflict, match="no redundancy"):
        await rig.ask(requests.DestroyCephOsd(ROOT, osd.id), "beta")
    await rig.finish(await rig.ask(requests.ChangeCephPool(ROOT, "ceph", size=3)))
    found = await safety()
    assert (found["safe"], found["allowed"]) == (0, 1) and "2 of its 3" in found["status"]
    assert await rig.finish(await rig.ask(requests.DestroyCephOsd(ROOT, osd.id), "beta")) == "WARNINGS: 1"


async def test_a_replaced_disk_does_not_inherit_the_measured_speed(rig):
    osd, name = await osd_on(rig, "beta"), "osd_mclock_max_capacity_iops_ssd"
    await native(rig, "config set", who=f"osd.{osd.id}", name=name, value="315")
    await rig.change(operations.ReplaceDisk(osdid=osd.id, disk=(await rig.disks("/dev/sdd", "beta"))[0]))
    assert name not in str(await native(rig, "config dump"))


async def test_new_disks_show_the_class_that_they_get(rig, monkeypatch):
    host = rig["beta"].ceph.host
    describe = host._disk
    monkeypatch.setattr(host, "_disk", lambda *given: replace(describe(*given), device_class="nvme"))
    await native(rig, "osd crush rule create-replicated", name="ssd", root="default", type="host", **{"class": "ssd"})
    await native(rig, "osd pool set", pool="ceph", var="crush_rule", val="ssd")
    for path, chosen, expected in (("/dev/sdd", {}, "ssd"), ("/dev/sde", {"device_class": "nvme"}, "nvme")):
        change = operations.AddDisks(disks=await rig.disks(path, "beta"), **chosen)
        reviewed = await review(rig, change)
        assert reviewed["nodes"][0]["disks"][0]["device_class"] == expected
        assert ("No pool's CRUSH rule" in str(reviewed["warnings"])) == bool(chosen)
        await rig.change(change)
        assert (await rig["alpha"].ceph.client.maps()).osds[-1].device_class == expected


@pytest.mark.parametrize("conf", ["", "[global]\nfsid = 11111111-0000-4000-8000-000000000000\nmon_host = 127.9.9.9\n"])
async def test_the_storages_keep_the_last_monitors_of_a_damaged_configuration(rig, conf):
    store = rig["alpha"].ceph.context.store
    monitors = config.mon_host(store.tree)
    await propose(store, lambda: [Write(config.CONF, conf.encode())])
    storage = next(each for each in definition.storages(store.tree.read(definition.PATH)) if each.name == "ceph")
    assert secrets.with_secrets(storage, store.tree.read, "").properties["monhost"] == monitors != ""


async def test_the_wizard_offers_a_routed_mesh_and_lists_each_service_once(made_trio, tmp_path, monkeypatch):
    async with cluster(made_trio, tmp_path) as rig:
        reviewed = await review(rig, operations.Deploy(network=NETWORK, disks=await rig.disks("/dev/sdc")))
        assert [each["services"] for each in reviewed["nodes"]] == [["mon", "mgr"]] * 3
        for number, daemon in enumerate(rig.daemons.values(), 50):
            monkeypatch.setattr(daemon.ceph.host, "addresses", AsyncMock(return_value=[f"127.15.15.{number}/32"]))
        (network,) = (await rig.ask(operations.ListCephCandidates(ROOT)))["networks"]
        assert (network["cidr"], network["missing"]) == ("127.15.15.0/24", [])


async def test_a_monitor_whose_data_was_left_behind_can_be_created_again(rig):
    await rig["gamma"].ceph.host.stop(Daemon("mon", "gamma"))
    await native(rig, "mon remove", name="gamma")
    assert await rig.finish(await rig.ask(requests.CreateCephService(ROOT, "mon", "gamma"), "gamma")) == "OK"
    assert [each.is_up for each in (await rig["alpha"].ceph.client.maps()).monitors] == [True] * 3


async def test_the_disk_of_a_natively_destroyed_osd_is_wiped_when_it_is_replaced(rig):
    osd, gamma = await osd_on(rig, "gamma"), rig["gamma"].ceph
    await gamma.host.stop(osd.daemon)
    await native(rig, "osd destroy", id=osd.id)
    await Reconciler(gamma.context).reconcile()
    await rig.change(operations.ReplaceDisk(osdid=osd.id, disk=(await rig.disks("/dev/sdd", "gamma"))[0]))
    assert (await gamma.host.disk("/dev/sdc")).obstacle == ""


async def test_two_administrators_cannot_mark_out_more_than_the_pool_can_spare(rig, monkeypatch):
    client = rig["beta"].ceph.client
    send = client.command

    async def overtaken(prefix, **arguments):
        if prefix == "osd out":
            await rig.ask(requests.ChangeCephOsd(ROOT, 0, "out"))
        return await send(prefix, **arguments)

    monkeypatch.setattr(client, "command", overtaken)
    with pytest.raises(Conflict, match="minimum of 2"):
        await rig.ask(requests.ChangeCephOsd(ROOT, 1, "out"), "beta")
    assert [each.is_in for each in (await client.maps()).osds] == [False, True, True]


async def test_a_stopped_osd_is_not_marked_in_if_data_would_be_only_on_it(rig):
    await rig.finish(await rig.ask(requests.CreateCephPool(ROOT, "one", size=1, min_size=1)))
    await add_disk(rig, "beta")
    await native(rig, "osd out", ids=["3"])
    await rig["beta"].ceph.host.stop(Daemon("osd", "3"))
    with pytest.raises(Conflict, match=r"Start osd\.3 first"):
        await rig.ask(requests.ChangeCephOsd(ROOT, 3, "in"))


async def test_the_volumes_of_an_osd_that_is_being_created_are_not_called_remains(rig):
    ceph = rig["gamma"].ceph
    untagged = replace(await ceph.host.disk("/dev/sdd"), ceph_devices=("/dev/sdd",))
    assert "remains" in (await ceph.former_osds.among([untagged]))["/dev/sdd"]
    async with ceph.context.changing("osd"):
        await ceph.context.records.put("gamma", placement.Entry("osd", "", "creating", uuid="new"))
        assert await ceph.former_osds.among([untagged]) == {}
