"""/nodes/{node}/qemu/{vmid}/agent: freeze, thaw, trim and shutdown, and any agent command by its name."""

from __future__ import annotations

from functools import partial
from typing import Annotated

from msgspec import Meta

from cluster.control.agent_requests import CONTROL_PRIVILEGES, AgentControl, ControlCommand
from cluster.control.guest_requests import AskAgent
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.guest_agent import Answer
from datacenter.api.guests.vms import GUEST, OfGuest
from datacenter.api.permission import perm

TIMEOUT_S = 75.0  # Windows takes up to a minute to freeze
_SUMMARIES: dict[ControlCommand, str] = {
    "fsfreeze-freeze": "Freeze the guest's file systems until they are thawed.",
    "fsfreeze-status": "Check whether the guest's file systems are frozen.",
    "fsfreeze-thaw": "Thaw the guest's file systems.",
    "fstrim": "Discard the unused blocks of the guest's file systems.",
    "shutdown": "Shut down a VM through its guest agent, without waiting for it to stop.",
}


class AgentCommandParameters(OfGuest, kw_only=True):
    command: Annotated[str, Meta(max_length=64, description="an agent command, like ping, get-osinfo or fstrim")]


async def _control(command: ControlCommand, call: Call, params: OfGuest) -> Answer:
    return Answer(result=await gateway.call(AgentControl(params.vmid, command, call.user), TIMEOUT_S))


async def by_name(call: Call, params: AgentCommandParameters) -> Answer:
    if command := next((each for each in _SUMMARIES if each == params.command), None):
        return await _control(command, call, params)
    return Answer(result=await gateway.call(AskAgent(params.vmid, params.command, user=call.user)))


ENDPOINTS = (
    *(
        Endpoint(
            "POST",
            f"{GUEST}/agent/{command}",
            summary,
            partial(_control, command),
            perm("/vms/{vmid}", *CONTROL_PRIVILEGES[command], any=True),
            OfGuest,
            Answer,
            on_node=True,
        )
        for command, summary in _SUMMARIES.items()
    ),
    Endpoint(
        "POST",
        f"{GUEST}/agent",
        "Run a guest agent command that takes no arguments.",
        by_name,
        perm("/vms/{vmid}", "VM.GuestAgent.Unrestricted"),
        AgentCommandParameters,
        Answer,
        on_node=True,
    ),
)
