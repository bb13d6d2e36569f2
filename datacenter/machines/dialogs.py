"""What the dialogs for one guest share: the API's path, the keys and the permission check."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Field, Values

ONE = "/nodes/{node}/qemu/{vmid}"
KEYS = ("node", "vmid")


def may(privilege: str) -> Callable[[Own, Values], bool]:
    return lambda own, row: own.holds(privilege, f"/vms/{row['vmid']}")


def action(name: str, label: str, call: str, fields: tuple[Field, ...] = (), **more: Any) -> Act:
    """`call` is the API's method, followed by the path below the guest if there is one."""
    method, _space, path = call.partition(" ")
    return Act(name, label, label, method, ONE + path, fields, KEYS, **more)
