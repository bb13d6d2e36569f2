"""Every figure keeps its meaning, from the host's counters to the exported name. No two inputs are equal."""

from collections import namedtuple
from types import SimpleNamespace as Values

from cluster.control.metrics_requests import CurrentMetrics
from cluster.model import ClusterState, MachineState, NodeState, Sample, StorageState
from cluster.node.guests.status.rows import GuestRows
from cluster.node.metrics import samplers
from cluster.node.metrics.export_handlers import MetricsExport
from tests.node.stored import guest_files


def test_the_samplers_name_the_hosts_figures(tmp_path, monkeypatch):
    times = namedtuple("Times", "user nice system idle iowait guest guest_nice")(100, 20, 30, 800, 50, 40, 10)
    host = Values(
        cpu_times=lambda: times,  # proc(5): user and nice include the guest times
        cpu_count=lambda: 8,
        getloadavg=lambda: (1, 5, 15),
        swap_memory=lambda: Values(total=70, used=10, free=60),
        disk_usage=lambda path: Values(total=900, used=200, free=650),
        net_io_counters=lambda **options: {"eth0": Values(bytes_recv=11, bytes_sent=22)},
    )
    monkeypatch.setattr(samplers, "psutil", host)
    monkeypatch.setattr(samplers, "read_memory", lambda: Values(total=64, free=4, available=24, arc=Values(size=16)))
    monkeypatch.setattr(samplers, "SYSFS_NET", tmp_path)
    monkeypatch.setattr(samplers, "PRESSURE", tmp_path)
    for name, some in (("cpu", 1.5), ("io", 2.5), ("memory", 3.5)):
        (tmp_path / name).write_text(f"some avg10={some} avg60=9 avg300=9 total=9\nfull avg10={some / 2} avg60=9\n")
    found = samplers.read_figures()
    del found["uptime"]
    assert found == {
        "cpu_total_s": 1000,
        "cpu_wait_s": 50,
        "cpu_busy_s": 150,
        "maxcpu": 8,
        "loadavg1": 1,
        "loadavg5": 5,
        "loadavg15": 15,
        "memtotal": 64,
        "memfree": 4,
        "memavailable": 24,
        "memused": 40,
        "arcsize": 16,
        "swaptotal": 70,
        "swapused": 10,
        "swapfree": 60,
        "roottotal": 900,
        "rootused": 200,
        "rootavail": 650,
        "netin": 11,
        "netout": 22,
        "pressurecpusome": 1.5,
        "pressureiosome": 2.5,
        "pressureiofull": 1.25,
        "pressurememorysome": 3.5,
        "pressurememoryfull": 1.75,
    }


async def test_the_export_has_proxmox_ves_names_and_counts_traffic_without_gaps():
    figures = {
        "uptime": 99,
        "loadavg1": 1,
        "loadavg5": 5,
        "loadavg15": 15,
        "maxcpu": 8,
        "cpu": 0.5,
        "wait": 0.1,
        "memtotal": 64,
        "memused": 40,
        "swaptotal": 70,
        "swapused": 10,
        "roottotal": 900,
        "rootused": 200,
        "netin_rate": 3,
        "netout_rate": 7,
    }
    machines = tuple(
        MachineState(each, "running", 0, 1.0, 21, disk_read=22, disk_written=23, net_in=24, net_out=25, root_used=26)
        for each in (100, 101)
    )
    storages = (StorageState("nas", True, 0, 500, 100, 350), StorageState("gone", False, 0))
    alpha = NodeState("alpha", 1, 1, local=True, sample=Sample(0, figures), machines=machines, storages=storages)
    beta = NodeState("beta", 2, 1, online=False, sample=Sample(0, figures))
    files = guest_files(
        {
            "alpha/qemu-server/100": "cores: 4\nmemory: 64\nscsi0: nas:100/a.raw,size=2G\n",
            "alpha/lxc/101": "cores: 4\nmemory: 64\nrootfs: nas:101/a.raw,size=2G\n",
            "beta/lxc/102": "cores: 1\n",
        }
    )
    export = MetricsExport(lambda: ClusterState("alpha", nodes=(alpha, beta)), GuestRows(files))
    for time_s in (1000, 1002, 1005, 2000, 1500):  # five seconds, a gap, and a clock that was set back
        export.on_sample(1, Sample(time_s, figures))
    reading = await export.current(CurrentMetrics(user="root@pam"))
    guest = {
        "uptime": reading["time_s"],
        "cpu_max": 4,
        "cpu_current": 0.25,
        "mem_total": 64 << 20,
        "mem_used": 21,
        "disk_total": 2 << 30,
        "disk_read": 22,
        "disk_write": 23,
        "net_in": 24,
        "net_out": 25,
    }
    node = {
        "uptime": 99,
        "cpu_avg1": 1,
        "cpu_avg5": 5,
        "cpu_avg15": 15,
        "cpu_max": 8,
        "cpu_current": 0.5,
        "cpu_iowait": 0.1,
        "mem_total": 64,
        "mem_used": 40,
        "swap_total": 70,
        "swap_used": 10,
        "disk_total": 900,
        "disk_used": 200,
        "net_in": 15,
        "net_out": 35,
    }
    guests = {"qemu/100": guest, "lxc/101": guest | {"disk_used": 26}}
    own = {"node/alpha": node, "storage/alpha/nas": {"disk_total": 500, "disk_used": 100}}
    assert reading["nodes"] == {"alpha": own | guests, "beta": {}}
