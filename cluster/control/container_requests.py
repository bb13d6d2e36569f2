"""Requests that only apply to containers. Those in `guest_requests.py` apply to both kinds of guest."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.guest_requests import GuestCreated
from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.secret import Secret


class InterfaceAddress(TypedDict):
    family: str
    local: str
    prefixlen: int


class Interface(TypedDict):
    """The fields of `ip -json address` that are used."""

    ifname: str
    address: NotRequired[str]
    addr_info: NotRequired[list[InterfaceAddress]]


class GuestKind(Request[str | None], tag="guest.kind"):
    """ "qemu" or "lxc"; None if there is no such guest."""

    vmid: int
    user: str = "root@pam"


class CreateContainer(Request[GuestCreated], tag="container.create"):
    """Like `CreateGuest`. `template` is a volume; `storage` is used if `rootfs` is only a size."""

    template: str
    values: dict[str, str]
    vmid: int | None = None
    storage: str = "local"
    password: Secret = Secret()
    ssh_keys: str = ""
    start: bool = False
    user: str = "root@pam"
    limit_kib_s: int | None = None
    pool: str = ""
    ha: bool = False


class ContainerInterfaces(Request[list[Interface] | None], tag="container.interfaces"):
    """None if the container is stopped."""

    vmid: int
    user: str = "root@pam"


class PullImage(Request[TaskStarted], tag="storage.pull"):
    """Download an OCI image to this node's storage as a template."""

    storage: str
    reference: str
    filename: str = ""
    user: str = "root@pam"


class VolumeUsage(TypedDict):
    """Sizes are in bytes."""

    key: str
    volume: str
    path: str
    size: int
    used: int
    available: int


class MountContainer(Request[str], tag="container.mount"):
    """Mount a stopped container's volumes on the host, and lock it. Returns the path."""

    vmid: int
    user: str = "root@pam"


class UnmountContainer(Request[None], tag="container.unmount"):
    vmid: int
    user: str = "root@pam"


class ContainerUsage(Request[list[VolumeUsage]], tag="container.df"):
    vmid: int
    user: str = "root@pam"


class CheckContainer(Request[TaskStarted], tag="container.fsck"):
    vmid: int
    device: str = "rootfs"
    force: bool = False
    user: str = "root@pam"


class TrimContainer(Request[TaskStarted], tag="container.fstrim"):
    vmid: int
    ignore_mountpoints: bool = False
    user: str = "root@pam"
