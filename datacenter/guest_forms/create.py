"""The views of Create VM, Create Container and Import VM, which open from any page."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.views.decorators.http import require_http_methods, require_POST

from cluster import codec
from cluster.errors import Forbidden, QuireError
from datacenter.api import internal_call
from datacenter.guest_forms import create_container, create_vm, import_vm, lookups
from datacenter.guest_forms.pools import pool_choices
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Choices, Values
from datacenter.sheets.privileges import Privileges
from datacenter.storage.library import files


def may_create(privs: Privileges) -> bool:
    return privs.holds_within("VM.Allocate", "/vms") or privs.holds_within("VM.Allocate", "/pool")


@require_http_methods(["GET", "POST"])
@page
async def vm(request: Any) -> HttpResponse:
    is_pool = await lookups.storage_types(request) if request.method == "POST" else {}
    given = partial(create_vm.settings, pools={name for name in is_pool if is_pool[name]})
    return await _dialog(request, replace(create_vm.CREATE, call=replace(create_vm.CREATE.call, convert=given)))


@require_http_methods(["GET", "POST"])
@page
async def container(request: Any) -> HttpResponse:
    return await _dialog(request, create_container.CREATE)


@require_http_methods(["GET", "POST"])
@page
async def import_source(request: Any) -> HttpResponse:
    return await _dialog(request, import_vm.CHOOSE)


@require_http_methods(["GET", "POST"])
@page
async def import_settings(request: Any) -> HttpResponse:
    return await _dialog(request, import_vm.CONFIGURE)


@require_POST
@page
async def update_catalog(request: Any) -> HttpResponse:
    try:
        await internal_call.ask(request, "POST", "/nodes/{node}/aplinfo/update", {"node": "localhost"})
    except QuireError as error:
        return fragment(request, "guest_forms/_catalog.html", error=error.message)
    catalog = await lookups.catalog(request)
    choices = create_container.template_choices(await files(request), catalog)
    return fragment(request, "guest_forms/_catalog.html", choices=choices, total=len(catalog))


async def _dialog(request: Any, action: Action) -> HttpResponse:
    """`?node=NAME` preselects a node."""
    if not may_create(await Privileges.of(request)):
        raise Forbidden(gettext("Requires the privilege {privilege}.").format(privilege="VM.Allocate"))
    return await views.standalone(request, action, _choices, {"node": request.GET.get("node", "")})


async def _choices(request: Any) -> dict[str, Choices]:
    """The node with the most free memory comes first."""
    resources = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources"))
    nodes = [
        each for each in resources if each["type"] == "node" and each["status"] == "online" and "witness" not in each
    ]
    nodes.sort(key=_free_memory, reverse=True)
    library, bridges = await asyncio.gather(files(request), lookups.bridges(request, [each["node"] for each in nodes]))

    templates = create_container.template_choices(library, await lookups.catalog(request))

    def of_content(content: str) -> Choices:
        return tuple(
            {
                each["volume"]: each["file"]
                for each in library
                if each["content"] == content and not each["is_appliance"]
            }.items()
        )

    privs = await Privileges.of(request)
    for_vm = create_vm.choices(_storages(privs, resources, "images"), bridges, of_content("iso"), of_content("import"))
    return {
        "nodes": tuple((each["node"], _node_label(each)) for each in nodes),
        "appliances": tuple(
            (f"{each['node']}/{each['volume']}", each["label"]) for each in library if each["is_appliance"]
        ),
        "pools": await pool_choices(request),
        **(for_vm if _may_download(privs) else create_vm.without_downloads(for_vm)),
        **create_container.choices(_storages(privs, resources, "rootdir"), bridges, templates),
    }


def _may_download(privs: Privileges) -> bool:
    return privs.holds_within("Sys.AccessNetwork", "/nodes") or (privs.holds("Sys.Audit") and privs.holds("Sys.Modify"))


def _storages(privs: Privileges, resources: list[Values], content: str) -> Choices:
    free: dict[str, int] = {}
    for each in resources:
        if each["type"] == "storage" and each["status"] == "available" and content in each["content"].split(","):
            free[each["storage"]] = max(free.get(each["storage"], 0), each["maxdisk"] - each["disk"])
    return lookups.storage_choices(
        {name: free[name] for name in free if privs.holds("Datastore.AllocateSpace", f"/storage/{name}")}
    )


def _free_memory(node: Values) -> int:
    return int(max(0, node.get("maxmem", 0) - node.get("mem", 0)))


def _node_label(node: Values) -> str:
    if not node.get("maxmem"):  # hidden without Sys.Audit
        return str(node["node"])
    free = round(_free_memory(node) / lookups.GIB, 1)
    return gettext("%(node)s (%(free)s GiB RAM free)") % {"node": node["node"], "free": free}
