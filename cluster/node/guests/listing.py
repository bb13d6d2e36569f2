"""Every guest of the cluster as lists have it: what its file says, and how its node told it stands. Pure."""

from __future__ import annotations

from typing import Any

from cluster.guests import creation
from cluster.guests.config import Values
from cluster.guests.container import SWAP_MIB
from cluster.guests.keys import Kind, is_drive
from cluster.guests.machine import MEMORY_MIB, disk_size
from cluster.guests.properties import parse_properties
from cluster.model import MachineState, NodeState


def row(guest_id: int, node: NodeState | None, kind: Kind, values: Values, now_s: float) -> dict[str, Any]:
    """As `Guests` answers. Of a node that tells nothing only the file's part is known."""
    found: dict[str, Any] = {
        "vmid": guest_id, "type": kind.value, "node": node.name if node else "",
        "template": int(_is(values, "template")),
        "name": name_of(guest_id, kind, values), "status": "unknown",
    }  # fmt: skip
    found |= {key: values[key] for key in ("lock", "tags") if values.get(key)}
    if node is None or not (node.online or node.local):
        return found
    cores, memory = cores_and_memory(values)
    state = next((each for each in node.machines if each.guest_id == guest_id), None)
    if kind is Kind.CONTAINER:
        found["maxswap"] = whole(values.get("swap"), SWAP_MIB) << 20
        cores = whole(values.get("cores"), int(node.sample.values.get("maxcpu", 1)) if node.sample else 1)
    return found | _figures(state, cores, memory, boot_disk_size(values), now_s)


def name_of(guest_id: int, kind: Kind, values: Values) -> str:
    return values.get(kind.name_key) or f"{'VM ' if kind is Kind.MACHINE else 'CT'}{guest_id}"


def cores_and_memory(values: Values) -> tuple[int, int]:
    """What the machine has; memory in bytes."""
    cores = whole(values.get("cores"), 1) * whole(values.get("sockets"), 1)
    memory = whole(parse_properties(values.get("memory", ""), "current").get("current"), MEMORY_MIB)
    return whole(values.get("vcpus"), cores), memory << 20


def _figures(state: MachineState | None, cpus: int, memory: int, disk: int, now_s: float) -> dict[str, Any]:
    if state is None:
        state = MachineState(0, "stopped", now_s)
    is_running = state.run != "stopped"
    return {
        "status": "running" if is_running else "stopped", "qmpstatus": state.run, "cpus": cpus,
        "cpu": round(state.cpu_cores / cpus, 4) if cpus else 0, "maxmem": memory, "maxdisk": disk,
        "disk": state.root_used,
        "mem": (state.memory or min(state.memory_host, memory)) if is_running else 0, "memhost": state.memory_host,
        "uptime": int(now_s - state.since_s) if is_running else 0, "diskread": state.disk_read,
        "diskwrite": state.disk_written, "netin": state.net_in, "netout": state.net_out,
    }  # fmt: skip


def boot_disk_size(values: Values) -> int:
    """The size of the boot disk: the first disk in the boot order, otherwise the first disk."""
    disks = [key for key in values if _is_data_disk(key, values[key])]
    order = parse_properties(values.get("boot", ""), "legacy").get("order", values.get("bootdisk", "")).split(";")
    ranked = [*(key for key in order if key in disks), *sorted(disks, key=creation.boot_rank)]
    return disk_size(values.get("rootfs") or (values[ranked[0]] if ranked else ""))


def _is_data_disk(key: str, value: str) -> bool:
    return is_drive(key) and not key.startswith(("efidisk", "tpmstate")) and "media=cdrom" not in value


def whole(text: str | None, default: int) -> int:
    """A file that somebody wrote by hand may hold anything: it hides no other guest."""
    return int(text) if text and text.isdecimal() else default


def _is(values: Values, key: str) -> bool:
    return values.get(key) == "1"
