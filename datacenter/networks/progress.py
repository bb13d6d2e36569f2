"""The progress of a host network rollout on each node."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask
from datacenter.pages import load_snapshot

STATES = {
    "waiting": ("plain", _("Waiting")),
    "applying": ("running", _("Applying")),
    "applied": ("good", _("Applied")),
    "unchanged": ("good", _("No change")),
    "failed": ("bad", _("Failed")),
    "skipped": ("plain", _("Skipped")),
    "unknown": ("unknown", _("Unknown")),
}


async def context(request: Any, upid: str) -> dict[str, Any]:
    """Of a rollout that this node runs."""
    node = (await load_snapshot()).cluster.local_node
    rows = await ask(request, "GET", "/nodes/{node}/network-rollouts/{upid}", {"node": node, "upid": upid})
    states = {row["status"] for row in rows}
    return {
        "upid": upid,
        "rows": [{**row, "level": STATES[row["status"]][0], "label": STATES[row["status"]][1]} for row in rows],
        "unconfirmed": next((row for row in rows if "until" in row), None),
        "is_running": bool(states & {"waiting", "applying"}),
        "is_complete": states <= {"applied", "unchanged"},
    }
