"""/cluster/config/rotate-keys. Not in Proxmox VE."""

from __future__ import annotations

from cluster.control.membership_requests import KeyRotationPlan, PlanKeyRotation, RotateKeys
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import ROOT

PATH = "/cluster/config/rotate-keys"


async def rotate(call: Call, _params: NoParameters) -> str:
    return (await gateway.call(RotateKeys(call.user)))["upid"]


ENDPOINTS = (
    Endpoint(
        "GET",
        PATH,
        "Preview a key rotation, and list the secrets that it cannot change.",
        asks(PlanKeyRotation),
        ROOT,
        returns=KeyRotationPlan,
    ),
    Endpoint(
        "POST",
        PATH,
        "Rotate all cluster keys in a background task. This invalidates all tickets.",
        rotate,
        ROOT,
        returns=str,
    ),
)
