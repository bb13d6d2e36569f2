"""/nodes/{node}/qemu: the list of VMs, their status and power actions."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Literal

import msgspec

from cluster.control import guest_requests as requests
from cluster.control.container_requests import GuestKind
from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.errors import NotFound
from cluster.guests.missing import reported_as
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters
from datacenter.api.permission import SIGNED_IN, Permission, perm
from datacenter.api.types import Count, Filter, GuestId, NodeName, StorageId, Upid

PATH = "/nodes/{node}/qemu"
GUEST = PATH + "/{vmid}"
AUDIT, POWER = perm("/vms/{vmid}", "VM.Audit"), perm("/vms/{vmid}", "VM.PowerMgmt")
TASK_TIMEOUT_S = 30.0
FOLDERS = {"qemu": "qemu-server", "lxc": "lxc"}


class OfNode(Parameters, kw_only=True):
    node: NodeName


class ListParameters(OfNode, kw_only=True):
    full: bool = False
    type: Filter | None = None  # published by 0.1.0; ignored


class OfGuest(OfNode, kw_only=True):
    vmid: GuestId


class Timed(OfGuest, kw_only=True):
    """With `skiplock`, root@pam can stop any locked guest, and start or reset one whose lock no task holds."""

    timeout: Count | None = None
    skiplock: bool = False


class StartParameters(Timed, kw_only=True):
    machine: str | None = None
    force_cpu: str | None = msgspec.field(default=None, name="force-cpu")


class StopParameters(Timed, kw_only=True):
    keep_active: bool = msgspec.field(default=False, name="keepActive")
    overrule_shutdown: bool = msgspec.field(default=False, name="overrule-shutdown")


class ShutdownParameters(Timed, kw_only=True):
    force_stop: bool = msgspec.field(default=False, name="forceStop")
    keep_active: bool = msgspec.field(default=False, name="keepActive")


class SuspendParameters(OfGuest, kw_only=True):
    todisk: bool = False
    statestorage: StorageId | None = None
    skiplock: bool = False


class ResumeParameters(OfGuest, kw_only=True):
    nocheck: bool = False
    skiplock: bool = False


class GuestRow(OpenRow, kw_only=True):
    """A guest and its usage statistics. `template` and `lock` are present only if set."""

    vmid: int
    status: Literal["running", "stopped", "unknown"]


async def machines(call: Call, params: ListParameters, type_: str = "qemu") -> list[dict[str, Any]]:
    rows = await gateway.call(requests.Guests(call.user, node=params.node, type=type_))
    if not params.full:
        return [listed_row(row) for row in rows]
    details = await _details(call)
    return [_full_row(row, details) for row in rows]


async def current(call: Call, params: OfGuest, type_: str = "qemu") -> dict[str, Any]:
    row = next(iter(await gateway.call(requests.Guests(call.user, params.vmid, params.node, type_))), None)
    if row is None:
        raise _missing(params, type_)
    ha = {"managed": int(row["hastate"] != "ignored"), "state": row["hastate"]} if "hastate" in row else {"managed": 0}
    return _full_row(row, await _details(call, params.vmid) if row["status"] == "running" else {}) | {"ha": ha}


async def _details(call: Call, guest_id: int = 0) -> dict[int, dict[str, Any]]:
    return {each["vmid"]: dict(each) for each in await gateway.call(requests.VmStatusDetails(guest_id, call.user))}


def _full_row(row: requests.GuestStatus, details: dict[int, dict[str, Any]]) -> dict[str, Any]:
    return listed_row(row) | details.get(row["vmid"], {}) | {"qmpstatus": row.get("qmpstatus", row["status"])}


def listed_row(row: requests.GuestStatus) -> dict[str, Any]:
    """A node's list omits these fields, and `template` unless it is set."""
    listed: dict[str, Any] = dict(row)
    for key in ("node", "type", "qmpstatus", "pool"):
        listed.pop(key, None)
    if not listed["template"]:
        del listed["template"]
    return listed


