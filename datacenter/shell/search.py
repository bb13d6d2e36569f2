"""The command palette's index: every resource that the user may see, and the commands available for each.

The browser fetches it when the palette opens and searches it there. A command is listed once, and resources refer to
it by position, which keeps the index small for a thousand guests.
"""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import Any

from django.urls import reverse
from django.utils.translation import gettext

from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, permitted
from datacenter.guest_forms.create import may_create
from datacenter.machines import listed
from datacenter.machines.actions import ACTIONS
from datacenter.nodes.sections import SECTIONS
from datacenter.pages import load_snapshot
from datacenter.sheets.privileges import Privileges
from datacenter.shell import resources, tree
from datacenter.templatetags.components import icon_parts


@dataclass(frozen=True, slots=True)
class Command:
    """`path` is appended to the resource's URL. It opens a dialog or else a page."""

    label: str
    path: str
    is_dialog: bool = False


async def index(request: Any) -> dict[str, Any]:
    privs, cluster = await Privileges.of(request), (await load_snapshot()).cluster
    commands: dict[Command, int] = {}

    def entry(item: tree.Item, note: str, offered: list[Command]) -> dict[str, Any]:
        return {
            "name": f"{item.vmid} {item.name}" if item.vmid else item.name,
            "note": note,
            "keywords": " ".join((item.pool, *item.tags)).strip(),
            "icon": icon_parts(item.type, item.state),
            "url": item.url,
            "commands": [commands.setdefault(command, len(commands)) for command in offered],
        }

    entries = []
    if await permitted(Call.of(request), AUDIT):
        sections = [Command(gettext(section.label), f"/{section.name}") for section in SECTIONS]
        entries += [entry(node, gettext("Node"), sections) for node in tree.node_items(cluster)]
    for row in await listed.machines(request):
        guest = tree.Item(
            row["type"], row["name"], row["node"], row["status"], "", row["vmid"], row["pool"], tuple(row["tags"])
        )
        entries.append(entry(guest, guest.node, _guest_commands(row, privs)))
    entries += [entry(storage, storage.node, []) for storage in await resources.storage_items(request)]
    dialogs = [
        (gettext("Create VM"), reverse("create-vm")),
        (gettext("Create Container"), reverse("create-container")),
        (gettext("Import VM"), reverse("import-vm")),
    ]
    return {
        "resources": entries,
        "commands": [asdict(command) for command in commands],
        "dialogs": dialogs if may_create(privs) else [],
    }


def _guest_commands(row: dict[str, Any], privs: Privileges) -> list[Command]:
    has_console = row["status"] != "template" and privs.holds("VM.Console", f"/vms/{row['vmid']}")
    actions = [
        action for action in ACTIONS[row["type"]].values() if action.applies(row) and action.guard.allows(privs, row)
    ]
    return [
        *([Command(gettext("Console"), "/console")] if has_console else []),
        *(Command(gettext(action.label), f"/life/{action.name}", is_dialog=True) for action in actions),
    ]
