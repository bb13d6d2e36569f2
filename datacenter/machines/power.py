"""The dialogs that start, stop and pause a guest."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.machines.dialogs import action, on_guest
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog


def _power(name: str, label: str, icon: str, statuses: tuple[str, ...], intro: str = "", **more: Any) -> Action:
    return action(
        name,
        label,
        ApiCall("POST", f"/status/{name}"),
        button=Button(icon),
        dialog=Dialog(intro=intro),
        guard=on_guest("VM.PowerMgmt", DENIED),
        applies=lambda row: row["status"] in statuses,
        **more,
    )


DENIED = _("Requires VM.PowerMgmt on this guest.")
START = _power("start", _("Start"), "play", ("stopped",), immediate=True)
RESUME = _power("resume", _("Resume"), "play", ("paused", "io-error", "hibernated"), immediate=True)
SHUT_DOWN = _power("shutdown", _("Shut down"), "power", ("running",), _("The operating system shuts down gracefully."))
REBOOT = _power(
    "reboot", _("Reboot"), "reboot", ("running",), _("Shuts down gracefully, applies pending changes and starts.")
)
PAUSE = _power("suspend", _("Pause"), "paused", ("running",), _("Freezes the guest. Its memory stays allocated."))
STOP = _power(
    "stop",
    _("Stop"),
    "stop",
    ("running", "paused", "suspended", "io-error", "hibernated"),
    _("Powers off immediately. Unsaved data in the guest is lost."),
    dangerous=True,
)
RESET = _power(
    "reset",
    _("Reset"),
    "restore",
    ("running",),
    _("Restarts immediately, without a shutdown. Unsaved data in the guest is lost."),
    dangerous=True,
)
HIBERNATE = action(
    "hibernate",
    _("Hibernate"),
    ApiCall("POST", "/status/suspend", fixed={"todisk": "1"}),
    button=Button("moon"),
    dialog=Dialog(intro=_("Saves the VM's memory to disk and powers it off. Resume restores the saved state.")),
    guard=on_guest("VM.Config.Disk", _("Requires VM.Config.Disk on this guest.")),
    applies=lambda row: row["status"] == "running" and not row["adopted"],
)
