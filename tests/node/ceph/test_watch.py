"""The cached state of Ceph on running nodes."""

import pytest

from cluster.alerts import ceph_conditions
from cluster.ceph.maps import Daemon
from cluster.control.ceph_status_requests import CephFigures, CephSummary
from cluster.errors import NotFound
from tests.node.ceph.rig import ROOT, cluster
from tests.waiting import until

pytestmark = pytest.mark.slow


async def test_a_node_follows_ceph_from_its_deployment_on_even_without_quorum(made_trio, tmp_path, monkeypatch):
    async with cluster(made_trio, tmp_path) as rig:
        alpha, topics = rig["alpha"], []
        watch = alpha.ceph.watch
        assert (await rig.ask(CephSummary(ROOT)))["state"] == "none" and await rig.ask(CephFigures()) == {}
        with pytest.raises(NotFound):
            await rig.ask(CephSummary(ROOT, "local"))
        await rig.deploy()
        await until(lambda: (maps := watch.latest()) and maps.data_pools and maps.is_clean)
        found = await rig.ask(CephSummary(ROOT, "ceph"))
        assert (found["state"], found["is_deployed"], found["storage"], len(found["osds"])) == ("ok", True, "", 3)

        monkeypatch.setattr(ceph_conditions, "WARNING_S", 0)
        osd = next(each for each in watch.latest().daemons_on("beta") if each.kind == "osd")
        for daemon in (Daemon("mgr", "beta"), osd):
            await rig["beta"].ceph.host.stop(daemon)
        await until(lambda: any(f"OSD down ({osd})" in each.sentence for each in watch.conditions()))
        assert [each.name for each in watch.latest().managers if not each.is_up] == ["beta"]
        assert (await rig.ask(CephFigures()))["osds_up"] == 2

        hosts = {name: rig[name].ceph.host for name in ("beta", "gamma")}
        alpha.publisher.subscribe(lambda change: topics.append(change.topic))
        for name, host in hosts.items():
            await rig.stop(name)
            await host.stop(Daemon("mon", name))
        await until(lambda: watch.latest() is None)
        assert "ceph" in topics and (await rig.ask(CephSummary(ROOT)))["state"] == "unknown"


async def test_a_summary_after_an_idle_period_is_current(made_trio, tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.node.ceph.watch.IDLE_AFTER_S", 0)
    monkeypatch.setattr("cluster.node.ceph.watch.IDLE_POLL_S", 1e12)
    monkeypatch.setattr("cluster.node.ceph.watch.REFRESH_S", 60)
    async with cluster(made_trio, tmp_path) as rig:
        await rig.deploy()
        await until(lambda: (maps := rig["alpha"].ceph.watch.latest()) and maps.data_pools and maps.is_clean)
        assert (await rig.ask(CephSummary(ROOT)))["state"] == "ok"
        await rig["beta"].ceph.host.stop(Daemon("mon", "beta"))
        assert [each["host"] for each in (await rig.ask(CephSummary(ROOT)))["monitors"] if not each["is_up"]] == [
            "beta"
        ]
