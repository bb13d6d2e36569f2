"""Watches a real migration, and injects faults into it."""

import itertools
import re
import signal
from pathlib import Path

from cluster.node.migration.direct import PORTS
from demo.machines import LOCAL, Machine, lab_of
from demo.visitor import Visit, eventually
from lab import faults, libvirt, processes

IDS, SOON_S = itertools.count(100), 120.0
RAM_MIB, FILLED_MIB, SLOW_KIB_S = 40, 16, 2048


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


def sockets(hosts: Visit, state: str) -> list[list[str]]:
    """Those of beta's QEMU on the migration ports, as `ss` lists them."""
    ports = f"sport >= :{PORTS[0]} and sport <= :{PORTS[-1]}"
    listed = hosts["beta"].command("ss", "-Htnpi", "--oneline", "state", state, ports).stdout
    return [[state, *line.split()] for line in listed.splitlines() if "qemu" in line]


def connections(hosts: Visit) -> list[list[str]]:
    return sockets(hosts, "established")


def is_receiving_memory(hosts: Visit) -> bool:
    """The main channel and the multifd channels share a port, and are past their handshakes."""
    found = [(each[3], re.search(r"bytes_received:(\d+)", " ".join(each))) for each in connections(hosts)]
    ports = [port for port, _ in found]
    return any(ports.count(port) >= 2 and size and int(size[1]) > 300_000 for port, size in found)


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
