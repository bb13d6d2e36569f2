"""Guest configs that are expensive as a whole: the largest that a request may set, and that release 0.3.0 stored."""

from __future__ import annotations

from cluster.guests.creation import ITEMS_MAX
from demo.bench.stalls.values import Shape


def _series(name: str, count: int, head: str, unit: str = "", length: int = 2000) -> dict[str, str]:
    """`@` stands for the key's number."""
    return {f"{name}{each}": Shape(head.replace("@", str(each)), unit).text(length) for each in range(count)}


_BAD_OPTIONS = _series("scsi", 31, "a:@,", "b,")
_TRUNKS = "virtio,bridge=vmbr0,tag=1@,trunks=1-4094"

# By the kind's name in the API
REQUESTS = {
    "qemu": {
        "31 drives with 1,000 invalid options each": _BAD_OPTIONS,
        "31 drives with misspelled options": _series("scsi", 31, "a:@", ",iops_rd_max_lenght§=1"),
        "32 NICs with the most trunks": _series("net", 32, _TRUNKS, ";§-4094", 9 * (ITEMS_MAX // 32)),
        "the most CPU flags": {"cpu": Shape("host,flags=+a", ";+a§").text(6 * ITEMS_MAX)},
        "the most tags": {"tags": Shape("a", ";a§").text(5 * ITEMS_MAX)},
        "the most vCPUs": {"sockets": "4096", "cores": "4096", "numa": "1"},
        "notes with the most lines": {"description": Shape("a", ":\n").text(64 << 10)},
    },
    "lxc": {
        "256 mount points with long paths": _series("mp", 256, "local:1,mp=/@", "/a"),
        "the longest command": {"entrypoint": "a" * (64 << 10)},
    },
}
STORED = {
    "qemu-server/100": {
        "invalid options": _BAD_OPTIONS,
        "repeated options": _series("scsi", 31, "none,media=cdrom,serial=@", ",ro=1"),
        "trunks": _series("net", 32, _TRUNKS, ";§-4094"),
        "CPU flags": {"cpu": Shape("host,flags=+a", ";+a§").text(64 << 10)},
        "boot order": {"boot": Shape("order=net0", ";net§").text(64 << 10)},
        "unknown keys": _series("memorry", 1000, "1") | _series("Memorry", 1000, "1"),
        "large numbers": {
            "scsi0": f"local:100/vm-100-disk-0.qcow2,size={'9' * 18}T",
            "memory": "9" * 5000,
            "startup": f"down={'9' * 5000}",
        },
    },
    "lxc/200": {
        "repeated options": _series("mp", 256, "/tmp,mp=/@", ",ro=1"),
        "large numbers": {"memory": "9" * 18, "swap": "9" * 18},
    },
}
