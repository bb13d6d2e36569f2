"""/cluster/ha/status, and Quire's own beside it: nodes, fence devices, what would happen, and why it did."""

from __future__ import annotations

from typing import Any, Literal

from cluster.control import availability_requests as ask
from cluster.errors import wrong_field
from cluster.message import Message
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.availability.ha import Listing, endpoint
from datacenter.api.call import Call
from datacenter.api.endpoint import OpenRow
from datacenter.api.pass_through import asks
from datacenter.api.permission import ROOT
from datacenter.api.types import Count, Filter, LongText, NodeName, Password

DEVICE_S = 70.0


class HaRow(OpenRow, kw_only=True):
    id: str
    type: Literal["quorum", "master", "lrm", "service", "fencing"]
    node: str
    status: str


async def manager_status(call: Call, _asked: Any) -> dict[str, Any]:
    response = await gateway.call(ask.GetHaStatus(user=call.user))
    status = {"node_status": {}, "service_status": {}, "timestamp": 0, **response["status"]}
    return {"manager_status": status, "lrm_status": response["agents"], "quorum": response["quorum"]}


async def overview(call: Call, _asked: Any) -> dict[str, object]:
    response = await gateway.call(ask.GetHaStatus(True, call.user))
    return {key: value for key, value in response.items() if key != "agents"}


async def disarm(call: Call, asked: Any) -> None:
    await gateway.call(ask.Command("disarm-ha", asked.resource_mode, user=call.user))


async def arm(call: Call, _asked: Any) -> None:
    await gateway.call(ask.Command("arm-ha", user=call.user))


async def begin_maintenance(call: Call, asked: Any) -> None:
    await gateway.call(ask.Command("enable-node-maintenance", asked.name, user=call.user))


async def end_maintenance(call: Call, asked: Any) -> None:
    await gateway.call(ask.Command("disable-node-maintenance", asked.name, user=call.user))


async def confirm_off(call: Call, asked: Any) -> None:
    if asked.confirm != asked.name:
        raise wrong_field("confirm", Message("Must be the node's name."))
    await gateway.call(ask.Command("node-is-off", asked.name, user=call.user))


async def what_if(call: Call, asked: Any) -> list[ask.Failover]:
    return await gateway.call(ask.SimulateFailure(asked.off.replace(",", " ").split(), call.user))


async def change_device(call: Call, asked: Any) -> None:
    secrets = Secret(asked.options or ""), Secret(asked.password or "")
    await gateway.call(ask.ChangeFenceDevice(asked.name, asked.agent, *secrets, call.user))


async def remove_device(call: Call, asked: Any) -> None:
    await gateway.call(ask.ChangeFenceDevice(asked.name, user=call.user))


async def try_device(call: Call, asked: Any) -> str:
    return await gateway.call(ask.TryFenceDevice(asked.name, call.user), timeout_s=DEVICE_S)


NODE, DEVICE, NAME = "/nodes/{name}", "/fence-devices/{name}", {"name*": NodeName}
ENDPOINTS = (
    endpoint(
        "GET", "/status/current", "Get the status of the quorum, HA master, agents and resources.",
        asks(ask.StatusLines), {}, list[HaRow],
    ),
    endpoint(
        "GET", "/status/manager_status", "Get the raw status written by the HA master and agents.", manager_status, {},
        OpenRow,
    ),
    endpoint(
        "GET", "/status/overview",
        "Get an HA overview: nodes, timings and the expected outcome for each guest if its node fails.", overview, {},
        OpenRow,
    ),
    endpoint("POST", "/status/disarm-ha", "Disarm HA, releasing all leases and watchdogs.", disarm,
             {"resource-mode*": Literal["freeze", "ignore"]}),
    endpoint("POST", "/status/arm-ha", "Re-arm HA so that guests are protected again.", arm, {}),
    endpoint(
        "POST", f"{NODE}/maintenance", "Enable HA maintenance mode on a node and move its HA resources to other nodes.",
        begin_maintenance, NAME,
    ),
    endpoint(
        "DELETE", f"{NODE}/maintenance", "Disable HA maintenance mode on a node and move its HA resources back.",
        end_maintenance, NAME,
    ),
    endpoint(
        "POST", f"{NODE}/is-off",
        "Confirm that an unresponsive node is powered off, so that its guests start on other nodes.", confirm_off,
        NAME | {"confirm*": Filter},
    ),
    endpoint(
        "GET", "/what-if", "Simulate the failure of the given nodes and list where each guest would start.", what_if,
        {"off*": Listing}, list[OpenRow],
    ),
    endpoint("GET", "/decisions", "List the HA placement decisions and their reasons.", asks(ask.Decisions), {},
             list[OpenRow]),
    endpoint(
        "GET", "/decisions/{serial}", "Get an HA decision with its inputs, and replay it.", asks(ask.Replay),
        {"serial*": Count}, OpenRow,
    ),
    endpoint("GET", "/fence-devices", "List the fence devices of all nodes.", asks(ask.FenceDevices), {},
             list[OpenRow]),
    endpoint("PUT", DEVICE, "Set the fence device of a node.", change_device,
             NAME | {"agent*": Filter, "options": LongText, "password": Password}, permission=ROOT),
    endpoint("DELETE", DEVICE, "Delete the fence device of a node.", remove_device, NAME, permission=ROOT),
    endpoint(
        "POST", f"{DEVICE}/status", "Query the power state of a node through its fence device.", try_device, NAME, str,
    ),
)  # fmt: skip
