"""Record a cluster's state with the checkout in the working directory: `python sample_cluster.py ARCHIVE`. Needs root.

Three nodes with simulated hosts, guests and Ceph are configured through the API. The archive holds their state, the
release's responses to `PATHS` and an unused answer file. Its keys are generated for this sample and protect nothing.
"""

from __future__ import annotations

import json
import os
import sys
import tarfile
import tempfile
from pathlib import Path

if __name__ == "__main__":
    sys.path[0] = os.getcwd()

from msgspec.structs import replace

from cluster.first_boot import section
from demo.ceph import await_storage
from demo.sample_guests import finish
from demo.visitor import Visit, Visited, eventually, visit
from tests.first_boot.demo_nodes import ANSWER_FILE, PASSWORD, address_of, boot, new_file
from tests.places import leave_the_machines_network

NETWORK = "127.179.0"  # the cluster stores its addresses, so they lie outside those that tests/places.py hands out
NODE, SCHEDULES = "/nodes/alpha", "/cluster/snapshot-schedules"
RESPONSES, ANSWERS = "responses.json", "answer.toml"
# Both have a disk on Ceph and one scheduled snapshot. Only the schedule of SCHEDULED is still enabled.
PAUSED, SCHEDULED = 100, 101
# The host settings of gamma, which differ from those of the other nodes.
DOMAIN, DNS_SERVER, TIME_ZONE = "branch.example.com", "192.0.2.54", "Europe/Berlin"
CUSTOM = {"hosts": ("192.0.2.40 nas",), "time_servers": ("ntp.example.com",), "zfs_hostid": "007f0101"}
SHARE = "nas:/export /mnt/nas nfs defaults 0 0\n"
PATHS = (
    SCHEDULES,
    "/cluster/ceph/flags",
    "/storage/ceph",
    "/storage/cephfs",
    *(f"{NODE}/ceph/{name}" for name in ("cfg/raw", "mon", "mgr", "mds", "fs", "pool", "osd")),
    f"{NODE}/storage/ceph/content",
    f"{NODE}/qemu/{PAUSED}/config",
    f"{NODE}/qemu/{PAUSED}/snapshot",
)


def snapshots(node: Visited, vmid: int) -> set[str]:
    """The names of the complete ones."""
    return {row["name"] for row in node.get(f"{NODE}/qemu/{vmid}/snapshot") if not row.get("snapstate")} - {"current"}


def form(cluster: Visit) -> None:
    """Through first boots, because a simulated host records its settings only then."""
    for name, node in cluster.nodes.items():  # or they would record those of this machine
        domain, server, zone = (
            (DOMAIN, DNS_SERVER, TIME_ZONE) if name == "gamma" else ("example.com", "192.0.2.53", "UTC")
        )
        node.put(f"/nodes/{name}/dns", search=domain, dns1=server)
        node.put(f"/nodes/{name}/time", timezone=zone)
    boot(cluster, "alpha", section.parse({"create": "office"}))
    (etc := cluster.state / "gamma/simulated-root/etc").mkdir(parents=True, exist_ok=True)
    (etc / "fstab").write_text(SHARE)
    for name, changes in (("beta", {}), ("gamma", CUSTOM)):
        settings = new_file(cluster, name, cidr=address_of(cluster[name]), disks="sda")
        assert "completed" in (banner := boot(cluster, name, replace(settings, **changes))), banner
    cluster.await_online(3, list(cluster.nodes.values()), 60)


def add_ceph(cluster: Visit) -> None:
    node = cluster.first
    disks = (disk for each in node.get("/cluster/ceph/candidates")["nodes"] for disk in each["disks"])
    chosen = ",".join(each["id"] for each in disks if each["path"] == "/dev/sdc")
    finish(node, node.post("/cluster/ceph/deploy", network="127.20.0.0/24", disks=chosen, cephfs=1))
    await_storage(cluster)
    node.put("/cluster/ceph/flags/noscrub", value=1)


def add_answer_file(cluster: Visit) -> None:
    server = {"name": "delta", "cidr": f"{NETWORK}.14", "disks": "sda", "password": PASSWORD}
    (cluster.state / ANSWERS).write_text(cluster.first.post(ANSWER_FILE, hours=720, **server)["content"])


def add_snapshot_schedules(cluster: Visit) -> None:
    """The last step, so that the nodes stop before the next run."""
    node = cluster.first
    for vmid, tag in ((PAUSED, "archive"), (SCHEDULED, "shop")):
        finish(node, node.post(f"{NODE}/qemu", vmid=vmid, memory=32, scsi0="ceph:1", tags=tag))
        finish(node, node.post(f"{NODE}/qemu/{vmid}/snapshot", snapname="manual"))
    node.post(SCHEDULES, id="paused", schedule="minutely", all=1, exclude=SCHEDULED, **{"keep-daily": 7})
    node.post(SCHEDULES, id="often", schedule="minutely", tag="shop", comment="Online shop", **{"keep-last": 1})
    eventually("both have run", lambda: all(len(snapshots(node, each)) > 1 for each in (PAUSED, SCHEDULED)), 150)
    node.put(f"{SCHEDULES}/paused", disable=1)
    node.put(f"{NODE}/qemu/{PAUSED}/config", memory=64)


def record(folder: Path, archive: Path) -> None:
    leave_the_machines_network()
    with visit(folder, first_address=f"{NETWORK}.11", hypervisor="simulated") as cluster:
        for add in (form, add_ceph, add_answer_file, add_snapshot_schedules):
            add(cluster)
        (folder / RESPONSES).write_text(json.dumps({path: cluster.first.get(path) for path in PATHS}, indent=1))
    for name in cluster.nodes:
        (folder / name / "run").unlink()
        (folder / name / "node.log").unlink()
    with tarfile.open(archive, "w:xz") as packed:
        for name in (*cluster.nodes, "simulated-ceph", RESPONSES, ANSWERS):
            packed.add(folder / name, name)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="quire-sample") as state:
        record(Path(state), Path(sys.argv[1]))
