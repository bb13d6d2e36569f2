"""Everything that can be done with one guest, and which of it the guest's heading and its menu offer."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.backups.guests import BACK_UP
from datacenter.machines.adoption import CONVERT, GIVE_BACK
from datacenter.machines.containers import of_container
from datacenter.machines.dialogs import KEYS
from datacenter.machines.lifecycle import CLONE, DELETE, TEMPLATE, UNLOCK
from datacenter.machines.migration import MIGRATE, with_target
from datacenter.machines.power import HIBERNATE, PAUSE, REBOOT, RESET, RESUME, SHUT_DOWN, START, STOP
from datacenter.machines.snapshots import CONTAINER_FROZEN, TAKE
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges

SNAPSHOT = replace(
    TAKE, name="snapshot", keys=KEYS, applies=lambda row: row["status"] not in ("", "template", "unknown")
)
BACKUP = replace(BACK_UP, name="backup", keys=KEYS, applies=lambda row: row["status"] not in ("", "unknown"))
POWER = (START, RESUME, SHUT_DOWN, REBOOT, PAUSE, HIBERNATE, STOP, RESET)
MORE = (SNAPSHOT, BACKUP, CLONE, TEMPLATE, UNLOCK, CONVERT, GIVE_BACK, DELETE)


def _container_migration(values: dict[str, Any]) -> dict[str, Any]:
    return {name.replace("targetstorage", "target-storage"): text for name, text in with_target(values).items()}


_CLONE_FROZEN = _("A running container is frozen during the copy. The clone keeps its static IP addresses.")
_FOR_CONTAINERS = {
    MIGRATE.name: replace(MIGRATE, call=replace(MIGRATE.call, fixed={"restart": "1"}, convert=_container_migration)),
    SNAPSHOT.name: SNAPSHOT.with_dialog(intro=CONTAINER_FROZEN),
    CLONE.name: CLONE.with_dialog(intro=_CLONE_FROZEN),
    GIVE_BACK.name: replace(GIVE_BACK, label=_("Release to LXC"), title=_("Release to LXC")),
}
ACTIONS: dict[str, dict[str, Action]] = {
    "qemu": {action.name: action for action in (*POWER, MIGRATE, *MORE)},
    "lxc": {
        action.name: of_container(_FOR_CONTAINERS.get(action.name, action))
        for action in (*POWER, MIGRATE, *MORE)
        if action not in (HIBERNATE, RESET, CONVERT)
    },
}
NOT_NOW = _("Not available in the guest's current state.")


def offered(row: Values, privs: Privileges) -> dict[str, Any]:
    """The context of machines/_heading.html and machines/_menu.html. The usual actions keep their place when they do
    not apply, disabled, so that a change of state moves nothing under the pointer."""
    actions, is_template = ACTIONS[row["type"]], row["status"] == "template"

    def item(action: Action) -> dict[str, Any]:
        action = actions[action.name]
        why = action.guard.reason if not action.guard.allows(privs, row) else "" if action.applies(row) else NOT_NOW
        return {"action": action, "why": why, "url": f"/machines/{row['vmid']}/life/{action.name}"}

    def applicable(*candidates: Action) -> list[Action]:
        return [action for action in candidates if action.name in actions and action.applies(row)]

    usual = (BACKUP, DELETE) if is_template else (SNAPSHOT, BACKUP, CLONE, TEMPLATE, DELETE)
    more = [action for action in MORE if action in usual or action in applicable(UNLOCK, CONVERT, GIVE_BACK)]
    power = [CLONE] if is_template else applicable(*POWER) or [START if row["status"] == "unknown" else SHUT_DOWN]
    return {
        "has_console": not is_template and privs.holds("VM.Console", f"/vms/{row['vmid']}"),
        "power": [item(action) for action in power],
        "migrate": item(MIGRATE),
        "more": [item(action) for action in more],
    }
