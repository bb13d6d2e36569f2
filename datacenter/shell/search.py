"""The command palette's index: every page and resource that the user may see, and the commands available for each.

The browser fetches it when the palette opens and searches it there. Resources with the same commands share one menu,
which keeps the index small for a thousand guests.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from typing import Any

from django.utils.translation import gettext

from cluster.model import ClusterState
from datacenter.machines import inventory, listed
from datacenter.machines.actions import ACTIONS
from datacenter.machines.sections import SECTIONS_OF
from datacenter.nodes import actions as node_actions
from datacenter.nodes.views import node_sections
from datacenter.pages import load_snapshot
from datacenter.sections import datacenter_menu
from datacenter.sheets.privileges import Privileges
from datacenter.shell import object_index, page_index, resources, synonyms, tree
from datacenter.shell.entries import Command, Entry
from datacenter.templatetags.components import icon_parts

GUESTS_PER_TURN = 100  # then other requests are served


async def index(request: Any) -> dict[str, Any]:
    privs, snapshot = await Privileges.of(request), await load_snapshot()
    cluster, command = snapshot.cluster, cache(_command)
    menus: dict[tuple[Command, ...], int] = {}

    def entry(item: tree.Item, note: str, keywords: Iterable[str], commands: Iterable[Command]) -> Entry:
        name = f"{item.vmid} {item.name}" if item.vmid else item.name
        menu = menus.setdefault(tuple(commands), len(menus))
        return Entry(name, note, icon_parts(item.type, item.state), item.url, "", " ".join(keywords).strip(), menu)

    pages, found = list(page_index.entries(await datacenter_menu(request), privs)), []
    for item in tree.node_items(cluster):
        if privs.holds("Sys.Audit", f"/nodes/{item.name}"):
            addresses = [node_actions.find_node(cluster, item.name).address or ""]
            found.append(entry(item, gettext("Node"), addresses, await _node_commands(request, item, cluster, privs)))
    guests = await inventory.guests(privs.user)
    busy = {task.id for task in snapshot.tasks if task.end_time_s is None}
    for number, (guest, item) in enumerate(zip(guests, resources.guest_items(guests), strict=True)):
        commands = _guest_commands(guest, str(guest.vmid) in busy, privs, command)
        found.append(entry(item, guest.node, (guest.pool, *guest.tags, *guest.addresses), commands))
        if number % GUESTS_PER_TURN == 0:
            await asyncio.sleep(0)
    found += [entry(item, item.node, [gettext("Storage")], ()) for item in await resources.storage_items(request)]
    objects = await object_index.entries(request, {each.url for each in pages})
    return {"entries": [*found, *pages, *objects], "menus": list(menus)}


def _command(label: str, path: str, is_dialog: bool = False) -> Command:
    return Command(gettext(label), path, is_dialog, synonyms.SECTIONS.get(path.rpartition("/")[2], ""))


async def _node_commands(request: Any, item: tree.Item, cluster: ClusterState, privs: Privileges) -> list[Command]:
    sections = (await node_sections(item.name).permitted(request)).sections
    menu = node_actions.menu(cluster, node_actions.find_node(cluster, item.name), privs)
    actions = [each for each in (*menu.more, *menu.maintenance, *menu.bulk) if not each.disabled]
    return [
        *(_command(each.label, each.url) for each in sections),
        *(_command(each.label, each.url, True) for each in actions),
    ]


def _guest_commands(
    guest: inventory.Guest, has_task: bool, privs: Privileges, command: Callable[..., Command]
) -> Iterator[Command]:
    row = listed.row_of(guest, has_task=has_task)
    for action in ACTIONS[guest.type].values():
        if action.applies(row) and action.guard.allows(privs, row):
            yield command(action.label, f"life/{action.name}", True)
    yield from (command(each.label, each.name) for each in SECTIONS_OF[guest.type][1:] if each.applies(guest, privs))
