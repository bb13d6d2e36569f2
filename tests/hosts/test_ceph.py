"""Ceph on three hosts, deployed through the API, with a killed daemon, a power loss of all hosts and a shutdown."""

import re

from tests.hosts import ceph
from tests.hosts.lab import both_releases, in_parallel
from tests.hosts.node import WAIT_S, Node, wait_for

VMID, POOL, CEPHFS = 100, "ceph", "/mnt/pve/cephfs"
OPTIONAL_MODULES = (
    "alerts,influx,insights,localpool,mirroring,nfs,osd_perf_query,osd_support,prometheus,restful,selftest,"
    "snap_schedule,stats,telegraf,test_orchestrator,zabbix"
)
# The clocks of emulated hosts are seconds apart, and loading the modules takes them minutes.
SETTINGS = {
    "mon_clock_drift_allowed": 300,
    "mon_lease": 120,
    "mon_election_timeout": 30,
    "mds_beacon_grace": 180,
    "osd_heartbeat_grace": 180,
    "osd_op_complaint_time": 600,
    "mon_warn_on_slow_ping_time": 600_000,
    "osd_mclock_skip_benchmark": "true",
    "mgr_disabled_modules": OPTIONAL_MODULES,
}
# test_ceph_host.py uses the default key derivation.
QUICK_CRYPTSETUP = """#!/bin/sh
case "$*" in *luksFormat*) set -- --pbkdf pbkdf2 --pbkdf-force-iterations 1000 "$@" ;; esac
exec /usr/sbin/cryptsetup.real "$@"
"""


def prepare(node):
    ceph.install(node)
    ceph.add_disk(node, node.name)
    arguments = " ".join(f"--{key}={value}" for key, value in SETTINGS.items())
    node.shell(
        f"echo 'CEPH_ARGS=\"{arguments}\"' >>/etc/default/ceph; cp /usr/sbin/cryptsetup /usr/sbin/cryptsetup.real"
    )
    node.write("/usr/sbin/cryptsetup", QUICK_CRYPTSETUP)
    node.run("sync")


def tolerate_clock_skew(node):
    """The preflight's counterpart of `SETTINGS`."""
    preflight = "/usr/lib/quire/app/cluster/ceph/operations/preflight.py"
    node.shell(f"echo 'CLOCK_DRIFT_S = 300' >>{preflight}; systemctl restart quire-node")


def begin_deployment(nodes):
    api = nodes[0].api

    def attempt():
        """A busy host can miss a network probe."""
        return api.post("/cluster/ceph/deploy", network="192.0.2.0/24", disks=",".join(disks), encrypted=1)

    def empty_disks():
        found = api.get("/cluster/ceph/candidates")["nodes"]
        ids = [disk["id"] for node in found for disk in node["disks"] if not disk["obstacle"]]
        return len(ids) == len(nodes) and ids

    disks = wait_for("every node offers its disk", empty_disks)
    wait_for("the deployment starts", attempt)


def is_deployed(node):
    node.run("sleep", "3")
    operation = node.api.get("/cluster/ceph/operation")
    assert operation["state"] != "failed", operation
    return operation["state"] == "done"


def wait_until_healthy(node):
    wait_for("HEALTH_OK", lambda: node.api.get("/cluster/ceph/status")["health"]["status"] == "HEALTH_OK")


def heartbeat(node):
    """The boots and the beats that lab/heartbeat.s has counted."""
    words = node.shell(f"rbd export --no-progress {POOL}/vm-{VMID}-disk-0 - | od -An -tu2 -j512 -N4")
    return tuple(map(int, words.split()))


def wait_for_second_boot(node):
    wait_for("the guest runs", lambda: node.guests()[VMID] == ("alpha", "running"))
    wait_for("the guest has counted its second boot", lambda: heartbeat(node)[0] == 2)


def deployment_survives_a_killed_daemon(nodes):
    """gamma's OSD then has a volume group, an ID, keys and an open encrypted device."""
    alpha, _, gamma = nodes
    with ceph.replaced(gamma, "ceph-osd", ceph.HANG):
        begin_deployment(nodes)
        ceph.wait_until_hung(gamma)
    gamma.run("systemctl", "kill", "--kill-whom=main", "--signal=KILL", "quire-node")
    wait_for("the deployment has ended", lambda: is_deployed(alpha), 2 * WAIT_S)
    wait_until_healthy(alpha)


