"""A node's pages: its summary, its sections and its menu. `live.py` pushes the same fragments."""

from __future__ import annotations

import time
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster import codec
from cluster.errors import Busy, NotFound, PeerError, QuireError
from cluster.model import ClusterState, NodeState
from datacenter.api import internal_call
from datacenter.api.permission import AUDIT
from datacenter.guest_forms.create import may_create
from datacenter.machines import inventory, table
from datacenter.nodes import actions, sections
from datacenter.nodes.actions import NODE_AUDIT
from datacenter.nodes.disks import DISKS
from datacenter.pages import compressible, fragment, load_picture, needs, show
from datacenter.sections import Section, SectionMenu
from datacenter.session.page import page
from datacenter.sheets import views as sheet_views
from datacenter.sheets.own import Own


@require_GET
@page
@needs(NODE_AUDIT)
async def node_page(request: Any, name: str) -> HttpResponse:
    picture = await load_picture()
    context = await head_context(request, picture.cluster, name)
    context["guests"] = await guest_counts(request, picture.cluster, name)
    context["guest_table"] = await table.context(request, picture, node=name)
    return await show(request, "nodes/summary.html", picture, holds_no_secret=True, section_menu=_menu(name), **context)


@require_GET
@page
@needs(NODE_AUDIT)
async def node_section(request: Any, name: str, tab: str) -> HttpResponse:
    picture, section = await load_picture(), sections.named(tab)
    if section is None:
        raise NotFound(gettext("This page does not exist."))
    context = await head_context(request, picture.cluster, name)
    context |= await section_context(request, section, context["node"])
    return await show(request, "nodes/section.html", picture, section_menu=_menu(name), **context)


@require_GET
@page
@needs(AUDIT)
async def disks_page(request: Any, name: str) -> HttpResponse:
    """Responds with 204 if the page is already up to date."""
    picture = await load_picture()
    context = await head_context(request, picture.cluster, name)
    disks = await sheet_views.shown(request, DISKS, await Own.of(request), reverse("node-disks", args=[name]))
    if request.GET.get("mark") == disks["mark"]:
        return HttpResponse(status=204)
    return await show(request, "nodes/disks.html", picture, section_menu=_menu(name), disks=disks, **context)


@require_http_methods(["GET", "POST"])
@page
@needs(AUDIT)
async def disk_dialog(request: Any, name: str, act: str) -> HttpResponse:
    return await sheet_views.dialog(request, DISKS, act, reverse("node-disks", args=[name]), {"node": name})


@require_GET
@page
@needs(NODE_AUDIT)
async def node_menu(request: Any, name: str) -> HttpResponse:
    """The items of the node's context menu, in the tree and in tables."""
    cluster, own = (await load_picture()).cluster, await Own.of(request)
    node = actions.find_node(cluster, name)
    items = actions.menu(cluster, node, own)
    return fragment(
        request, "nodes/_menu.html", node=node, actions=items, may_create=may_create(own), preset={"node": name}
    )


@require_GET
@page
@needs(NODE_AUDIT)
async def host_checks(request: Any, name: str) -> HttpResponse:
    """The content of the summary's panel. It loads separately, so that a slow node does not delay the page."""
    try:
        findings = await internal_call.ask(request, "GET", "/nodes/{node}/checks", {"node": name})
    except (Busy, PeerError) as error:
        return fragment(request, "nodes/_check_results.html", problem=error.message)
    by_severity = {
        severity: [each for each in findings if each["severity"] == severity] for severity in ("warning", "info", "ok")
    }
    return compressible(fragment(request, "nodes/_check_results.html", findings=by_severity, now_s=time.time()))


async def head_context(request: Any, cluster: ClusterState, name: str) -> dict[str, Any]:
    """Raises NotFound."""
    node = actions.find_node(cluster, name)
    return {"node": node, "actions": actions.menu(cluster, node, await Own.of(request))}


async def guest_counts(request: Any, cluster: ClusterState, name: str) -> dict[str, int]:
    """Of the node's guests that the user may see, without templates."""
    visible = await inventory.guests(request.quire_user.username, cluster)
    guests = [guest for guest in visible if guest.node == name and not guest.template]
    return {
        "total": len(guests),
        "running": sum(guest.status == "running" for guest in guests),
        "vms": sum(guest.type == "qemu" for guest in guests),
        "containers": sum(guest.type == "lxc" for guest in guests),
    }


async def section_context(request: Any, section: sections.NodeSection, node: NodeState) -> dict[str, Any]:
    """If the node cannot be reached, the error takes the place of the content."""
    path, parameters = f"/nodes/{{node}}/{section.path}", {"node": node.name, **section.parameters}
    try:
        result = codec.to_builtins(await internal_call.ask(request, "GET", path, parameters))
    except QuireError as error:
        return {"section": section, "problem": error.message}
    return {"section": section, **sections.content(section, result, node.version)}


def _menu(name: str) -> SectionMenu:
    others = [
        Section(each.label, reverse("node-tab", args=[name, each.name]), each.group) for each in sections.SECTIONS
    ]
    after_storage = 1 + [each.name for each in sections.SECTIONS].index("storage")
    others.insert(after_storage, Section(DISKS.title, reverse("node-disks", args=[name]), sections.SYSTEM))
    return SectionMenu(name, [Section(_("Summary"), reverse("node", args=[name])), *others])
