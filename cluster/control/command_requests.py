"""Requests that only the command-line programs send."""

from __future__ import annotations

from typing import Literal, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.secret import Secret

StreamFormat = Literal["raw+size", "qcow2+size", "vmdk+size"]


class ApiResult(TypedDict):
    """`pending` and `warnings` describe a changed guest config. The REST API has no place for them."""

    data: object
    pending: list[str]
    warnings: list[str]


class CallApi(Request[ApiResult], tag="api.call"):
    """Run an endpoint, such as `GET /nodes/{node}/config`, on this node. `body` is a JSON object of all parameters."""

    endpoint: str
    body: Secret
    user: str = "root@pam"


class MonitorCommand(Request[str], tag="guest.monitor"):
    """Run a command of QEMU's human monitor, and return its output."""

    vmid: int
    command: Secret
    user: str = "root@pam"


class RescanVolumes(Request[list[str]], tag="container.rescan"):
    """`RescanDisks` for containers."""

    vmid: int | None = None
    dryrun: bool = False
    user: str = "root@pam"


class VolumePath(Request[str], tag="volume.path"):
    """The path of a volume. On a file storage, the volume need not exist."""

    storage: str
    volume: str
    user: str = "root@pam"


class VolumeExport(Request[TaskStarted], tag="volume.export"):
    """Write a disk image to the Unix socket on which the caller listens."""

    volume: str
    format: StreamFormat
    socket: str
    with_snapshots: bool = False
    snapshot: str = ""
    user: str = "root@pam"


class VolumeImport(Request[TaskStarted], tag="volume.import"):
    """Create a disk image from the Unix socket on which the caller listens."""

    volume: str
    format: StreamFormat
    socket: str
    with_snapshots: bool = False
    allow_rename: bool = False
    delete_snapshot: str = ""
    user: str = "root@pam"
