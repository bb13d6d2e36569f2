"""Backups of the lab's guests on a demo, as tests and the bench make them."""

from __future__ import annotations

import time
import urllib.parse
import urllib.request
from typing import Any

from demo.machines import Machine
from demo.visitor import TRUSTING, Refused, Visited

FILES_S = 900


def begin(guest: Machine, **more: Any) -> str:
    return str(guest.node.post(f"/nodes/{guest.node.name}/vzdump", vmid=guest.vmid, **more))


def back_up(guest: Machine, **more: Any) -> dict[str, Any]:
    """→ what its record says of it."""
    guest.done(begin(guest, **more))
    return dict(record_of(guest)["good"])


def record_of(guest: Machine) -> dict[str, Any]:
    records: list[dict[str, Any]] = guest.node.get("/cluster/backup-info/guests")
    return next(each for each in records if each["vmid"] == guest.vmid)


def backups_of(guest: Machine, storage: str = "local") -> list[str]:
    found = guest.node.get(f"/nodes/{guest.node.name}/storage/{storage}/content", content="backup", vmid=guest.vmid)
    return [each["volid"] for each in found]


def restore(guest: Machine, volume: str, **more: Any) -> None:
    source = {"archive": volume} if "/qemu/" in guest.path else {"ostemplate": volume, "restore": 1}
    guest.done(guest.node.post(guest.path.rpartition("/")[0], vmid=guest.vmid, **source, **more))


def path_of(node: Visited, volume: str) -> str:
    """`volume` may have a disk's options behind it."""
    storage, _, name = volume.partition(",")[0].partition(":")
    return str(node.get(f"/nodes/{node.name}/storage/{storage}/content/{name}")["path"])


def write(machine: Machine, disk: str, *commands: str) -> None:
    """Commands of qemu-io on a running machine's SCSI disk, the way that the guest's own writes go."""
    line = "; ".join(
        f"qemu-monitor-command quire-{machine.vmid} --hmp 'qemu-io -d ua-{disk} \"{each}\"'"
        for each in (*commands, "flush")
    )
    ran = machine.node.command("virsh", "-c", "qemu:///system", line, timeout_s=600)
    assert ran.returncode == 0 and not ran.stdout.strip(), ran.stdout + ran.stderr


def open_download(front: Visited, node: str, volume: str, path: str, **more: int) -> Any:
    """A file out of a backup that `node` has."""
    query = urllib.parse.urlencode({"volume": volume, "filepath": path, **more})
    url = f"{front.url}/api2/json/nodes/{node}/storage/{volume.partition(':')[0]}/file-restore/download?{query}"
    return urllib.request.urlopen(urllib.request.Request(url, None, front.headers), context=TRUSTING, timeout=FILES_S)


def download(front: Visited, node: str, volume: str, path: str, **more: int) -> bytes:
    with open_download(front, node, volume, path, **more) as response:
        return bytes(response.read())


def list_files(front: Visited, node: str, volume: str, path: str, **more: Any) -> list[dict[str, Any]]:
    """Waits while the file restore VM starts."""
    url, end_s = f"/nodes/{node}/storage/{volume.partition(':')[0]}/file-restore/list", time.monotonic() + FILES_S
    while True:
        try:
            return list(front.get(url, volume=volume, filepath=path, **more))
        except Refused as error:
            if "still being read" not in error.message or time.monotonic() > end_s:
                raise
