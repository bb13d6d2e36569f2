"""The disks that a demo node shows instead of those of the machine that runs the demo."""

from __future__ import annotations

from cluster.control.disk_requests import Smart
from cluster.host_disks.inventory import SECTOR, Device, Facts
from cluster.node.ceph.simulated.files import Files
from cluster.node.ceph.simulated.host import DISK_BYTES, DISKS, serial_of
from cluster.node.options import Options

TB = 10**12


def facts(options: Options) -> Facts:
    def disk(name: str, size: int, model: str, *partitions: str, rpm: int = 0) -> Device:
        udev = {
            "ID_MODEL": model,
            "ID_SERIAL_SHORT": serial_of(options.name, name),
            "ID_ATA_ROTATION_RATE_RPM": str(rpm),
        }
        files = {"size": str(size // SECTOR), "queue/rotational": str(int(rpm > 0))}
        return Device(name, files, udev, (), [Device(each, files) for each in partitions])

    osds: dict[str, list[int]] = {}
    for osd in Files(options).host().osds.values():
        osds.setdefault(osd.volumes[0].devices[0], []).append(osd.id)
    return Facts(
        disks=(
            disk("nvme0n1", TB, "Simulated NVMe", "nvme0n1p1"),
            *(disk(name, 4 * TB, "Simulated HDD", rpm=7200) for name in ("sda", "sdb")),
            *(disk(name, DISK_BYTES, "Simulated SSD") for name in DISKS),
            disk("sdf", 2 * TB, "Simulated SSD", "sdf1"),
        ),
        groups=dict.fromkeys(osds, "ceph"),
        mounts={"/dev/nvme0n1p1": "/"},
        types={"/dev/nvme0n1p1": ("", "ext4"), "/dev/sdf1": ("", "ntfs")},
        osds=osds,
    )


SMART: Smart = {
    "health": "PASSED",
    "type": "text",
    "text": "Temperature: 32 Celsius\nPercentage Used: 3%\n",
    "wearout": 97,
}
