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
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Values

SNAPSHOT = replace(
    TAKE, name="snapshot", keys=KEYS, applies=lambda row: row["status"] not in ("", "template", "unknown")
)
BACKUP = replace(
    BACK_UP, name="backup", icon="backup", keys=KEYS, applies=lambda row: row["status"] not in ("", "unknown")
)
POWER = (START, RESUME, SHUT_DOWN, REBOOT, PAUSE, HIBERNATE, STOP, RESET)
MORE = (SNAPSHOT, BACKUP, CLONE, TEMPLATE, UNLOCK, CONVERT, GIVE_BACK, DELETE)


def _container_migration(values: dict[str, Any]) -> dict[str, Any]:
    return {name.replace("targetstorage", "target-storage"): text for name, text in with_target(values).items()}


_FOR_CONTAINERS: dict[str, dict[str, Any]] = {
    MIGRATE.name: {"fixed": {"restart": "1"}, "given": _container_migration},
    SNAPSHOT.name: {"lead": CONTAINER_FROZEN},
    CLONE.name: {"lead": _("A running container is frozen during the copy. The clone keeps its static IP addresses.")},
    GIVE_BACK.name: {"label": _("Release to LXC"), "title": _("Release to LXC")},
}
ACTIONS: dict[str, dict[str, Act]] = {
    "qemu": {act.name: act for act in (*POWER, MIGRATE, *MORE)},
    "lxc": {
        act.name: of_container(act, **_FOR_CONTAINERS.get(act.name, {}))
        for act in (*POWER, MIGRATE, *MORE)
        if act not in (HIBERNATE, RESET, CONVERT)
    },
}
NOT_NOW = _("Not available in the guest's current state.")


def offered(row: Values, own: Own) -> dict[str, Any]:
    """The context of machines/_heading.html and machines/_menu.html. The usual actions keep their place when they do
    not apply, disabled, so that a change of state moves nothing under the pointer."""
    actions, is_template = ACTIONS[row["type"]], row["status"] == "template"

    def item(act: Act) -> dict[str, Any]:
        act = actions[act.name]
        why = act.why if not act.may(own, row) else "" if act.applies(row) else NOT_NOW
        return {"act": act, "why": why, "url": f"/machines/{row['vmid']}/life/{act.name}"}

    def applicable(*acts: Act) -> list[Act]:
        return [act for act in acts if act.name in actions and act.applies(row)]

    usual = (BACKUP, DELETE) if is_template else (SNAPSHOT, BACKUP, CLONE, TEMPLATE, DELETE)
    more = [act for act in MORE if act in usual or act in applicable(UNLOCK, CONVERT, GIVE_BACK)]
    power = [CLONE] if is_template else applicable(*POWER) or [START if row["status"] == "unknown" else SHUT_DOWN]
    return {
        "has_console": not is_template and own.holds("VM.Console", f"/vms/{row['vmid']}"),
        "power": [item(act) for act in power],
        "migrate": item(MIGRATE),
        "more": [item(act) for act in more],
    }