async def start_vm(call: Call, params: StartParameters) -> str:
    machine, cpu = params.machine or "", params.force_cpu or ""
    return await begun(
        requests.StartGuest(params.vmid, params.timeout, call.user, params.skiplock, machine=machine, force_cpu=cpu)
    )


async def stop(call: Call, params: StopParameters) -> str:
    return await begun(
        requests.EndGuest(
            params.vmid,
            "stop",
            params.timeout,
            user=call.user,
            overrule_shutdown=params.overrule_shutdown,
            skip_lock=params.skiplock,
        )
    )


async def shutdown(call: Call, params: ShutdownParameters) -> str:
    request = requests.EndGuest(
        params.vmid, "shutdown", params.timeout, params.force_stop, user=call.user, skip_lock=params.skiplock
    )
    return await begun(request)


async def reboot(call: Call, params: Timed) -> str:
    return await begun(requests.EndGuest(params.vmid, "reboot", params.timeout, user=call.user))


async def reset(call: Call, params: Timed) -> str:
    return await begun(requests.EndGuest(params.vmid, "reset", user=call.user, skip_lock=params.skiplock))


async def suspend(call: Call, params: SuspendParameters) -> str:
    return await begun(
        requests.SuspendGuest(
            params.vmid, params.todisk, params.statestorage or "", user=call.user, skip_lock=params.skiplock
        )
    )


async def resume(call: Call, params: ResumeParameters) -> str:
    return await begun(requests.ResumeGuest(params.vmid, user=call.user, skip_lock=params.skiplock))


async def begun(request: Request[TaskStarted]) -> str:
    return (await gateway.call(request, timeout_s=TASK_TIMEOUT_S))["upid"]


async def check_type(call: Call, params: OfGuest, type_: str) -> None:
    if await gateway.call(GuestKind(params.vmid, call.user)) not in (type_, None):
        raise _missing(params, type_)


def _missing(params: OfGuest, type_: str) -> NotFound:
    return NotFound(f"Configuration file 'nodes/{params.node}/{FOLDERS[type_]}/{params.vmid}.conf' does not exist")


def of_its_kind(endpoint: Endpoint) -> Endpoint:
    """A container is not found below `qemu`, nor a VM below `lxc`."""
    type_ = next((each for each in FOLDERS if f"/{each}/{{vmid}}" in endpoint.path), None)
    if type_ is None:
        return endpoint

    async def checked(call: Call, params: Any) -> Any:
        if not endpoint.checks_guest_type:
            await check_type(call, params, type_)
        with reported_as(type_, params.vmid):
            return await endpoint.handler(call, params)

    return replace(endpoint, handler=checked)


def post(path: str, summary: str, handler: Any, permission: Permission, parameters: Any) -> Endpoint:
    """An endpoint that starts a task on the guest's node."""
    return Endpoint("POST", GUEST + path, summary, handler, permission, parameters, Upid, on_node=True)


ENDPOINTS = (
    Endpoint(
        "GET",
        PATH,
        "List the VMs on a node.",
        machines,
        SIGNED_IN,
        ListParameters,
        list[GuestRow],
        prefers_node=lambda query: query.get("full", "0") != "0",
    ),
    Endpoint(
        "GET",
        f"{GUEST}/status/current",
        "Get the current status of a VM.",
        current,
        AUDIT,
        OfGuest,
        GuestRow,
        prefers_node=lambda _query: True,
        checks_guest_type=True,
    ),
    post("/status/start", "Start a VM.", start_vm, POWER, StartParameters),
    post("/status/stop", "Stop a VM immediately, without a graceful shutdown.", stop, POWER, StopParameters),
    post("/status/shutdown", "Shut down a VM gracefully.", shutdown, POWER, ShutdownParameters),
    post("/status/reboot", "Reboot a VM and apply its pending changes.", reboot, POWER, Timed),
    post("/status/reset", "Hard-reset a VM.", reset, POWER, Timed),
    post("/status/suspend", "Suspend a VM.", suspend, POWER, SuspendParameters),
    post("/status/resume", "Resume a suspended VM.", resume, POWER, ResumeParameters),
)
