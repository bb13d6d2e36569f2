"""Watches a real migration, and injects faults into it."""

import contextlib
import itertools
import json
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from cluster.control.relay import PORTS
from demo.machines import COUNTER, LOCAL, Machine, lab_of
from demo.visitor import Visit, eventually
from lab import faults, guest, libvirt, processes
from lab.kernel import nft

IDS, SOON_S = itertools.count(100), 120.0
RAM_MIB, FILLED_MIB, SLOW_KIB_S = 40, 16, 2048
DIRECT, TUNNEL = "Sending directly", "Using the slower tunnel"
DATA_PORTS = f"tcp sport {PORTS[0]}-{PORTS[-1]} tcp dport != 8006"  # matches the relay's packets to the target


def qemus(hosts: Visit, vmid: int) -> dict[str, int]:
    return {name: pid for name in hosts.nodes if (pid := libvirt.machines(lab_of(hosts), name).get(vmid))}


def images(hosts: Visit, vmid: int) -> dict[str, Path]:
    folders = {name: lab_of(hosts).path(name, LOCAL) for name in hosts.nodes} | {"shared": hosts.state / "shared"}
    found = ((name, path) for name, folder in folders.items() for path in folder.glob(f"images/{vmid}/*.qcow2"))
    return {name: path for name, path in found if "cloudinit" not in path.name}


def settled(hosts: Visit, vmid: int) -> Machine:
    """One node has it, unlocked and running, and no other has anything of it."""

    def owner() -> str:
        rows = [row for node in hosts.nodes.values() for row in node.get("/cluster/resources", type="vm")]
        told = {(row["node"], row["status"], "lock" in row) for row in rows if row["vmid"] == vmid}
        name = min(told)[0]
        is_alone = [*qemus(hosts, vmid)] == [name] and [*images(hosts, vmid)] in ([name], ["shared"])
        return name if told == {(name, "running", False)} and is_alone else ""

    return Machine(hosts[eventually("it is settled", owner, SOON_S, pause_s=0.3)], vmid)


def migrated(machine: Machine, target: str, **more: int) -> str:
    """Returns the task's log."""
    machine.done(upid := machine.node.post(f"{machine.path}/migrate", target=target, online=1, **more))
    return " ".join(machine.node.task_log(upid))


def start_filled(hosts: Visit, web: Machine, storage: str, *, with_disk: bool, **more: str) -> tuple[int, str]:
    """Returns the guest's count, and the digest of the random bytes in its memory."""
    web.create(storage=storage, image=COUNTER, memory=RAM_MIB, start=0, **more)
    for disk in lab_of(hosts).path("alpha", f"{LOCAL}/images/{web.vmid}").glob("*.qcow2") if with_disk else ():
        subprocess.run(["qemu-io", "-c", f"write -P 7 16M {FILLED_MIB}M", disk], check=True, capture_output=True)
    web.do("status/start")
    return web.check()[0], libvirt.fill_memory(qemus(hosts, web.vmid)["alpha"], RAM_MIB, FILLED_MIB)


def has_lost_nothing(hosts: Visit, machine: Machine, before: int) -> None:
    count, lost = machine.check()
    assert count > before and lost == 0
    machine.do("status/stop")
    assert guest.counted(*images(hosts, machine.vmid).values()) >= count


def is_receiving_memory(hosts: Visit, vmid: int) -> bool:
    """Only for the first migration of a QEMU on alpha."""
    answer = hosts["alpha"].command("virsh", "qemu-monitor-command", f"quire-{vmid}", "query-migrate").stdout
    return json.loads(answer or "{}").get("return", {}).get("ram", {}).get("transferred", 0) > 300_000


def is_receiving_disks(hosts: Visit, vmid: int) -> bool:
    copy = images(hosts, vmid).get("beta")
    return copy is not None and copy.stat().st_size > 256 << 10  # the size of an empty image


@contextlib.contextmanager
def filtered(hosts: Visit, name: str, rule: str) -> Iterator[None]:
    """Applies an nftables rule to the packets that this node receives."""
    netns, chain = lab_of(hosts).netns(name), "add chain inet fault input { type filter hook input priority 0; }"
    nft(netns, ["add table inet fault", chain, f"add rule inet fault input {rule}"])
    try:
        yield
    finally:
        nft(netns, ["delete table inet fault"])


def strike(hosts: Visit, web: Machine, upid: str, name: str, what: str) -> None:
    lab = lab_of(hosts)
    if what == "daemon":
        hosts[name].kill()
        hosts[name].start_again()
    elif what == "qemu":
        processes.send(libvirt.machines(lab, name)[web.vmid], signal.SIGKILL)
    elif what == "libvirtd":
        libvirt.kill(lab, name)
        libvirt.start(lab, name)
    elif what == "task":
        web.node.delete(f"/nodes/{name}/tasks/{upid}")
    else:
        with faults.isolated(lab, name):
            web.node.task_end(upid, SOON_S)
