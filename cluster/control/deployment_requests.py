"""Requests that create a VM and put it into service in one task."""

from __future__ import annotations

from cluster.control.guest_requests import GuestCreated
from cluster.control.request import Request


class DeployVm(Request[GuestCreated], tag="guest.deploy"):
    """Like `CreateGuest`, and with `ha` it also enables HA.

    With `template`, the VM is a full clone on `storage` and `target`. `values` then replace the template's settings, an
    empty one deletes its key, and the boot disk grows to `disk_size`. Send it to the template's node."""

    values: dict[str, str]
    user: str
    vmid: int | None = None
    pool: str = ""
    start: bool = False
    ha: bool = False
    limit_kib_s: int | None = None
    template: int | None = None
    storage: str = ""
    target: str = ""
    disk_size: str = ""
