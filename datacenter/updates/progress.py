"""The panel of the current or the last rolling update."""

from __future__ import annotations

import time
from typing import Any

from django.urls import reverse
from django.utils.translation import gettext_noop as _

from cluster.control.update_requests import RollingUpdate, Turn
from datacenter.api import internal_call
from datacenter.api.hosts.updates import ROLLING
from datacenter.sheets.context import bind_action
from datacenter.sheets.privileges import Privileges
from datacenter.updates.tables import CANCEL, PAUSE, REFRESH_ALL, RESUME, START, UPLOAD

# The level, the label and the actions.
STATES = {
    "scheduled": ("info", _("Scheduled"), (UPLOAD, CANCEL)),
    "running": ("running", _("Running"), (PAUSE,)),
    "pausing": ("running", _("Pausing"), (RESUME,)),
    "paused": ("warning", _("Paused"), (UPLOAD, RESUME, CANCEL)),
    "failed": ("bad", _("Failed"), (UPLOAD, RESUME, CANCEL)),
    "done": ("good", _("Completed"), (REFRESH_ALL, UPLOAD, START)),
    "canceled": ("plain", _("Canceled"), (REFRESH_ALL, UPLOAD, START)),
}
STEPS = {
    "waiting": _("Not started"),
    "refresh": _("Refresh package lists"),
    "evacuate": _("Migrate the guests"),
    "upgrade": _("Install updates"),
    "reboot": _("Reboot"),
    "health": _("Health check"),
    "return": _("Migrate the guests back"),
    "ceph": _("Restart Ceph daemons"),
    "done": _("Updated"),
    "skipped": _("Up to date"),
}


async def context(request: Any) -> dict[str, Any]:
    run: RollingUpdate | None = await internal_call.ask(request, "GET", ROLLING)
    is_scheduled = run is not None and run.state == "running" and not run.is_due(time.time())
    level, label, actions = STATES["scheduled" if is_scheduled else run.state if run else "done"]
    privs = await Privileges.of(request)
    return {
        "run": run,
        "level": level,
        "label": label,
        "actions": [bind_action(each, privs, {}) for each in actions],
        "address": reverse("updates"),
        "turns": [_row(each, level) for each in run.nodes] if run else [],
        "warnings": _warnings(run) if run else [],
    }


def _warnings(run: RollingUpdate) -> list[tuple[str, list[str]]]:
    """Each warning once, with its nodes."""
    texts = dict.fromkeys(each.warning for each in run.nodes if each.warning)
    return [(text, [each.node for each in run.nodes if each.warning == text]) for text in texts]


def _row(turn: Turn, level: str) -> dict[str, Any]:
    step = "ceph" if turn.step == "return" and "ceph" in turn.tasks else turn.step
    finished = "warning" if turn.warning else "good"
    return {
        "node": turn.node,
        "level": {"waiting": "plain", "done": finished, "skipped": finished}.get(turn.step, level),
        "label": _("Skipped") if turn.warning and turn.step == "skipped" else STEPS[step],
        "tasks": [(label, turn.tasks[step]) for step, label in STEPS.items() if step in turn.tasks],
    }
