"""The disks that a demo node shows instead of those of the machine that runs the demo."""

from __future__ import annotations

from cluster.control.disk_requests import Smart
from cluster.host_disks.inventory import SECTOR, Device, Facts

TB = 10**12


def _disk(name: str, size: int, model: str, *partitions: Device, rpm: int = 0) -> Device:
    udev = {"ID_MODEL": model, "ID_SERIAL_SHORT": f"DEMO-{name.upper()}", "ID_ATA_ROTATION_RATE_RPM": str(rpm)}
    return Device(name, {"size": str(size // SECTOR), "queue/rotational": str(int(rpm > 0))}, udev, (), partitions)


def _partition(name: str, size: int) -> Device:
    return Device(name, {"size": str(size // SECTOR)})


FACTS = Facts(
    disks=(
        _disk("nvme0n1", TB, "Simulated NVMe", _partition("nvme0n1p1", TB)),
        _disk("sda", 4 * TB, "Simulated HDD", rpm=7200),
        _disk("sdb", 4 * TB, "Simulated HDD", rpm=7200),
        _disk("sdc", 2 * TB, "Simulated SSD", _partition("sdc1", 2 * TB)),
    ),
    mounts={"/dev/nvme0n1p1": "/"},
    types={"/dev/nvme0n1p1": ("", "ext4"), "/dev/sdc1": ("", "ntfs")},
)
SMART: Smart = {
    "health": "PASSED",
    "type": "text",
    "text": "Temperature: 32 Celsius\nPercentage Used: 3%\n",
    "wearout": 97,
}
