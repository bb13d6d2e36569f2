"""What the dialogs for one guest share: the API's path, the keys and the permission check."""

from __future__ import annotations

from typing import Any

from datacenter.sheets.actions import Action, ApiCall, Guard
from datacenter.sheets.fields import Field

ONE = "/nodes/{node}/qemu/{vmid}"
KEYS = ("node", "vmid")


def on_guest(privilege: str, reason: str = "") -> Guard:
    return Guard(lambda privs, row: privs.holds(privilege, f"/vms/{row['vmid']}"), reason)


def action(name: str, label: str, call: ApiCall, fields: tuple[Field, ...] = (), **more: Any) -> Action:
    """The path of `call` is relative to the guest."""
    return Action(name, label, call.below(ONE), fields, KEYS, **more)
