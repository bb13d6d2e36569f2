"""The pages of one machine, at /machines/ID whichever node has it, and its dialogs; and the machines in the tree.

A page is told when there is something new (`live/render.py`) and asks for itself again; when only figures are new, for
those alone.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound
from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, permitted
from datacenter.machines import container_acts, listed, summary
from datacenter.machines.adoption import CONVERT, GIVE_BACK
from datacenter.machines.migration import MIGRATE
from datacenter.machines.tabs import TABS_OF, named
from datacenter.machines.turns import CLONE, REMOVE, TEMPLATE, TURNS, UNLOCK
from datacenter.pages import fragment, load_picture, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.forms import mark_of
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Sheet

DONE = "machines/_done.html"
ACTS = (*TURNS, MIGRATE, CLONE, TEMPLATE, UNLOCK, CONVERT, GIVE_BACK, REMOVE)


async def _this(request: Any) -> list[dict[str, Any]]:
    """The machine that the address is about, as the only row."""
    return [(await listed.machine(request, request.resolver_match.kwargs["vmid"]))[0]]


LIFE = Sheet("life", _("Virtual machine"), "machine", (), _this, ("", ""), of_row=ACTS)
LIFE_OF = {"qemu": LIFE, "lxc": replace(LIFE, of_row=container_acts.ACTS)}


@require_GET
@page
async def machine_page(request: Any, vmid: int, name: str = "summary") -> HttpResponse:
    try:
        machine, figures = await listed.machine(request, vmid)
    except NotFound:
        if "mark" not in request.GET:
            raise
        return HttpResponse(status=204, headers={"HX-Redirect": reverse("machines")})  # it went while it was shown
    own, about, tab = await Own.of(request), _about(machine), named(name, machine["type"])
    picture = await load_picture()
    node = picture.cluster.node(machine["node"])
    machine["waiting"] = dict(node.waiting).get(vmid, "") if node else ""
    context: dict[str, Any] = {
        "machine": machine,
        "figures": figures,
        "machine_tabs": [each for each in TABS_OF[machine["type"]] if each.may(own)],
        "shown_tab": tab,
    }
    if tab.content is not None:
        context["found"] = await tab.content(request, machine, own)
    context["sheets"] = [
        await views.shown(request, sheet, own, _place(vmid, sheet), about) for sheet in tab.sheets
    ]  # fmt: skip
    mark = mark_of([machine, context.get("found"), [one["mark"] for one in context["sheets"]]])
    if request.GET.get("mark") == mark:
        return HttpResponse(status=204)
    turns = [views.offered(act, own, machine) for act in LIFE_OF[machine["type"]].of_row if act.applies(machine)]
    context |= {"turns": turns, "life": _place(vmid, LIFE), "mark": mark}
    return await show(request, "machines/page.html", picture, **context)


@require_GET
@page
async def figures(request: Any, vmid: int) -> HttpResponse:
    """What is measured of it, alone."""
    try:
        machine, figures = await listed.machine(request, vmid)
    except NotFound:
        return HttpResponse(status=204)  # it has just gone, which its page hears next
    return fragment(request, "machines/_figures.html", machine=machine, figures=figures)


@require_GET
@page
async def inside(request: Any, vmid: int) -> HttpResponse:
    try:
        machine, _figures = await listed.machine(request, vmid)
    except NotFound:
        return HttpResponse(status=204)  # it has just gone, which its page hears next
    return fragment(
        request, "machines/_inside.html", machine=machine, asked=True, **await summary.inside(request, machine)
    )


@require_http_methods(["GET", "POST"])
@page
async def act(request: Any, vmid: int, name: str, act: str) -> HttpResponse:
    """`name` is the sheet's. A machine that is removed has no page to go back to."""
    machine, _figures = await listed.machine(request, vmid)
    sheets = (LIFE_OF[machine["type"]], *(each for tab in TABS_OF[machine["type"]] for each in tab.sheets))
    sheet = next((each for each in sheets if each.name == name), None)
    if sheet is None:
        raise NotFound(gettext("There is no such page."))
    response = await views.dialog(request, sheet, act, _place(vmid, sheet), _about(machine), DONE)
    if (name, request.method, response.status_code) == ("life", "POST", 200) and act in (REMOVE.name, GIVE_BACK.name):
        return HttpResponse(status=204, headers={"HX-Redirect": reverse("machines")})
    return response


def _about(machine: dict[str, Any]) -> dict[str, Any]:
    return {"node": machine["node"], "vmid": machine["vmid"]}


def _place(vmid: int, sheet: Sheet) -> str:
    return reverse("machine-tab", args=[vmid, sheet.name])


@require_GET
@page
async def tree(request: Any) -> HttpResponse:
    """The machines of each node, pool and tag, for their places in the tree; nothing when the tree has them already."""
    rows = await listed.machines(request)
    cluster, may_look = (await load_picture()).cluster, await permitted(Call.of(request), AUDIT)
    places = {node.name: [each for each in rows if each["node"] == node.name] for node in cluster.nodes}
    mark = mark_of([places, may_look])
    if request.GET.get("mark") == mark:
        return HttpResponse(status=204)
    folders: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for row in rows:
        for folder in [(_("Pool"), row["pool"]), *((_("Tag"), tag) for tag in row["tags"])]:
            if folder[1]:
                folders.setdefault(folder, []).append(row)
    places = places if may_look else {"": rows}
    return fragment(request, "machines/_tree.html", places=places, folders=sorted(folders.items()), mark=mark)
