"""A guest's page at /machines/ID, whichever node the guest is on, with its dialogs and its context menu.

The heading and the tiles are pushed (`live.py`). A section reloads itself when the store or a guest's status changes.
"""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound
from datacenter.live.snapshot import Snapshot
from datacenter.machines import actions, listed, summary
from datacenter.machines.adoption import GIVE_BACK
from datacenter.machines.banners import banners
from datacenter.machines.inventory import STATUS_LABELS
from datacenter.machines.lifecycle import DELETE
from datacenter.machines.sections import SECTIONS_OF, named
from datacenter.pages import fragment, load_snapshot, show
from datacenter.sections import Section, SectionMenu
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.context import bind_table, etag_of
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView

STATUS_LEVELS = {
    "running": "good",
    "paused": "warning",
    "suspended": "warning",
    "io-error": "bad",
    "unknown": "unknown",
}


async def overview(request: Any, vmid: int, snapshot: Snapshot) -> dict[str, Any]:
    """The context of the heading and the tiles. Raises NotFound."""
    (row, guest), privs = await listed.machine(request, vmid, snapshot), await Privileges.of(request)
    node = snapshot.cluster.node(guest.node)
    return {
        "machine": row,
        "guest": guest,
        "privs": privs,
        "may_tag": privs.holds("VM.Config.Options", f"/vms/{vmid}"),
        "type_label": listed.TYPE_LABELS[guest.type],
        "status_label": STATUS_LABELS[guest.status],
        "status_level": STATUS_LEVELS.get(guest.status, "plain"),
        "simulated": node is not None and node.simulates,
        "tiles": await summary.tiles(request, guest, node),
        "banners": await banners(guest, row, privs),
        **actions.offered(row, privs),
    }


@require_GET
@page
async def guest_page(request: Any, vmid: int, name: str = "summary") -> HttpResponse:
    """Returns no content if the page already shows the current state."""
    snapshot = await load_snapshot(states_of=vmid)
    try:
        context = await overview(request, vmid, snapshot)
    except NotFound:
        if "mark" not in request.GET:
            raise
        return _to_list()  # deleted while its page was open
    row, guest, privs = context["machine"], context["guest"], context["privs"]
    tab = named(name, guest.type)
    found = await tab.content(request, row, privs) if tab.content else {}
    if tab.name == "summary":
        found = await summary.details(request, guest, privs, snapshot)
    tables = [await bind_table(request, each, privs, _url(vmid, each.name), _about(row)) for each in tab.tables]
    etag = etag_of([row, found, [each.etag for each in tables]])
    if request.GET.get("mark") == etag:
        return HttpResponse(status=204)
    tabs = [each for each in SECTIONS_OF[guest.type] if each.applies(guest, privs)]
    context |= {"found": found, "tables": tables, "etag": etag, "shown_tab": tab}
    context["section_menu"] = SectionMenu(guest.name, [Section(t.label, _url(vmid, t.name), t.group) for t in tabs])
    return await show(request, "machines/page.html", snapshot, **context)


@require_GET
@page
async def menu(request: Any, vmid: int) -> HttpResponse:
    row, _guest = await listed.machine(request, vmid)
    return fragment(request, "machines/_menu.html", machine=row, **actions.offered(row, await Privileges.of(request)))


@require_GET
@page
async def screenshot(request: Any, vmid: int) -> HttpResponse:
    return fragment(request, "machines/_screenshot.html", png=await summary.screenshot(request, vmid))


@require_GET
@page
async def operating_system(request: Any, vmid: int) -> HttpResponse:
    """No content leaves the configured OS type in place."""
    name = await summary.reported_os(request, vmid)
    return fragment(request, "machines/_os.html", name=name) if name else HttpResponse(status=204)


@require_http_methods(["GET", "POST"])
@page
async def action_dialog(request: Any, vmid: int, name: str) -> HttpResponse:
    row, _guest = await listed.machine(request, vmid)

    async def rows(_request: Any) -> list[dict[str, Any]]:
        return [row]

    # The URL names the guest. Its node is looked up, because it may have migrated since the link was rendered.
    request.GET = request.GET.copy()
    request.GET.update({key: str(value) for key, value in _about(row).items()})
    table = TableView("life", "", (), rows, row_actions=tuple(actions.ACTIONS[row["type"]].values()))
    response = await views.dialog(request, table, name, _url(vmid, table.name), _about(row), close_only=True)
    is_gone = name in (DELETE.name, GIVE_BACK.name) and (request.method, response.status_code) == ("POST", 200)
    is_on_its_page = f"{request.htmx.current_url_abs_path}/".startswith(f"{_url(vmid, 'summary')}/")
    return _to_list() if is_gone and is_on_its_page else response


@require_http_methods(["GET", "POST"])
@page
async def section_dialog(request: Any, vmid: int, name: str, action: str) -> HttpResponse:
    """`name` is the sheet's."""
    row, _guest = await listed.machine(request, vmid)
    table = next((each for tab in SECTIONS_OF[row["type"]] for each in tab.tables if each.name == name), None)
    if table is None:
        raise NotFound(gettext("Page not found."))
    return await views.dialog(request, table, action, _url(vmid, name), _about(row), close_only=True)


def _about(row: Values) -> dict[str, Any]:
    return {"node": row["node"], "vmid": row["vmid"]}


def _url(vmid: int, name: str) -> str:
    return reverse("machine", args=[vmid]) if name == "summary" else reverse("machine-tab", args=[vmid, name])


def _to_list() -> HttpResponse:
    return HttpResponse(status=204, headers={"HX-Redirect": reverse("machines")})
