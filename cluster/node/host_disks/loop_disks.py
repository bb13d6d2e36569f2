"""The list of disks of a demo node that runs real Ceph on loop devices."""

from __future__ import annotations

from pathlib import Path

from cluster.host_disks.inventory import SECTOR, Device, Facts
from cluster.node.ceph.host.namespace import NamespaceCephHost


async def facts(node: str, devices: Path) -> Facts:
    disks = await NamespaceCephHost(node, devices).disks()
    return Facts(
        disks=[
            Device(
                each.path.removeprefix("/dev/"),
                {"size": str(each.size // SECTOR), "queue/rotational": "0"},
                {"ID_MODEL": each.model, "ID_SERIAL_SHORT": each.serial},
            )
            for each in disks
        ],
        groups={each.path: "ceph" for each in disks if each.obstacle},
        osds={each.path: each.osds for each in disks},
    )
