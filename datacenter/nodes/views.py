"""A node's pages: its summary, its sections and its menu. `live.py` pushes the same fragments."""

from __future__ import annotations

import asyncio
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
from datacenter.api.permission import SIGNED_IN, perm
from datacenter.firewall import views as firewall
from datacenter.guest_forms.create import may_create
from datacenter.machines import inventory, table
from datacenter.nodes import actions, capacity, sections, tables
from datacenter.nodes.actions import NODE_AUDIT
from datacenter.nodes.certificates import CERTIFICATES, DOMAINS
from datacenter.nodes.disk_usage import FILE_SYSTEM, LARGEST
from datacenter.nodes.disks import DISKS
from datacenter.nodes.options import OPTIONS
from datacenter.nodes.packages import PACKAGES, VERSIONS
from datacenter.pages import compressible, fragment, load_snapshot, needs, show
from datacenter.sections import Section, SectionMenu
from datacenter.session.page import page
from datacenter.sheets import views as table_views
from datacenter.sheets.context import bind_table
from datacenter.sheets.privileges import Privileges

# Each page is named after its first table.
TABLE_PAGES = {
    each[0].name: each
    for each in (
        (DISKS,),
        (FILE_SYSTEM, LARGEST),
        (OPTIONS,),
        (CERTIFICATES, DOMAINS),
        (PACKAGES, VERSIONS),
        firewall.OF_NODE,
    )
}
MENU = (
    "network",
    "firewall",
    "storage",
    "disks",
    "disk-usage",
    "services",
    "time",
    "options",
    "certificates",
    "updates",
    "tasks",
    "journal",
)
TABLES = {table.name: table for each in TABLE_PAGES.values() for table in each}


@require_GET
@page
@needs(NODE_AUDIT)
async def node_page(request: Any, name: str) -> HttpResponse:
    snapshot = await load_snapshot()
    context = await head_context(request, snapshot.cluster, name)
    context["guests"] = await guest_counts(request, snapshot.cluster, name)
    config, context["system"] = await asyncio.gather(tables.read(request, "config"), tables.read(request, "status"))
    context["notes"] = (config or {}).get("description", "").strip()
    context["guest_table"] = await table.context(request, node=name)
    return await show(
        request,
        "nodes/summary.html",
        snapshot,
        holds_no_secret=not context["notes"],
        section_menu=node_sections(name),
        **context,
    )


@require_GET
@page
@needs(NODE_AUDIT)
async def node_section(request: Any, name: str, tab: str) -> HttpResponse:
    if tab in TABLE_PAGES:
        return await _table_page(request, name, tab)
    snapshot, section = await load_snapshot(), sections.named(tab)
    if section is None:
        raise NotFound(gettext("This page does not exist."))
    context = await head_context(request, snapshot.cluster, name)
    context |= await section_context(request, section, context["node"])
    return await show(request, "nodes/section.html", snapshot, section_menu=node_sections(name), **context)


async def _table_page(request: Any, name: str, tab: str) -> HttpResponse:
    """Responds with 204 if the page is already up to date."""
    snapshot, privs = await load_snapshot(), await Privileges.of(request)
    context = await head_context(request, snapshot.cluster, name)
    tables = [
        await bind_table(request, each, privs, reverse("node-tab", args=[name, each.name]), {"node": name})
        for each in TABLE_PAGES[tab]
    ]
    if request.GET.get("mark") == (etag := "".join(each.etag for each in tables)):
        return HttpResponse(status=204)
    return await show(
        request, "nodes/sheets.html", snapshot, section_menu=node_sections(name), tables=tables, etag=etag, **context
    )


@require_http_methods(["GET", "POST"])
@page
@needs(NODE_AUDIT)
async def table_dialog(request: Any, name: str, tab: str, action: str) -> HttpResponse:
    if tab not in TABLES:
        raise NotFound(gettext("This page does not exist."))
    return await table_views.dialog(request, TABLES[tab], action, reverse("node-tab", args=[name, tab]), {"node": name})


@require_GET
@page
@needs(NODE_AUDIT)
async def shell_page(request: Any, name: str) -> HttpResponse:
    snapshot, may_open = await load_snapshot(), (await Privileges.of(request)).holds("Sys.Console", f"/nodes/{name}")
    context = await head_context(request, snapshot.cluster, name)
    return await show(
        request, "nodes/shell.html", snapshot, section_menu=node_sections(name), may_open=may_open, **context
    )


@require_GET
@page
@needs(NODE_AUDIT)
async def node_menu(request: Any, name: str) -> HttpResponse:
    """The items of the node's context menu, in the tree and in tables."""
    cluster, privs = (await load_snapshot()).cluster, await Privileges.of(request)
    node = actions.find_node(cluster, name)
    items = actions.menu(cluster, node, privs)
    return fragment(
        request, "nodes/_menu.html", node=node, actions=items, may_create=may_create(privs), preset={"node": name}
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
    return {"node": node, "actions": actions.menu(cluster, node, await Privileges.of(request))}


async def guest_counts(request: Any, cluster: ClusterState, name: str) -> dict[str, Any]:
    """Of the node's guests that the user may see, without templates."""
    visible = await inventory.guests(request.quire_user.username, name)
    guests = [guest for guest in visible if guest.node == name and not guest.template]
    return {
        "allocated": capacity.allocations([actions.find_node(cluster, name)], guests),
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
    return {"section": section, **sections.content(section, result)}


def node_sections(name: str) -> SectionMenu:
    entries = {each.name: (each.label, each.group) for each in sections.SECTIONS}
    entries |= {tab: (each[0].title, sections.SYSTEM) for tab, each in TABLE_PAGES.items()}
    first = [
        Section(_("Summary"), reverse("node", args=[name])),
        Section(_("Shell"), reverse("node-shell", args=[name]), permission=perm(f"/nodes/{name}", "Sys.Console")),
    ]
    needed = {"journal": perm(f"/nodes/{name}", "Sys.Syslog"), "disk-usage": perm(f"/nodes/{name}", "Sys.Modify")}
    others = [
        Section(entries[tab][0], reverse("node-tab", args=[name, tab]), entries[tab][1], needed.get(tab, SIGNED_IN))
        for tab in MENU
    ]
    return SectionMenu(name, [*first, *others])
