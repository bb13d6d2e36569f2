"""The first-run checklist. Each step is ticked from the real configuration; the dismissal is a datacenter option."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from django.urls import reverse
from django.utils.translation import gettext as _

from cluster.control.alert_requests import Alerts
from cluster.errors import QuireError
from cluster.model import ClusterState
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.summary.facts import Facts

OPTION = "setup-checklist"
DEFAULT_STORAGE = "local"
NO_TARGETS = ("rule", "silence", "heartbeat")  # the other types of alert settings are notification targets


@dataclass(frozen=True, slots=True)
class Step:
    label: str
    url: str
    done: bool
    opens_dialog: bool = False


async def steps(request: Any, cluster: ClusterState, facts: Facts) -> list[Step]:
    """Empty once all are done or the list is dismissed, and for users who may not change the datacenter's options."""
    if not facts.privs.holds("Sys.Modify"):
        return []
    if (await internal_call.ask(request, "GET", "/cluster/options")).get(OPTION) == "0":
        return []
    settings = (await gateway.call(Alerts(user=request.quire_user.username)))["settings"]
    found = [
        Step(_("Create or join a cluster"), reverse("cluster"), cluster.in_cluster),
        Step(_("Add storage"), reverse("storage"), any(name != DEFAULT_STORAGE for _node, name in facts.storages)),
        Step(_("Set up a network"), reverse("networks"), await _has_bridge(request, cluster.local_node)),
        Step(_("Create a guest"), reverse("create-vm"), bool(facts.guests), opens_dialog=True),
        Step(_("Schedule backups"), reverse("backup"), facts.has_backup_job),
        Step(
            _("Add a notification target"),
            reverse("alerts-sheet", args=["targets"]),
            any(setting["type"] not in NO_TARGETS for setting in settings),
        ),
    ]
    return [] if all(step.done for step in found) else found


async def dismiss(request: Any) -> None:
    await internal_call.ask(request, "PUT", "/cluster/options", {OPTION: "0"})


async def _has_bridge(request: Any, node: str) -> bool:
    """The NAT bridge exists without any setup, so it does not count."""
    try:
        bridges = await internal_call.ask(request, "GET", "/nodes/{node}/bridges", {"node": node})
    except QuireError:
        return False  # the Networks page reports the cause
    return any(not bridge.get("nat") for bridge in bridges)
