"""The lab's guest (`lab/guest.py`) on a demo with real libvirt: made, turned and asked, as tests and the bench do."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from cluster.control.blocking import BlockingClient
from demo.visitor import Visit, Visited, eventually
from lab import guest
from lab.hosts import Lab

IMAGE, COUNTER = "local:import/notes.raw", "local:import/counter.raw"
LOCAL = "/var/lib/vz"


def lab_of(visit: Visit) -> Lab:
    return Lab.at(str(visit.state / "lab"))


def furnish(visit: Visit) -> None:
    """The guest's image on the first node, and a storage `shared` that all nodes have."""
    guest.build(lab_of(visit).path(visit.first.name, f"{LOCAL}/import/notes.raw"))
    guest.build(lab_of(visit).path(visit.first.name, f"{LOCAL}/import/counter.raw"), "counter.s", guest.COUNTER_SIZE)
    visit.state.chmod(0o711)  # QEMU's account passes through
    visit.first.post(
        "/storage", storage="shared", type="dir", path=visit.state / "shared", content="images,rootdir", shared=1
    )
    witnesses = {row["node"] for row in visit.first.get("/nodes") if "witness" in row}
    for node in (each for each in visit.nodes.values() if each.name not in witnesses):
        status = f"/nodes/{node.name}/storage/shared/status"
        eventually(f"{node.name} has the storage", lambda node=node, status=status: node.get(status)["active"], 30)


def virt_install(visit: Visit, name: str) -> str:
    """A machine of libvirt's own on the first node, running. → its disk."""
    disk = f"/var/lib/libvirt/images/{name}.qcow2"
    lab_of(visit).path(visit.first.name, disk).parent.mkdir(exist_ok=True)
    for command in (
        f"qemu-img convert -O qcow2 {LOCAL}/import/notes.raw {disk}",
        f"virt-install --connect qemu:///system --name {name} --memory 64 --vcpus 1 --import --disk {disk}"
        " --osinfo debian11 --network user --graphics vnc --autostart --noautoconsole",
    ):
        ran = visit.first.command("env", f"XDG_CACHE_HOME={visit.state}", *command.split(), timeout_s=120)
        assert ran.returncode == 0, ran.stderr
    return disk


@dataclass(frozen=True)
class Machine:
    node: Visited
    vmid: int

    @property
    def path(self) -> str:
        return f"/nodes/{self.node.name}/qemu/{self.vmid}"

    def begin_creation(self, disk: str = "scsi0", storage: str = "local", image: str = IMAGE, **more: Any) -> str:
        settings = {
            "memory": 32, "serial0": "socket", "scsihw": "virtio-scsi-pci", "start": 1,
            disk: f"{storage}:0,import-from={image},format=qcow2",
        }  # fmt: skip
        return str(self.node.post(f"/nodes/{self.node.name}/qemu", vmid=self.vmid, **settings | more))

    def create(self, disk: str = "scsi0", storage: str = "local", **more: Any) -> Machine:
        self.done(self.begin_creation(disk, storage, **more))
        return self

    def do(self, call: str, **parameters: Any) -> None:
        self.done(self.node.post(f"{self.path}/{call}", **parameters))

    def migrate(self, target: Visited, **more: Any) -> Machine:
        self.do("migrate", target=target.name, online=1, **more)
        return Machine(target, self.vmid)

    def done(self, upid: str) -> None:
        assert self.node.task_end(upid) == "OK", self.node.task_log(upid)

    def config(self) -> dict[str, Any]:
        return dict(self.node.get(f"{self.path}/config", current=1))

    def state(self) -> str:
        return str(self.node.get(f"{self.path}/status/current")["qmpstatus"])

    def ask(self, note: str = "") -> tuple[str, int]:
        """`lab.guest.ask`, at its text console."""
        with self.serial() as serial:
            return guest.ask(serial, note)

    def check(self) -> tuple[int, int]:
        """`lab.guest.check`."""
        with self.serial() as serial:
            return guest.check(serial)

    def serial(self) -> Any:
        console = {"method": "console.open", "vmid": self.vmid, "text": True}
        return BlockingClient(self.node.socket).line(console, timeout_s=30)
