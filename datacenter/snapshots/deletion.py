"""The dialog that deletes the selected snapshots, with one task on each of their nodes."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from dataclasses import dataclass
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput, QuireError
from cluster.message import joined
from datacenter.api import internal_call
from datacenter.api.guests import snapshot_lists
from datacenter.machines import inventory
from datacenter.machines.inventory import Guest
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.fields import Field, Values

SELECTED_MAX = 100  # also the rows of a page; the selection must fit into the dialog's URL


@dataclass(frozen=True, slots=True)
class Selected:
    key: str  # VMID:NAME:SNAPTIME
    guest: Guest

    @property
    def name(self) -> str:
        return self.key.split(":")[1]

    @property
    def obstacle(self) -> str:
        if self.guest.status == "unknown":
            return gettext("Skipped: the node is offline.")
        return gettext("Skipped: the guest is locked.") if self.guest.lock or self.guest.status == "hibernated" else ""


async def _selected(request: Any, keys: list[str]) -> list[Selected]:
    visible = await inventory.guests(request.quire_user.username)
    guests = {str(each.vmid): each for each in visible}
    if len(keys) > SELECTED_MAX or any(key.count(":") != 2 or key.partition(":")[0] not in guests for key in keys):
        raise InvalidInput(gettext("The selection is out of date. Reload the page."))
    return [Selected(key, guests[key.partition(":")[0]]) for key in keys]


async def _load(request: Any, _row: Values) -> Values:
    selected = await _selected(request, request.GET.getlist("snapshot"))
    keys = ",".join(each.key for each in selected if not each.obstacle)
    return {"selected": sorted(selected, key=lambda each: not each.obstacle), "snapshots": keys, "blocked": not keys}


async def _delete(request: Any, params: dict[str, Any]) -> None:
    by_node = defaultdict[str, list[str]](list)
    for each in await _selected(request, params["snapshots"].split(",")):
        by_node[each.guest.node].append(each.key)

    async def failure_on(node: str) -> str:
        try:
            values = {"node": node, "snapshots": ",".join(by_node[node])}
            await internal_call.ask(request, "POST", snapshot_lists.DELETE, values)
        except QuireError as error:
            return error.message
        return ""

    failures = await asyncio.gather(*map(failure_on, by_node))
    if any(failures):
        others = "" if all(failures) else gettext("The snapshots on the other nodes are being deleted.")
        raise QuireError(joined([others, *failures]))


DELETE = Action(
    "delete",
    _("Delete"),
    ApiCall("POST", snapshot_lists.DELETE),
    (Field("snapshots", "", "hidden"),),
    title=_("Delete snapshots"),
    dangerous=True,
    dialog=Dialog(
        intro=_("The guests' current state is not affected. This cannot be undone."),
        load=_load,
        template="snapshots/_delete.html",
    ),
    run=_delete,
)
