"""Running apt on a node, and the Quire extension /cluster/updates."""

from __future__ import annotations

from typing import Literal

from cluster.control import update_requests as requests
from cluster.errors import wrong_field
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.guests.migration import hide_names
from datacenter.api.monitoring.nodes import NodeParameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import AUDIT, both, perm
from datacenter.api.types import NameList, Time

UPDATES, PLAN, ROLLING = "/cluster/updates", "/cluster/updates/plan", "/cluster/updates/rolling"
REFRESH, UPGRADE = "/nodes/{node}/apt/update", "/nodes/{node}/apt/upgrade"
UPDATE_CLUSTER = both(perm("/nodes", "Sys.Modify", "Sys.PowerMgmt"), perm("/vms", "VM.Migrate"))
TIMEOUT_S = 75.0


class RefreshParameters(NodeParameters, kw_only=True):
    """The log never has progress bars, with or without `quiet`."""

    notify: bool = False
    quiet: bool = False


class UpdatePlanParameters(Parameters, kw_only=True):
    """`nodes` defaults to all. `restart` also migrates running containers."""

    nodes: NameList = ""
    restart: bool = False


class UpdateStartParameters(UpdatePlanParameters, kw_only=True):
    """`shutdown` lets a reboot shut down the guests that cannot migrate. `start` schedules the update."""

    reboot: requests.Reboot = "needed"
    shutdown: bool = False
    start: Time = 0


class UpdateControlParameters(Parameters, kw_only=True):
    command: Literal["pause", "resume", "cancel"]


async def refresh(call: Call, params: RefreshParameters) -> str:
    if params.notify:
        raise wrong_field("notify", "is not supported")
    return await gateway.call(requests.RefreshPackages(call.user))


async def plan(call: Call, params: Parameters) -> list[requests.NodePlan]:
    nodes: list[requests.NodePlan] = await asks(requests.PlanUpdate, TIMEOUT_S)(call, params)
    await hide_names(call, [guest for node in nodes for guest in node["guests"]])
    return nodes


ENDPOINTS = (
    Endpoint(
        "POST",
        REFRESH,
        "Refresh the package lists of a node.",
        refresh,
        perm("/nodes/{node}", "Sys.Modify"),
        RefreshParameters,
        str,
        on_node=True,
    ),
    Endpoint(
        "POST",
        UPGRADE,
        "Install the updates of one node, without migrating guests or rebooting.",
        asks(requests.UpgradePackages),
        perm("/nodes/{node}", "Sys.Modify", "Sys.PowerMgmt"),
        NodeParameters,
        str,
        on_node=True,
    ),
    Endpoint(
        "GET",
        UPDATES,
        "Count the pending updates of every node.",
        asks(requests.ClusterUpdates, TIMEOUT_S),
        AUDIT,
        returns=list[requests.NodeUpdates],
    ),
    Endpoint(
        "GET",
        PLAN,
        "Preview a rolling update.",
        plan,
        UPDATE_CLUSTER,
        UpdatePlanParameters,
        list[requests.NodePlan],
    ),
    Endpoint(
        "POST",
        ROLLING,
        "Start or schedule a rolling update.",
        asks(requests.StartUpdate, TIMEOUT_S),
        UPDATE_CLUSTER,
        UpdateStartParameters,
    ),
    Endpoint(
        "GET",
        ROLLING,
        "Get the current or the last rolling update.",
        asks(requests.UpdateStatus),
        AUDIT,
        returns=requests.RollingUpdate | None,
    ),
    Endpoint(
        "PUT",
        ROLLING,
        "Pause, resume or cancel the rolling update.",
        asks(requests.ControlUpdate),
        UPDATE_CLUSTER,
        UpdateControlParameters,
    ),
)
