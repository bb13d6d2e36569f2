"""Turns a demo into a cluster in use (`--showcase`): storages, guests, snapshots, backups, replication, Ceph and HA.

Everything is set up through the REST API. Simulated peers have no API, so their guests have no snapshots or backups.
"""

from __future__ import annotations

import ctypes.util
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from demo.sample_guests import SHOWCASE, TASK_S, Guest, create_all, finish, has_qemu_img
from demo.visitor import Visit, Visited, eventually

STORAGES = {"shared": "images,rootdir", "backup": "backup"}
SNAPSHOTS = {
    103: (("installed", "Fresh installation"), ("before-upgrade", "Before the upgrade to 4.2")),
    105: (("before-migration", "Before the schema migration"),),
}
HA_GUESTS = (101, 102, 103, 105, 110, 112)
REPLICATED = 106
NOT_BACKED_UP = 100  # so that something needs attention
CEPH_NETWORK, CEPH_DISKS = "127.20.0.0/24", ("/dev/sdc", "/dev/sdd")  # each node keeps a spare disk
FIREWALL_RULES = (
    {"macro": "SSH", "source": "10.0.0.0/8", "comment": "Administration"},
    {"macro": "HTTPS", "comment": "Shop"},
)


def furnish(cluster: Visit, nodes: Sequence[str], report: Callable[[str], None]) -> None:
    """`nodes` are all members of the formed cluster. Raises Trouble, Refused and, on a timeout, AssertionError."""
    report("Creating guests")
    _add_storages(cluster)
    create_all(cluster, nodes, SHOWCASE)
    hosts = {guest: cluster[name] for guest in SHOWCASE if (name := guest.node_among(nodes)) in cluster.nodes}
    cluster.first.put("/cluster/options", **{"setup-checklist": 0})
    _add_access(cluster.first)
    for rule in FIREWALL_RULES:
        cluster.first.post("/cluster/firewall/rules", type="in", action="ACCEPT", enable=1, **rule)
    report("Creating snapshots and backups")
    _add_backup_job(cluster.first)
    if has_qemu_img():
        _add_snapshots(hosts)
        _back_up(cluster, hosts)
        _add_replication(cluster)
    if len(cluster.nodes) >= 3:
        report("Deploying Ceph")
        _deploy_ceph(cluster.first, hosts)
    report("Enabling HA")
    _enable_ha(cluster.first, [guest for guest in SHOWCASE if guest.vmid in HA_GUESTS], len(nodes))


def _add_storages(cluster: Visit) -> None:
    for name, content in STORAGES.items():
        cluster.first.post("/storage", storage=name, type="dir", path=cluster.state / name, content=content, shared=1)

    def are_active() -> bool:
        paths = ((node, f"/nodes/{node.name}/storage") for node in cluster.nodes.values())
        return all({row["storage"] for row in node.get(path) if row["active"]} >= set(STORAGES) for node, path in paths)

    eventually("the storages are active", are_active, TASK_S, pause_s=0.2)


def _add_access(node: Visited) -> None:
    node.post("/access/groups", groupid="operators", comment="Run the shop")
    for name in ("Alice", "Bob"):
        user = name.lower()
        node.post(
            "/access/users", userid=f"{user}@pve", firstname=name, email=f"{user}@example.org", groups="operators"
        )
    node.post("/pools", poolid="shop", comment="Online shop")
    node.put("/pools/shop", vms=",".join(str(guest.vmid) for guest in SHOWCASE if "prod" in guest.tags))
    node.put("/access/acl", path="/pool/shop", groups="operators", roles="PVEVMAdmin")


def _add_snapshots(hosts: dict[Guest, Visited]) -> None:
    for guest, node in hosts.items():
        for name, description in SNAPSHOTS.get(guest.vmid, ()):
            finish(node, node.post(f"{guest.path(node.name)}/snapshot", snapname=name, description=description))


def _add_backup_job(node: Visited) -> None:
    selection = ",".join(str(guest.vmid) for guest in SHOWCASE if guest.vmid != NOT_BACKED_UP)
    retention = {"prune-backups": "keep-daily=7,keep-weekly=4"}
    node.post("/cluster/backup", id="nightly", schedule="02:00", storage="backup", vmid=selection, **retention)


def _back_up(cluster: Visit, hosts: dict[Guest, Visited]) -> None:
    """Run the job, then a restore test of each backup."""
    for started in cluster.first.post("/cluster/backup/nightly/run"):
        if "upid" in started:
            finish(cluster[started["node"]], started["upid"])

    def verify(node: Visited) -> None:
        for guest in hosts:
            if hosts[guest] is node and guest.vmid != NOT_BACKED_UP:
                finish(node, node.post(f"/nodes/{node.name}/vzdump/drill", vmid=guest.vmid))

    with ThreadPoolExecutor() as threads:
        list(threads.map(verify, cluster.nodes.values()))


def _add_replication(cluster: Visit) -> None:
    nodes = list(cluster.nodes)
    source = next(guest for guest in SHOWCASE if guest.vmid == REPLICATED).node_among(nodes)
    targets = [name for name in nodes if name != source]
    if targets and ctypes.util.find_library("nbd"):
        cluster.first.post("/cluster/replication", id=f"{REPLICATED}-0", type="local", target=targets[0])


def _deploy_ceph(first: Visited, hosts: dict[Guest, Visited]) -> None:
    disks = (disk for node in first.get("/cluster/ceph/candidates")["nodes"] for disk in node["disks"])
    chosen = ",".join(each["id"] for each in disks if each["path"] in CEPH_DISKS)
    finish(first, first.post("/cluster/ceph/deploy", network=CEPH_NETWORK, disks=chosen))
    guest, node = next(each for each in hosts.items() if each[0].vmid == NOT_BACKED_UP)
    node.put(f"{guest.path(node.name)}/config", scsi1="ceph:2048,backup=0")  # a simulated image has no content


def _enable_ha(node: Visited, guests: Sequence[Guest], node_count: int) -> None:
    for guest in guests:
        node.post("/cluster/ha/resources", sid=guest.sid)
    if node_count >= 3:
        rule = {"type": "resource-affinity", "affinity": "negative", "resources": "vm:102,vm:103"}
        node.post("/cluster/ha/rules", rule="web-apart", comment="Keep the web servers on separate nodes", **rule)

    def are_started() -> bool:
        rows = node.get("/cluster/ha/status/current")
        return len([row for row in rows if row["type"] == "service" and row.get("state") == "started"]) == len(guests)

    eventually("HA manages the guests", are_started, TASK_S, pause_s=0.3)
