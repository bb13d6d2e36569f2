"""The pages of one storage on one node: its summary, a section for each content type, and its permissions."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound
from cluster.storage.kinds import DISKS
from datacenter.api.call import Call
from datacenter.api.storage.pools import visible_pools
from datacenter.pages import load_snapshot, show
from datacenter.permissions.of_object import permissions_table
from datacenter.sections import Section, SectionMenu
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.actions import Action, Guard
from datacenter.sheets.context import bind_action, bind_table, etag_of
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.page import UNFILTERED_ROWS_MAX
from datacenter.sheets.privileges import Privileges
from datacenter.storage import content, library
from datacenter.storage.types import LABELS
from datacenter.storage.usage import usage


def _on_storage(privilege: str, reason: str) -> Guard:
    return Guard(lambda privs, row: privs.holds(privilege, f"/storage/{row['storage']}"), reason)


def _contents(storage: Values) -> set[str]:
    return set(storage.get("content", "").split(","))


def _into_this_storage(action: Action, contents: Collection[str]) -> Action:
    """An action of the image library, without its choice of storage."""
    return replace(
        action,
        fields=tuple(Field("place", "", "hidden") if each.name == "place" else each for each in action.fields),
        applies=lambda storage: not _contents(storage).isdisjoint(contents),
        guard=_on_storage("Datastore.AllocateTemplate", _("Requires Datastore.AllocateTemplate on the storage.")),
    )


async def _pools(request: Any) -> list[str]:
    storage = request.resolver_match.kwargs["storage"]
    return [each["poolid"] for each in await visible_pools(Call.of(request)) if storage in each["storages"]]


ACTIONS = (
    _into_this_storage(library.UPLOAD, library.KINDS),
    _into_this_storage(library.DOWNLOAD, library.KINDS),
    _into_this_storage(library.PULL, ("vztmpl",)),
)
PERMISSIONS_GUARD = _on_storage("Permissions.Modify", _("Requires Permissions.Modify on the storage."))
PERMISSIONS = permissions_table(
    "/storage",
    "storage",
    _pools,
    role="PVEDatastoreUser",
    guard=PERMISSIONS_GUARD,
    hint=_("Add a permission to let a user or group use this storage."),
)
SECTIONS = {**content.TABLES, PERMISSIONS.name: PERMISSIONS}
DIALOGS = {
    **SECTIONS,
    "volumes": content.ALL_VOLUMES,
    "actions": replace(library.LIBRARY, actions=ACTIONS, row_actions=()),
}


@require_GET
@page
async def storage_page(request: Any, node: str, storage: str, tab: str = "") -> HttpResponse:
    """Responds with 204 if the page is already up to date."""
    if tab and tab not in SECTIONS:
        raise NotFound(gettext("This page does not exist."))
    status, privs = await content.status_of(request), await Privileges.of(request)
    context: dict[str, Any]
    if tab:
        table = await bind_table(request, SECTIONS[tab], privs, _url(status, tab), status)
        context, etag = {"table": table, "has_filter": len(table.rows) > UNFILTERED_ROWS_MAX}, table.etag
    else:
        context = _summary(status, *await content.listing(request))
        etag = etag_of([status, context])
    if request.GET.get("mark") == etag:
        return HttpResponse(status=204)
    return await show(
        request,
        "storage/page.html",
        await load_snapshot(),
        section_menu=_menu(status, privs, tab),
        storage=status,
        actions=[bind_action(each, privs, status) for each in ACTIONS if each.applies(status)],
        etag=etag,
        **context,
    )


@require_http_methods(["GET", "POST"])
@page
async def dialog(request: Any, node: str, storage: str, tab: str, action: str) -> HttpResponse:
    if tab not in DIALOGS:
        raise NotFound(gettext("This page does not exist."))
    scope = {"node": node, "storage": storage, "place": f"{node}/{storage}", "label": f"{storage} ({node})"}
    return await views.dialog(request, DIALOGS[tab], action, _url(scope, tab), scope, close_only=True)


def _summary(status: Values, volumes: list[dict[str, Any]], problem: str) -> dict[str, Any]:
    """The sums cover the volumes that the user may see."""
    contents = []
    for name, table in content.TABLES.items():
        found = [each for each in volumes if each["content"] == name]
        if found or name in _contents(status):
            size = sum(each["size"] for each in found)
            contents.append({"label": table.title, "url": _url(status, name), "count": len(found), "size": size})
    unreferenced = [each for each in volumes if "unreferenced" in each]
    provisioned = sum(each["size"] for each in volumes if each["content"] in DISKS)
    return {
        "kind": LABELS.get(status["plugintype"], status["plugintype"]),
        "usage": usage([status], shared=False),
        "contents": contents,
        "problem": problem,
        "provisioned": provisioned,
        "provisioned_share": provisioned / status["maxdisk"] if status.get("maxdisk") else None,
        "unreferenced": len(unreferenced),
        "unreferenced_size": sum(each["used"] for each in unreferenced),
        "unreferenced_url": _url(status, unreferenced[0]["content"]) if unreferenced else "",
    }


def _menu(status: Values, privs: Privileges, tab: str) -> SectionMenu:
    sections = [Section(_("Summary"), reverse("node-storage", args=[status["node"], status["storage"]]))]
    for name, table in content.TABLES.items():
        if name == tab or name in _contents(status):
            sections.append(Section(table.title, _url(status, name), _("Content")))
    if tab == PERMISSIONS.name or PERMISSIONS_GUARD.allows(privs, status) or privs.holds("Sys.Audit", "/access"):
        sections.append(Section(PERMISSIONS.title, _url(status, PERMISSIONS.name), _("Configure")))
    return SectionMenu(status["storage"], sections)


def _url(storage: Values, tab: str) -> str:
    return reverse("storage-tab", args=[storage["node"], storage["storage"], tab])
