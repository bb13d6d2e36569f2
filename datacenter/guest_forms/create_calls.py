"""Checks and submits the input of Create VM and Create container."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext

from cluster import codec
from cluster.control.preview_requests import Consequence
from cluster.errors import QuireError, wrong_field
from cluster.message import Message, joined
from datacenter.api import internal_call
from datacenter.guest_forms import (
    config,
    create_container,
    create_from_template,
    create_series,
    create_vm,
    lookups,
    saved_keys,
)
from datacenter.pages import load_snapshot
from datacenter.sheets.forms import PartlyDone

CREATE, DEPLOY = "/nodes/{node}/qemu", "/nodes/{node}/qemu/{vmid}/deploy"
OLD_RELEASE = "0.3."  # has no `deploy`, and ignores `ha-managed`


async def check_vms(request: Any, values: dict[str, Any]) -> list[Consequence]:
    has_keys = bool(values.get(saved_keys.SAVED.name)) and values.get("system") != create_vm.URL
    values |= {name: "" for name in ("system", "installer") if values.get(name) == create_vm.URL}
    path, calls = await _vm_calls(request, values | {"checksum": "", "address": "", "gateway": ""})
    first, found = calls[0], list[Consequence]()
    if has_keys and "sshkeys" not in first:
        found.append({"level": "info", "text": gettext("The saved SSH keys have no effect with this image.")})
    if path == CREATE:
        return found + await config.preview_new(request, first, count=len(calls))
    clone = first | {"node": first["target"], "vmid": first.get("newid", "")}
    return found + await config.preview_new(
        request, clone, count=len(calls), source=first["vmid"], storage=first["storage"]
    )


async def create_vms(request: Any, values: dict[str, Any]) -> None:
    """Each VM has its own task. The first one that is refused ends the series."""
    path, calls = await _vm_calls(request, values)
    if path == DEPLOY or values.get("ha-managed") == "1":
        await _check_release({values["node"], calls[0]["node"]})
    for params in calls[1:] if "vmid" in values else ():
        await internal_call.ask(request, "GET", "/cluster/nextid", {"vmid": params.get("newid", params["vmid"])})
    await saved_keys.remember(request, values, "sshkeys")
    for done, params in enumerate(calls):
        try:
            await internal_call.ask(request, "POST", path, params)
        except QuireError as error:
            if not done:
                raise
            counts = {"done": done, "count": len(calls), "reason": joined(error.fields.values()) or error.message}
            message = Message("Only {done} of {count} VMs are being created: {reason}", **counts)
            raise PartlyDone(message, create_series.remaining(values, done)) from None


async def check_container(request: Any, values: dict[str, Any]) -> list[Consequence]:
    params = create_container.settings(await saved_keys.resolved(request, values))
    return await config.preview_new(request, params | {"rootfs": f"{params['storage']}:{params['rootfs']}"}, "lxc")


async def create_one_container(request: Any, values: dict[str, Any]) -> None:
    params = create_container.settings(await saved_keys.resolved(request, values))
    if params.get("ha-managed") == "1":
        await _check_release({params["node"]})
    await saved_keys.remember(request, values, "ssh-public-keys")
    await internal_call.ask(request, "POST", "/nodes/{node}/lxc", params)


async def _vm_calls(request: Any, values: dict[str, Any]) -> tuple[str, list[dict[str, Any]]]:
    """The API path, and the parameters for each VM."""
    series, image = create_series.expand(await saved_keys.resolved(request, values)), values.get("system", "")
    if not image.startswith(create_from_template.PREFIX):
        pools = {name for name, is_pool in (await lookups.storage_types(request)).items() if is_pool}
        return CREATE, [create_vm.settings(each, pools) for each in series]
    rows = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "vm"}))
    row = next((each for each in rows if f"{create_from_template.PREFIX}{each['vmid']}" == image), None)
    if row is None:
        raise wrong_field("system", gettext("This item no longer exists."))
    template, size = await config.of_guest(request, row["vmid"]), create_from_template.size_of(row)
    return DEPLOY, [create_from_template.settings(each, template, size) for each in series]


async def _check_release(names: set[str]) -> None:
    for node in (await load_snapshot()).cluster.nodes:
        if node.name in names and node.version.startswith(OLD_RELEASE):
            reason = Message("Update {node} to create a guest with HA, or a VM from a template.", node=node.name)
            raise wrong_field("node", reason)
