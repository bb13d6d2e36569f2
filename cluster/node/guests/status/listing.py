"""A guest's row in lists, from its config and the state that its node reported. Pure."""

from __future__ import annotations

from typing import cast

from cluster.control.guest_requests import GuestStatus
from cluster.formats.bounds import MIB_MAX, is_whole
from cluster.guests import creation
from cluster.guests.config import Values
from cluster.guests.container import SWAP_MIB
from cluster.guests.keys import Kind, is_drive
from cluster.guests.machine import MEMORY_MIB, disk_size
from cluster.guests.properties import parse_properties
from cluster.model import MachineState, NodeState

SHARES = 1000
_KNOWN_WHILE_OFFLINE = {"vmid", "type", "node", "template", "name", "lock", "tags", "adopted"}


def stopped_row(guest_id: int, node: str, kind: Kind, values: Values) -> GuestStatus:
    """`cpus` is 0 for a container without a limit."""
    cpus, memory = cores_and_memory(values)
    row = GuestStatus(
        vmid=guest_id,
        type=kind.value,
        node=node,
        template=int(values.get("template") == "1"),
        name=name_of(guest_id, kind, values),
        status="stopped",
        qmpstatus="stopped",
        cpus=_container_cpus(values) if kind is Kind.CONTAINER else cpus,
        maxmem=memory,
        maxdisk=boot_disk_size(values),
        cpu=0.0,
        disk=0,
        mem=0,
        memhost=0,
        uptime=0,
        diskread=0,
        diskwrite=0,
        netin=0,
        netout=0,
    )
    for key in ("lock", "tags"):
        if values.get(key):
            row[key] = values[key]
    if kind is Kind.CONTAINER:
        row["swap"], row["maxswap"] = 0, whole(values.get("swap"), SWAP_MIB) << 20
        return row
    if minimum := whole(values.get("balloon"), 0):
        row["balloon_min"], row["shares"] = minimum << 20, whole(values.get("shares"), SHARES)
    if any(f"serial{index}" in values for index in range(4)):
        row["serial"] = 1
    return row


def current_row(stopped: GuestStatus, node: NodeState | None, state: MachineState | None, now_s: float) -> GuestStatus:
    """The result may be `stopped` itself."""
    if node is None or not (node.online or node.local):
        known = {key: value for key, value in stopped.items() if key in _KNOWN_WHILE_OFFLINE}
        return cast(GuestStatus, known | {"status": "unknown"})
    row, is_container = stopped, "swap" in stopped
    if is_container and not row["cpus"]:
        row = row | {"cpus": int(node.sample.values.get("maxcpu", 1)) if node.sample else 1}
    if state is None:
        return row
    is_running = state.run != "stopped"
    row = row | {
        "status": "running" if is_running else "stopped",
        "qmpstatus": state.run,
        "cpu": round(state.cpu_cores / row["cpus"], 4) if row["cpus"] else 0,
        "disk": state.root_used,
        "mem": (state.memory or min(state.memory_host, row["maxmem"])) if is_running else 0,
        "memhost": state.memory_host,
        "uptime": int(now_s - state.since_s) if is_running else 0,
        "diskread": state.disk_read,
        "diskwrite": state.disk_written,
        "netin": state.net_in,
        "netout": state.net_out,
    }
    if state.pid:
        row["pid"] = state.pid
    if is_container:
        row["swap"] = state.swap
    return row


def _container_cpus(values: Values) -> int:
    """0 without a limit. A fractional limit is rounded up."""
    cpus, _, fraction = values.get("cpulimit", "").partition(".")
    return whole(values.get("cores"), 0) or whole(cpus, 0) + bool(fraction.strip("0"))


def balloon_info(state: MachineState, size: int, size_max: int) -> dict[str, float]:
    """`size` is the memory that the balloon leaves to the VM; 0 without a balloon."""
    fields: dict[str, float] = {"actual": size, "max_mem": size_max} if size else {}
    if state.memory and state.memory_total:
        fields |= {"total_mem": state.memory_total, "free_mem": state.memory_total - state.memory}
    return fields


def balloon_fields(state: MachineState, size: int, values: Values) -> dict[str, object]:
    info = balloon_info(state, size, cores_and_memory(values)[1])
    return ({"ballooninfo": info} if info else {}) | ({"freemem": info["free_mem"]} if "free_mem" in info else {})


def name_of(guest_id: int, kind: Kind, values: Values) -> str:
    return values.get(kind.name_key) or f"{'VM ' if kind is Kind.MACHINE else 'CT'}{guest_id}"


def cores_and_memory(values: Values) -> tuple[int, int]:
    """The number of vCPUs, and the memory in bytes."""
    cores = whole(values.get("cores"), 1) * whole(values.get("sockets", values.get("smp")), 1)
    memory = whole(parse_properties(values.get("memory", ""), "current").get("current"), MEMORY_MIB)
    return whole(values.get("vcpus"), cores), memory << 20


def boot_disk_size(values: Values) -> int:
    return disk_size(values.get("rootfs") or values.get(boot_disk(values), ""))


def boot_disk(values: Values) -> str:
    """The key of a VM's first disk in the boot order, otherwise of its first disk."""
    disks = [key for key in values if _is_data_disk(key, values[key])]
    order = parse_properties(values.get("boot", ""), "legacy").get("order", values.get("bootdisk", "")).split(";")
    ranked = [*(key for key in order if key in disks), *sorted(disks, key=creation.boot_rank)]
    return ranked[0] if ranked else ""


def _is_data_disk(key: str, value: str) -> bool:
    return is_drive(key) and not key.startswith(("efidisk", "tpmstate")) and "media=cdrom" not in value


def whole(text: str | None, default: int) -> int:
    """An invalid value in one hand-edited config must not break the list of all guests."""
    return min(int(text), MIB_MAX) if text and is_whole(text) else default
