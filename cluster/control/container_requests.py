"""Requests about containers alone. Those of `guest_requests.py` are for both kinds, and its rules hold here."""

from __future__ import annotations

from cluster.control.request import Request
from cluster.secret import Secret


class GuestKind(Request, tag="guest.kind"):
    """→ qemu, lxc, or null where no guest has the id."""

    vmid: int
    user: str = "root@pam"


class CreateContainer(Request, tag="container.create"):
    """→ {upid, vmid}, as `CreateGuest`. `template` is a volume; `storage` has those that are given as a size alone."""

    template: str
    values: dict[str, str]
    vmid: int | None = None
    storage: str = "local"
    password: Secret = Secret()
    ssh_keys: str = ""
    start: bool = False
    user: str = "root@pam"

    def settings(self) -> dict[str, str]:
        root = self.values.get("rootfs", "4")
        return self.values | {"rootfs": f"{self.storage}:{root}" if root[:1].isdecimal() else root}


class ContainerInterfaces(Request, tag="container.interfaces"):
    """→ what `ip -json address` says in it; null for a stopped one."""

    vmid: int
    user: str = "root@pam"


class PullImage(Request, tag="storage.pull"):
    """→ {upid}: an image of an OCI registry becomes a template on this node's storage."""

    storage: str
    reference: str
    filename: str = ""
    user: str = "root@pam"
