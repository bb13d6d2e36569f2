"""Times pages and API calls right after their storage has gone silent, before the node has noticed.

The share is CephFS through FUSE, which blocks in the kernel as NFS does and needs no kernel module.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

from demo import backups, connections
from demo.bench.ui import Readings
from demo.machines import Machine
from demo.visitor import Visited, eventually
from lab.ceph import Ceph

STORAGES, VMID, SOON_S = ("ceph", "files"), 110, 90.0
PAGES = (
    *(
        f"/datacenter/{each}"
        for each in ("summary", "storage", "ceph", "images", "backup/archives", "machines/removed")
    ),
    *(f"/machines/{VMID}{each}" for each in ("", "/hardware", "/backup", "/snapshots", "/life/migrate", "/life/clone")),
    *(f"/storage/alpha/{each}" for each in STORAGES),
    "/nodes/alpha",
    "/nodes/alpha/storage",
)


def response_times(node: Visited, ceph: Ceph) -> Readings:
    """The node has the RBD storage `ceph`."""
    ceph.add_file_system()
    node.command("mount", "-t", "tmpfs", "mnt", "/mnt").check_returncode()  # in the node's own namespace
    access = {"monhost": ceph.address, "username": "files", "keyring": ceph.keyring("files")}
    node.post("/storage", storage="files", type="cephfs", fuse=1, content="backup,iso,vztmpl,import", **access)
    _await_storages(node)
    machine, deleted = (
        Machine(node, VMID + each).create(scsi0="ceph:0.01", scsi1="ceph:0.01", start=0) for each in (0, 1)
    )
    deleted.done(node.delete(deleted.path))
    backup = backups.back_up(machine, storage="files")["volid"]
    calls = (
        "storage",
        "ceph/status",
        *(f"storage/{each}/content" for each in STORAGES),
        "storage/files/prunebackups",
        f"storage/files/file-restore/list?volume={backup}&filepath=/",
        f"vzdump/extractconfig?volume={backup}",
    )
    for name, paths, headers in (
        ("page", PAGES, {"Cookie": "=".join(node.browser_cookie())}),
        ("API call", tuple(f"/api2/json/nodes/alpha/{each}" for each in calls), node.headers),
    ):
        took_s, path = max(_timed(node, ceph, paths, headers))
        yield f"slowest {name}, storage silent", took_s, "s", 2, path.partition("?")[0]


def _timed(node: Visited, ceph: Ceph, paths: tuple[str, ...], headers: dict[str, str]) -> Iterator[tuple[float, str]]:
    def status(path: str) -> int:
        return connections.request(node.url, "GET", path, None, headers, keep=False, timeout_s=SOON_S).status

    for path in paths:
        _await_storages(node)
        assert status(path) == 200, path
        with ceph.silenced("mon.a", "osd.0", "mds.a"):
            began_s = time.monotonic()
            status(path)
            took_s = time.monotonic() - began_s
        yield took_s, path


def _await_storages(node: Visited) -> None:
    paths = [f"/nodes/alpha/storage/{each}/content" for each in STORAGES]
    eventually("the storages respond", lambda: [*map(node.get, paths)], SOON_S)
