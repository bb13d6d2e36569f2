"""The views of Create VM, Create Container and Import VM, which open from any page."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.views.decorators.http import require_http_methods, require_POST

from cluster import codec
from cluster.errors import Forbidden, QuireError
from datacenter.api import internal_call
from datacenter.guest_forms import (
    create_calls,
    create_container,
    create_from_template,
    create_vm,
    import_vm,
    lookups,
    saved_keys,
)
from datacenter.guest_forms.pools import pool_choices
from datacenter.guest_forms.vm_devices import CPU_TYPES
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Choices, Select, Values
from datacenter.sheets.privileges import Privileges
from datacenter.storage.library import files


def may_create(privs: Privileges) -> bool:
    return privs.holds_within("VM.Allocate", "/vms") or privs.holds_within("VM.Allocate", "/pool")


@require_http_methods(["GET", "POST"])
@page
async def vm(request: Any) -> HttpResponse:
    action = replace(create_vm.CREATE, run=create_calls.create_vms, check=create_calls.check_vms)
    return await _dialog(request, action)


@require_http_methods(["GET", "POST"])
@page
async def container(request: Any) -> HttpResponse:
    action = replace(create_container.CREATE, run=create_calls.create_one_container, check=create_calls.check_container)
    return await _dialog(request, action)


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
    if not may_create(privs := await Privileges.of(request)):
        raise Forbidden(gettext("Requires the privilege {privilege}.").format(privilege="VM.Allocate"))
    if not lookups.is_opening(request) or action.prepare:
        return await views.standalone(request, action)
    resources = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources"))
    choices = await _choices(request, privs, resources)
    values: dict[str, Any] = {
        "node": request.GET.get("node", ""),
        saved_keys.SAVED.name: [*dict(choices["saved_keys"])],
    }
    if not privs.holds("Sys.Console") or sum(each["type"] == "node" for each in resources) < 2:
        action = replace(action, fields=tuple(each for each in action.fields if each is not create_vm.HA))
    if action.name == create_vm.CREATE.name and (templates := create_from_template.offered(resources, privs)):
        default = [*dict(choices["storages"])][:1]
        is_shared = any(each.get("shared") and [each["storage"]] == default for each in resources)
        presets = await create_from_template.presets(request, templates, choices["networks"], any_node=is_shared)
        action = _with_templates(action, dict.fromkeys(dict(choices["systems"]), create_vm.WITHOUT_TEMPLATE) | presets)
        choices["systems"] = (*create_from_template.choices(templates), *choices["systems"])
        if not _may_download(privs):  # without cloud images, the first template is preselected
            values |= presets[choices["systems"][0][0]]
    return await views.standalone(request, action, values=values | choices)


def _with_templates(action: Action, presets: dict[str, Values]) -> Action:
    changes: dict[str, Values] = {
        "system": {"select": Select(presets=presets)},
        "cpu": {"choices": (*CPU_TYPES, ("", gettext("As in the template"))), "value": None},
    }
    return replace(action, fields=tuple(replace(each, **changes.get(each.name, {})) for each in action.fields))


async def _choices(request: Any, privs: Privileges, resources: list[Values]) -> dict[str, Choices]:
    """The node with the most free memory comes first."""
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

    node = request.GET.get("node") or (nodes[0]["node"] if nodes else "")
    for_vm = create_vm.choices(
        _storages(privs, resources, "images", node), bridges, of_content("iso"), of_content("import")
    )
    return {
        "nodes": tuple((each["node"], _node_label(each)) for each in nodes),
        "appliances": tuple(
            (f"{each['node']}/{each['volume']}", each["label"]) for each in library if each["is_appliance"]
        ),
        "saved_keys": await saved_keys.choices(request),
        "pools": await pool_choices(request),
        **(for_vm if _may_download(privs) else create_vm.without_downloads(for_vm)),
        **create_container.choices(_storages(privs, resources, "rootdir", node), bridges, templates),
    }


def _may_download(privs: Privileges) -> bool:
    return privs.holds_within("Sys.AccessNetwork", "/nodes") or (privs.holds("Sys.Audit") and privs.holds("Sys.Modify"))


def _storages(privs: Privileges, resources: list[Values], content: str, node: str) -> Choices:
    """Those of the preselected `node` come first, with their free space there."""
    active = (each for each in resources if each["type"] == "storage" and each["status"] == "available")
    rows = lookups.allocatable((each for each in active if content in each["content"].split(",")), privs)
    here = {each["storage"]: each for each in rows if each["node"] == node}
    elsewhere = {each["storage"]: each for each in rows if each["storage"] not in here}
    return (*lookups.storage_choices(here.values()), *lookups.storage_choices(elsewhere.values()))


def _free_memory(node: Values) -> int:
    return int(max(0, node.get("maxmem", 0) - node.get("mem", 0)))


def _node_label(node: Values) -> str:
    if not node.get("maxmem"):  # hidden without Sys.Audit
        return str(node["node"])
    free = round(_free_memory(node) / lookups.GIB, 1)
    return gettext("%(node)s (%(free)s GiB RAM free)") % {"node": node["node"], "free": free}
