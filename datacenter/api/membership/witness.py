"""/cluster/config/qdevice: set up, inspect and remove the witness. Proxmox VE's GET is in `membership.py`."""

from __future__ import annotations

import msgspec

from cluster.control.witness_requests import RemoveWitness, SetUpWitness, WitnessTold
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.permission import AUDIT, ROOT
from datacenter.api.types import Text


class SetUpParameters(Parameters, kw_only=True):
    """`invitation` is the line that script/witness printed on the witness's host; `force`: also for an odd number of
    nodes."""

    invitation: Text
    force: bool = False


class WitnessNode(Row):
    """A node's connection to the witness. `state` is the state reported by corosync-qdevice, or empty if the service is
    not running. `tls` indicates whether the connection is encrypted, and is null if there is no connection."""

    node: str
    installed: bool
    state: str
    connected: bool
    since_s: float | None
    vote: bool
    trouble: str
    tls: bool | None


class WitnessRow(Row):
    """The witness status. `host` is empty if no witness is configured. `votes` is the number of `configured_votes` that
    corosync currently counts on this node. `resting` indicates that the witness has no vote because the number of nodes
    is odd. `managed` indicates that it was set up through Quire rather than manually."""

    host: str
    algorithm: str
    configured_votes: int
    votes: int
    resting: bool
    managed: bool
    connected: bool
    since_s: float | None
    advice: str
    nodes: list[WitnessNode] = msgspec.field(default_factory=list)


async def set_up(call: Call, params: SetUpParameters) -> str:
    request = SetUpWitness(invitation=params.invitation, force=params.force, user=call.user)
    return (await gateway.call(request))["upid"]


async def remove(call: Call, _params: NoParameters) -> str:
    return (await gateway.call(RemoveWitness(user=call.user)))["upid"]


async def status(_call: Call, _params: NoParameters) -> WitnessRow:
    state = await gateway.call(WitnessTold())
    row = {name: getattr(state, name) for name in WitnessRow.__struct_fields__ if name != "nodes"}
    fields = [name for name in WitnessNode.__struct_fields__ if name != "node"]
    nodes = [WitnessNode(node=node, **{name: getattr(seen, name) for name in fields}) for node, seen in state.seen]
    return WitnessRow(**row, nodes=nodes)


ENDPOINTS = (
    Endpoint(
        "POST", "/cluster/config/qdevice", "Set up a witness (QDevice) for the cluster.", set_up, ROOT, SetUpParameters,
        str,
    ),
    Endpoint("DELETE", "/cluster/config/qdevice", "Remove the cluster's witness (QDevice).", remove, ROOT, returns=str),
    Endpoint(
        "GET", "/cluster/config/qdevice/status", "Get the status of the witness and the nodes connected to it.", status,
        AUDIT, returns=WitnessRow,
    ),
)  # fmt: skip