def nothing_is_orphaned(nodes):
    uuids = sorted(each["uuid"] for each in ceph.command(nodes[0], "osd", "dump")["osds"])
    groups = " ".join(node.run("vgs", "--noheadings", "-o", "vg_name") for node in nodes).split()
    assert len(uuids) == 3 and sorted(groups) == [f"ceph-{each}" for each in uuids]
    entities = " ".join(each["entity"] for each in ceph.command(nodes[0], "auth", "ls")["auth_dump"])
    assert sorted(re.findall(r"osd-lockbox\.(\S+)", entities)) == uuids
    assert len(re.findall(r"osd\.\d", entities)) == 3
    assert [node.run("lsblk", "-o", "TYPE").count("crypt") for node in nodes] == [1, 1, 1]


def guest_writes_to_the_pool(nodes):
    alpha = nodes[0]
    alpha.create_vm(VMID, "heartbeat.s", onboot=1)
    alpha.task(f"/qemu/{VMID}/move_disk", disk="virtio0", storage=POOL, delete=1)
    alpha.task(f"/qemu/{VMID}/status/start")
    wait_for("the guest writes", lambda: heartbeat(alpha)[1])


def everything_returns_after_a_power_loss(nodes):
    for node in nodes:
        node.power_off()
    for node in nodes:
        node.power_on()
    assert in_parallel(Node.wait_until_booted, nodes) == ["running"] * 3, [node.failed_units() for node in nodes]
    wait_for_second_boot(nodes[0])
    wait_until_healthy(nodes[0])


def ceph_stops_after_the_guests(nodes):
    alpha = nodes[0]
    alpha.api.put(f"/nodes/alpha/qemu/{VMID}/config", startup="down=1")
    began = len(alpha.console())
    alpha.reboot()
    console = re.sub(r"\x1b\[[\d;:]*m", "", alpha.console()[began:])
    events = ("Stopped quire-node", "Stopping ceph-osd@", "Stopped ceph-osd@", "Stopping ceph-mon@")
    assert tuple(sorted(events, key=console.index)) == events


STEPS = (
    deployment_survives_a_killed_daemon,
    nothing_is_orphaned,
    guest_writes_to_the_pool,
    everything_returns_after_a_power_loss,
    ceph_stops_after_the_guests,
)


def test_ceph_is_deployed_and_survives_a_power_loss(lab):
    nodes = lab.cluster(3)
    tolerate_clock_skew(nodes[0])
    in_parallel(prepare, nodes)
    for step in STEPS:
        step(nodes)


def single_node_gets_a_pool(node):
    node.api.post("/nodes/alpha/ceph/init", network="192.0.2.0/24", size=1, min_size=1)
    node.task("/ceph/mon/alpha")
    node.task("/ceph/osd", dev="/dev/disk/by-id/virtio-alpha", encrypted=1)
    settings = {"size": 1, "min_size": 1, "pg_num": 2, "pg_autoscale_mode": "off", "add_storages": 1}
    node.finish(node.api.post("/nodes/alpha/ceph/pool", name=POOL, **settings), "WARNINGS: 1")


def file_system_is_mounted(node):
    wait_for("CephFS is active", lambda: node.api.get("/nodes/alpha/storage/cephfs/status")["active"])
    assert "ceph" in node.run("findmnt", "--noheadings", "--output=FSTYPE", CEPHFS)


def single_node_gets_a_file_system(node):
    node.task("/ceph/mds/alpha")
    node.finish(node.api.post("/nodes/alpha/ceph/fs/cephfs", pg_num=8, **{"add-storage": 1}), "WARNINGS: 1")
    file_system_is_mounted(node)


@both_releases
def test_a_single_node_runs_a_guest_on_its_own_ceph(lab):
    prepare(node := lab.node())
    single_node_gets_a_pool(node)
    guest_writes_to_the_pool([node])
    single_node_gets_a_file_system(node)
    node.write(f"{CEPHFS}/note", "written before the reboot")
    ceph_stops_after_the_guests([node])
    wait_for_second_boot(node)
    file_system_is_mounted(node)
    assert node.run("cat", f"{CEPHFS}/note") == "written before the reboot"
