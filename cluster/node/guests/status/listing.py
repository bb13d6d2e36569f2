"""A guest's row in lists, from its config and the state that its node reported. Pure."""

from __future__ import annotations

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


def row(guest_id: int, node: NodeState | None, kind: Kind, values: Values, now_s: float) -> GuestStatus:
    status = GuestStatus(
        vmid=guest_id,
        type=kind.value,
        node=node.name if node else "",
        template=int(values.get("template") == "1"),
        name=name_of(guest_id, kind, values),
        status="unknown",
    )
    for key in ("lock", "tags"):
        if values.get(key):
            status[key] = values[key]
    if node is None or not (node.online or node.local):
        return status
    cpus, memory = cores_and_memory(values)
    state = next((each for each in node.machines if each.guest_id == guest_id), MachineState(0, "stopped", now_s))
    is_running = state.run != "stopped"
    if state.pid:
        status["pid"] = state.pid
    if kind is Kind.CONTAINER:
        status["swap"] = state.swap
        status["maxswap"] = whole(values.get("swap"), SWAP_MIB) << 20
        cpus = _container_cpus(values) or (int(node.sample.values.get("maxcpu", 1)) if node.sample else 1)
    elif minimum := whole(values.get("balloon"), 0):
        status["balloon_min"], status["shares"] = minimum << 20, whole(values.get("shares"), SHARES)
    if kind is Kind.MACHINE and any(f"serial{index}" in values for index in range(4)):
        status["serial"] = 1
    return status | {
        "status": "running" if is_running else "stopped",
        "qmpstatus": state.run,
        "cpus": cpus,
        "cpu": round(state.cpu_cores / cpus, 4) if cpus else 0,
        "maxmem": memory,
        "maxdisk": boot_disk_size(values),
        "disk": state.root_used,
        "mem": (state.memory or min(state.memory_host, memory)) if is_running else 0,
        "memhost": state.memory_host,
        "uptime": int(now_s - state.since_s) if is_running else 0,
        "diskread": state.disk_read,
        "diskwrite": state.disk_written,
        "netin": state.net_in,
        "netout": state.net_out,
    }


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
