"""/cluster/network-rollout: a change to the host network of several nodes, one at a time. Specific to Quire."""

from __future__ import annotations

from typing import Annotated

import msgspec
from msgspec import Meta

from cluster.control.rollout_requests import (
    Action,
    NodeChange,
    NodeCheck,
    NodeProgress,
    RolloutCheck,
    RolloutProgress,
    RolloutStart,
)
from cluster.errors import InvalidInput
from cluster.message import Message, joined
from datacenter import gateway
from datacenter.api import parameters
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.guests.vms import TASK_TIMEOUT_S, OfNode
from datacenter.api.network import host_network
from datacenter.api.pass_through import asks
from datacenter.api.permission import Within
from datacenter.api.types import Upid

PATH = "/cluster/network-rollout"
MODIFY = Within("Requires Sys.Modify on each of the nodes.")
SETTINGS: dict[str, type[Parameters]] = {
    "create": host_network.Creation,
    "update": host_network.Update,
    "delete": host_network.Deletion,
}


class Entry(msgspec.Struct, forbid_unknown_fields=True):
    node: str
    action: Action
    iface: str = ""
    settings: dict[str, str | int | bool] = {}
    digest: str = ""


class Changes(Parameters, kw_only=True):
    """`changes` is a JSON list with an object for each node: `node`, `action` (`create`, `update`, `delete`, or `apply`
    for the pending changes alone), `iface`, and `settings` with the parameters of that call on `/nodes/{node}/network`.
    A node with pending changes is refused unless its `digest` identifies them."""

    changes: Annotated[str, Meta(max_length=65536, description="a JSON list of changes")]


class Rollout(Changes, kw_only=True):
    """Takes `changes` as the check does. All nodes are checked first, the node that receives the call is changed last,
    and the first failure stops the task. With `timeout`, each node whose addresses are affected rolls back unless it is
    confirmed within that time."""

    timeout: host_network.Timeout = 0


class OfRollout(OfNode, kw_only=True):
    upid: Upid


def _entries(params: Changes) -> list[Entry]:
    try:
        return msgspec.json.decode(params.changes, type=list[Entry])
    except msgspec.MsgspecError as error:
        raise InvalidInput(parameters.HEADLINE, fields={"changes": f"is not a list of changes: {error}"}) from None


def _change(entry: Entry) -> NodeChange:
    """Raises InvalidInput, as the node's own endpoint does."""
    if entry.action == "apply":
        if entry.iface or entry.settings:
            raise InvalidInput(parameters.HEADLINE, fields={"action": "apply takes neither iface nor settings"})
        return NodeChange(entry.node, entry.action, digest=entry.digest)
    params = parameters.read(SETTINGS[entry.action], {**entry.settings, "node": entry.node, "iface": entry.iface})
    if params.dry_run:
        raise InvalidInput(parameters.HEADLINE, fields={"dry-run": f"is not a setting; use {PATH}/check"})
    return NodeChange(entry.node, entry.action, entry.iface, host_network.settings_of(params), entry.digest)


def _reason(error: InvalidInput) -> str:
    return joined((Message("{field}: {reason}", field=key, reason=why) for key, why in error.fields.items()), "; ")


async def check(call: Call, params: Changes) -> list[NodeCheck]:
    entries, changes = _entries(params), []
    rows: dict[str, NodeCheck] = {}
    for entry in entries:
        try:
            changes.append(_change(entry))
        except InvalidInput as error:
            row: NodeCheck = {"node": entry.node, "changes": "", "confirm": 0, "warnings": []}
            rows[entry.node] = {**row, "error": _reason(error), "errors": error.fields}
    if changes or not rows:
        checked = await gateway.call(RolloutCheck(call.user, changes, call.local_address), timeout_s=TASK_TIMEOUT_S)
        rows = {row["node"]: row for row in checked} | rows
    return [rows[entry.node] for entry in entries]


async def start(call: Call, params: Rollout) -> str:
    request = RolloutStart(call.user, list(map(_change, _entries(params))), params.timeout, call.local_address)
    return (await gateway.call(request, timeout_s=TASK_TIMEOUT_S))["upid"]


ENDPOINTS = (
    Endpoint("POST", PATH, "Apply a network change to several nodes, one at a time.", start, MODIFY, Rollout, Upid),
    Endpoint(
        "POST",
        f"{PATH}/check",
        "Check a network change on several nodes without changing anything.",
        check,
        MODIFY,
        Changes,
        list[NodeCheck],
    ),
    Endpoint(
        "GET",
        "/nodes/{node}/network-rollouts/{upid}",
        "Get the progress of each node in a network rollout that this node runs.",
        asks(RolloutProgress),
        Within("The task's owner, or Sys.Audit on the node."),
        OfRollout,
        list[NodeProgress],
        on_node=True,
    ),
)
