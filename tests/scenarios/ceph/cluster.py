"""Three nodes with real corosync, libvirt and Ceph, on which Ceph is not deployed yet."""

import contextlib
import shutil

import pytest

from demo.machines import furnish, lab_of
from lab import ceph_nodes
from tests.scenarios.conftest import demo_of, form_quietly

# A manager imports even the modules that are switched off, which takes seconds.
UNUSED_MODULES = (
    "alerts,diskprediction_local,influx,insights,localpool,mirroring,nfs,osd_perf_query,osd_support,prometheus,"
    "restful,selftest,snap_schedule,stats,telegraf,test_orchestrator,zabbix"
)
# Shorter reporting intervals. Failure detection keeps its defaults, because the machine may be overloaded.
FAST = {
    "paxos_propose_interval": 0.1,
    "mgr_stats_period": 2,
    "osd_mon_report_interval": 1,
    "mon_client_hunt_interval": 1,
    "mon_clock_drift_allowed": 5,  # the nodes have one clock, and a delayed message looks like a skew
    "mon_warn_on_slow_ping_ratio": 0,
    "mgr_disabled_modules": UNUSED_MODULES,
    "osd_mclock_skip_benchmark": "true",
}


@contextlib.contextmanager
def ceph_hosts():
    if missing := [name for name in ceph_nodes.PROGRAMS if not shutil.which(name)]:
        pytest.skip(f"needs {', '.join(missing)}")
    with demo_of("corosync", 3, hypervisor="libvirt", ceph_disks=3) as hosts:
        prepare(hosts)
        yield hosts


def prepare(hosts):
    for name, node in hosts.nodes.items():
        node.timeout_s = 180
        ceph_nodes.configure(lab_of(hosts), name, FAST)
    form_quietly(hosts)
    hosts.first.put("/cluster/jobs/drill", schedule="2100-01-01")
    furnish(hosts)
