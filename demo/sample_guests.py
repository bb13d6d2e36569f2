"""The simulated guests of `--showcase` and `--guests`: what they are, and how they are created."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from cluster.control.blocking import BlockingClient
from cluster.control.store_requests import StoreWrite
from demo.places import Trouble
from demo.sample_images import TEMPLATE
from demo.visitor import Visit, Visited

TASK_S = 300.0
PARALLEL = 8
FIRST_BULK_ID = 1000
ROLES = ("app", "api", "db", "cache", "worker", "queue", "search")
STAGES = ("prod", "staging", "dev")


@dataclass(frozen=True)
class Guest:
    """`node` is an index into the cluster's nodes, and wraps around. The load follows from `vmid`."""

    vmid: int
    name: str
    kind: str
    node: int
    cores: int
    memory_mib: int
    disk_gib: int
    tags: str
    storage: str = "local"
    running: bool = True
    ostype: str = "l26"
    notes: str = ""

    @property
    def sid(self) -> str:
        return f"{'vm' if self.kind == 'qemu' else 'ct'}:{self.vmid}"

    def node_among(self, nodes: Sequence[str]) -> str:
        return nodes[self.node % len(nodes)]

    def path(self, node: str) -> str:
        return f"/nodes/{node}/{self.kind}/{self.vmid}"

    def settings(self) -> dict[str, str | int]:
        """All but the disk."""
        mac = "BC:24:11:" + self.vmid.to_bytes(3).hex(":").upper()
        common: dict[str, str | int] = {
            "cores": self.cores,
            "memory": self.memory_mib,
            "tags": self.tags,
            "onboot": int(self.running),
        }
        if self.kind == "lxc":
            return common | {"hostname": self.name, "net0": f"name=eth0,bridge=vmbr0,hwaddr={mac},ip=dhcp"}
        return common | {
            "name": self.name,
            "ostype": self.ostype,
            "agent": 1,
            "scsihw": "virtio-scsi-single",
            "net0": f"virtio={mac},bridge=vmbr0",
        }


# fmt: off
SHOWCASE = (
    #     ID   name              kind  node cores  MiB   GiB  tags           storage
    Guest(100, "build-runner",   "qemu", 1,  8,  8192,  100, "dev",         "local", running=False),
    Guest(101, "mail",           "qemu", 0,  2,  6144,  200, "office",      "shared"),
    Guest(102, "web-2",          "qemu", 2,  4,  8192,   32, "prod;web",    "shared"),
    Guest(103, "web-1",          "qemu", 0,  4,  8192,   32, "prod;web",    "shared", notes="Front end of the shop."),
    Guest(104, "windows-rds",    "qemu", 2,  6, 12288,  120, "office",      "shared", ostype="win10"),
    Guest(105, "postgres",       "qemu", 1,  8, 16384,  250, "db;prod",     "shared", notes="Database of the shop."),
    Guest(106, "home-assistant", "qemu", 2,  2,  4096,   32, "office",      "local"),
    Guest(110, "proxy",          "lxc",  0,  4,  2048,    8, "prod;web",    "shared"),
    Guest(111, "grafana",        "lxc",  0,  4,  4096,   16, "monitoring",  "local"),
    Guest(112, "dns",            "lxc",  2,  1,  1024,    4, "prod",        "shared"),
    Guest(113, "wiki",           "lxc",  0,  2,  2048,   16, "office",      "local"),
    Guest(114, "gitea",          "lxc",  1,  2,  4096,   64, "dev",         "local"),
)
# fmt: on


def has_qemu_img() -> bool:
    """Without it, disks are raw files, and VMs have neither snapshots nor backups."""
    return shutil.which("qemu-img") is not None


def bulk(count: int) -> list[Guest]:
    """One in three is a container, and one in eleven is stopped."""
    guests = []
    for number in range(count):
        role, stage = ROLES[number % len(ROLES)], STAGES[number // len(ROLES) % len(STAGES)]
        guests.append(
            Guest(
                vmid=FIRST_BULK_ID + number,
                name=f"{role}-{stage}-{number + 1:03}",
                kind="lxc" if number // 5 % 3 == 2 else "qemu",
                node=number,
                cores=(1, 2, 2, 4, 1)[number % 5],
                memory_mib=(512, 1024, 256, 512, 2048, 256, 512)[number % 7],
                disk_gib=(8, 16, 32)[number % 3],
                tags=";".join(sorted((role, stage))),
                running=number % 11 != 10,
            )
        )
    return guests


def create_all(cluster: Visit, nodes: Sequence[str], guests: Sequence[Guest]) -> None:
    """`nodes` may include simulated peers, which have no API. Raises Trouble and Refused."""

    def create(guest: Guest) -> None:
        name = guest.node_among(nodes)
        if name in cluster.nodes:
            _create(cluster[name], guest)
        else:
            _write_config(cluster.first, name, guest)

    with ThreadPoolExecutor(PARALLEL) as threads:
        list(threads.map(create, guests))


def finish(node: Visited, upid: str) -> None:
    """Wait for a task. Raises Trouble if it fails."""
    status = node.task_end(upid, TASK_S)
    if status != "OK" and not status.startswith("WARNINGS"):
        raise Trouble(f"task {upid} failed: {status}")


def _create(node: Visited, guest: Guest) -> None:
    parameters = guest.settings() | {"vmid": guest.vmid, "start": int(guest.running)}
    volume = f"{guest.storage}:{guest.disk_gib}"
    if guest.kind == "lxc":
        parameters |= {"ostemplate": TEMPLATE, "rootfs": volume}
    else:
        parameters["scsi0"] = f"{volume},format={'qcow2' if has_qemu_img() else 'raw'}"
    if guest.notes:
        parameters["description"] = guest.notes
    finish(node, node.post(f"/nodes/{node.name}/{guest.kind}", **parameters))


def _write_config(through: Visited, node: str, guest: Guest) -> None:
    folder, disk, suffix = ("lxc", "rootfs", "raw") if guest.kind == "lxc" else ("qemu-server", "scsi0", "qcow2")
    file, size = f"vm-{guest.vmid}-disk-0.{suffix}", f"{guest.disk_gib}G"
    volume = f"{guest.storage}:{guest.vmid}/{file},size={size}"
    if guest.storage != "local":  # so that the guest can fail over to the real node
        through.post(
            f"/nodes/{through.name}/storage/{guest.storage}/content", vmid=guest.vmid, filename=file, size=size
        )
    text = "".join(f"{key}: {value}\n" for key, value in sorted((guest.settings() | {disk: volume}).items()))
    request = StoreWrite(f"nodes/{node}/{folder}/{guest.vmid}.conf", text.encode(), timeout_s=TASK_S)
    BlockingClient(through.socket).call(request, TASK_S)
