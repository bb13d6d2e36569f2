"""The banners above every section of a guest's page: its last failed task, and its pending changes."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from cluster.control.guest_requests import GuestConfig
from cluster.control.task_requests import LastFailure
from cluster.events import task_text
from cluster.guests.pending import pending_keys
from datacenter import gateway
from datacenter.machines.inventory import Guest
from datacenter.machines.power import REBOOT
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges


async def banners(guest: Guest, row: Values, privs: Privileges) -> dict[str, Any]:
    """The `banners` of machines/_banners.html."""
    pending = (await gateway.call(GuestConfig(guest.vmid, user=privs.user)))["pending"]
    found: dict[str, Any] = {
        "pending": sorted(pending_keys(pending)),
        "may_reboot": REBOOT.applies(row) and REBOOT.guard.allows(privs, row),
    }
    for task in await gateway.call(LastFailure(guest.vmid, privs.user)):
        headline = task_text.headline(replace(task, guest_name=guest.name))
        found["failure"] = {"task": task, "headline": headline, "reason": task_text.reason(task)}
    return found
