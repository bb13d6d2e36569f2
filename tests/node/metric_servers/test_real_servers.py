"""Real InfluxDB and Graphite servers store the measurements that dashboards for Proxmox VE query."""

import asyncio
import shutil
import time

import pytest

from tests.api.on_node.conftest import NODE
from tests.node.metric_servers.servers import LOGIN, SERVERS, Graphite, InfluxDb
from tests.places import ADDRESS
from tests.waiting import until

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("influxd"), reason="influxdb is not installed"),
    pytest.mark.skipif(not shutil.which("carbon-cache"), reason="graphite-carbon is not installed"),
]
GUEST = "cpu cpus mem maxmem disk maxdisk diskread diskwrite netin netout uptime status name vmid nodename host"
QUERIED = {
    ("system", "nodes"): "host uptime",
    ("cpustat", "nodes"): "host cpu cpus wait avg1 avg5 avg15 user system idle iowait total used",
    ("memory", "nodes"): "host memtotal memused memfree memshared swaptotal swapused arcsize",
    ("blockstat", "nodes"): "host blocks used bavail per fper",
    ("nics", "nodes"): "host instance receive transmit",
    ("system", "qemu"): f"{GUEST} qmpstatus",
    ("system", "lxc"): f"{GUEST} swap maxswap type",
    ("system", "storages"): "host nodename type total used avail active shared content",
}
IN_GRAPHITE = ("nodes.alpha.uptime", "nodes.alpha.nics.lo.receive", "lxc.102.mem", "storages.alpha.local.used")


async def add_guests(site):
    await site.api("POST", f"{NODE}/qemu", vmid="100", name="123", tags="a;b", memory="64", start="1")
    await site.api("POST", f"{NODE}/qemu", vmid="101", template="1")
    await site.node.write("nodes/alpha/lxc/102.conf", 'hostname: a,b="c\\\nmemory: 32\n')
    await until(lambda: (node := site.daemon.publisher.state.nodes[0]).machines and node.storages)


async def test_influxdb_and_graphite_store_proxmox_ves_measurements(site, tmp_path_factory):
    with (
        InfluxDb().running(tmp_path_factory.mktemp("influxdb")) as influxdb,
        Graphite().running(tmp_path_factory.mktemp("graphite")) as graphite,
    ):
        await add_guests(site)
        began_s = int(time.time())
        for name, values in {
            "udp": {"type": "influxdb", "port": influxdb.udp_port, "mtu": 512},
            "http": {"type": "influxdb", "port": influxdb.port, "influxdbproto": "http", "token": LOGIN, "timeout": 30},
            "carbon": {"type": "graphite", "port": graphite.port},
            "tcp": {"type": "graphite", "port": graphite.port, "proto": "tcp", "path": "site.one"},
        }.items():
            await site.api("POST", f"{SERVERS}/{name}", server=ADDRESS, **{k: str(v) for k, v in values.items()})

        for database in ("proxmox", "udp"):

            async def rows(measurement, condition, database=database):
                query = f"SELECT * FROM {measurement} WHERE {condition}"
                return await until(lambda: asyncio.to_thread(influxdb.rows, query, database), query)

            for (measurement, kind), names in QUERIED.items():
                row = (await rows(measurement, f"object = '{kind}'"))[0]
                assert not set(names.split()) - row.keys() and began_s <= row["time"] <= time.time()
            vm, template, container = [(await rows("system", f"vmid = '{each}'"))[0] for each in (100, 101, 102)]
            expected = {"name": "123", "tags": "a;b", "status": "running", "maxmem": 64 << 20, "nodename": "alpha"}
            assert expected.items() <= vm.items() and "template" not in vm
            assert (template["host"], template["template"], template["status"]) == ("VM 101", 1, "stopped")
            assert container["host"] == container["name"] == 'a,b="c_'
            assert {each["fieldType"] for each in influxdb.rows("SHOW FIELD KEYS", database)} == {"float", "string"}

        for root in ("proxmox", "site.one"):
            assert (await until(lambda root=root: graphite.values(f"{root}.qemu.100.maxmem")))[0] == 64 << 20
            for metric in IN_GRAPHITE:
                await until(lambda name=f"{root}.{metric}": graphite.has(name), metric)
            assert not graphite.has(f"{root}.qemu.101.template")


async def test_https_needs_a_trusted_certificate_and_the_right_token(site, tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.node.metric_servers.sender.FAILURES_BEFORE_ALERT", 1)
    path, conditions = f"{SERVERS}/db", site.daemon.metric_servers.conditions
    with InfluxDb(is_secure=True).running(tmp_path) as influxdb:
        values = {"type": "influxdb", "influxdbproto": "https", "port": str(influxdb.port), "timeout": "30"}
        assert "signed certificate" in await site.failure("POST", path, server="localhost", **values)
        await site.api("POST", path, server="localhost", token="a:wrong", **values, **{"verify-certificate": "0"})
        assert "401 Unauthorized" in (await until(conditions))[0].sentence

        monkeypatch.setenv("SSL_CERT_FILE", str(influxdb.certificate))
        assert "mismatch" in await site.failure("PUT", path, server=ADDRESS, delete="verify-certificate")
        await site.api("PUT", path, token=LOGIN, delete="verify-certificate", **{"max-body-size": "1000"})
        await until(lambda: asyncio.to_thread(influxdb.rows, "SELECT * FROM system WHERE object = 'storages'"))
        assert not conditions()
