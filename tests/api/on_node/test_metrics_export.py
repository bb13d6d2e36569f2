"""The metrics that collectors pull."""

import time

from tests.api.on_node.conftest import NODE
from tests.waiting import until

EXPORT = "/cluster/metrics/export"


async def test_nodes_guests_and_storages_have_proxmox_ves_metrics(site):
    await site.api("POST", f"{NODE}/qemu", vmid="100", memory="64", start="1")
    await site.api("POST", f"{NODE}/qemu", vmid="101")
    await until(lambda: (node := site.daemon.publisher.state.nodes[0]).sample and node.machines and node.storages)
    rows = {(each["id"], each["metric"]): each for each in (await site.api("GET", EXPORT))["data"]}
    assert rows["qemu/100", "mem_total"]["value"] == 64 << 20
    assert rows["qemu/100", "net_in"]["type"] == rows["node/alpha", "net_out"]["type"] == "derive"
    assert rows["storage/alpha/local", "disk_total"]["value"] and rows["node/alpha", "mem_used"]["type"] == "gauge"
    assert {metric for id_, metric in rows if id_ == "qemu/101"} == {"uptime", "cpu_max", "mem_total", "disk_total"}
    assert "No node named beta" in await site.failure("GET", EXPORT, **{"node-list": "alpha,beta"})


async def test_the_history_begins_after_the_start_time(site):
    await site.api("POST", f"{NODE}/qemu", vmid="100")
    times = [int(time.time()) - age_s for age_s in (180, 120, 60)]
    for each in times:
        site.daemon.metrics_export.record(each)
    for given, earlier in (({}, []), ({"history": "1"}, times), ({"history": "1", "start-time": times[1]}, times[2:])):
        rows = (await site.api("GET", EXPORT, **{name: str(value) for name, value in given.items()}))["data"]
        assert [*dict.fromkeys(each["timestamp"] for each in rows)][:-1] == earlier
