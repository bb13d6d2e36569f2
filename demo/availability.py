"""Protected guests on a demo with real libvirt, and hosts that are switched on again, as tests and the bench do it."""

from __future__ import annotations

from typing import Any

from demo.machines import COUNTER, Machine, lab_of
from demo.visitor import Visit, Visited, eventually
from lab import containers, libvirt, power

SOON_S = 120.0


def service(node: Visited, vmid: int) -> dict[str, Any]:
    """As the master has it."""
    services = node.get("/cluster/ha/status/manager_status")["manager_status"]["service_status"]
    return next((dict(each) for sid, each in services.items() if sid[3:] == str(vmid)), {})


def runs_on(node: Visited, vmid: int) -> str:
    """Where it runs under a lease; empty while that is not so."""
    found, agents = service(node, vmid), node.get("/cluster/ha/status/manager_status")["lrm_status"]
    pledged = [sid[3:] for sid in agents.get(found.get("node"), {}).get("guards", ())]
    return str(found["node"]) if found.get("running") and str(vmid) in pledged else ""


def protected_counter(visit: Visit, vmid: int) -> Machine:
    """The lab's counter on the shared storage, running on the first node. Its disk is raw: it never flushes, and a
    qcow2 would lose with its QEMU what a real disk loses with its power."""
    machine = Machine(visit.first, vmid).create(scsi0=f"shared:0,import-from={COUNTER},format=raw")
    visit.first.post("/cluster/ha/resources", sid=vmid)
    eventually("it is protected", lambda: runs_on(visit.first, vmid), SOON_S, pause_s=0.2)
    return machine


def add_fence_device(visit: Visit, name: str) -> None:
    lab = lab_of(visit)
    for each in visit.nodes:
        if not lab.path(each, "/usr/sbin/fence_lab").exists():
            power.install_agent(lab, each)
    options = f"switch={power.switch_of(lab)}\nplug={name}"
    visit.first.put(f"/cluster/ha/fence-devices/{name}", agent="fence_lab", options=options)


def switch_on(visit: Visit, name: str) -> None:
    """Returns when every node sees it."""
    boot(visit, name)
    visit.await_online(len(visit.nodes), list(visit.nodes.values()), SOON_S)


def boot(visit: Visit, name: str) -> None:
    """Returns when its API responds."""
    lab = lab_of(visit)
    lab.start(name)
    visit[name].enter = lab.enter(name)
    libvirt.start(lab, name)
    containers.prepare(lab, name)
    visit[name].start_again()
