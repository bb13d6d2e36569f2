"""The dialogs that start, stop and pause a guest."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.machines.dialogs import action, may
from datacenter.sheets.sheet import Act


def _power(name: str, label: str, icon: str, statuses: tuple[str, ...], **more: Any) -> Act:
    return action(
        name,
        label,
        f"POST /status/{name}",
        icon=icon,
        may=may("VM.PowerMgmt"),
        why=WHY,
        applies=lambda row: row["status"] in statuses,
        **more,
    )


WHY = _("Requires VM.PowerMgmt on this guest.")
START = _power("start", _("Start"), "play", ("stopped",))
RESUME = _power("resume", _("Resume"), "play", ("paused", "io-error", "hibernated"))
SHUT_DOWN = _power(
    "shutdown", _("Shut down"), "power", ("running",), lead=_("The operating system shuts down gracefully.")
)
REBOOT = _power(
    "reboot", _("Reboot"), "reboot", ("running",), lead=_("Shuts down gracefully, applies pending changes and starts.")
)
PAUSE = _power("suspend", _("Pause"), "paused", ("running",), lead=_("Freezes the guest. Its memory stays allocated."))
STOP = _power(
    "stop",
    _("Stop"),
    "stop",
    ("running", "paused", "suspended", "io-error", "hibernated"),
    lead=_("Powers off immediately. Unsaved data in the guest is lost."),
    dangerous=True,
)
RESET = _power(
    "reset",
    _("Reset"),
    "restore",
    ("running",),
    lead=_("Restarts immediately, without a shutdown. Unsaved data in the guest is lost."),
    dangerous=True,
)
HIBERNATE = action(
    "hibernate",
    _("Hibernate"),
    "POST /status/suspend",
    icon="moon",
    lead=_("Saves the VM's memory to disk and powers it off. Resume restores the saved state."),
    fixed={"todisk": "1"},
    may=may("VM.Config.Disk"),
    why=_("Requires VM.Config.Disk on this guest."),
    applies=lambda row: row["status"] == "running" and not row["adopted"],
)
