"""/nodes/{node}/qemu/{vmid}/agent and sendkey."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Annotated, Any

from msgspec import Meta

from cluster.control import guest_requests as requests
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow
from datacenter.api.guests.vms import GUEST, OfGuest
from datacenter.api.permission import perm

LISTENS = perm("/vms/{vmid}", "VM.GuestAgent.Audit", "VM.GuestAgent.Unrestricted", any=True)
CONSOLE = perm("/vms/{vmid}", "VM.Console")
_COMMANDS = {
    "get-fsinfo": "List the file systems reported by the guest agent.",
    "get-host-name": "Get the host name reported by the guest agent.",
    "get-memory-block-info": "Get the memory block size reported by the guest agent.",
    "get-memory-blocks": "List the memory blocks reported by the guest agent.",
    "get-osinfo": "Get the operating system details reported by the guest agent.",
    "get-time": "Get the system time reported by the guest agent.",
    "get-timezone": "Get the time zone reported by the guest agent.",
    "get-users": "List the signed-in users reported by the guest agent.",
    "get-vcpus": "List the vCPUs reported by the guest agent.",
    "info": "List the commands that the guest agent supports.",
    "network-get-interfaces": "List the network interfaces and addresses reported by the guest agent.",
}


class KeyParameters(OfGuest, kw_only=True):
    """As in Proxmox VE, a lock never blocks a key, with or without `skiplock`."""

    key: Annotated[str, Meta(max_length=64, description="QEMU key names, like ret or ctrl-alt-delete")]
    skiplock: bool = False


class Answer(OpenRow, kw_only=True):
    """The unmodified response of the guest agent."""

    result: Any


def _asking(command: str) -> Callable[[Call, OfGuest], Awaitable[dict[str, Any]]]:
    async def answer(call: Call, params: OfGuest) -> dict[str, Any]:
        return {"result": await gateway.call(requests.AskAgent(params.vmid, command, user=call.user))}

    return answer


async def press(call: Call, params: KeyParameters) -> None:
    await gateway.call(requests.SendKey(params.vmid, Secret(params.key), user=call.user))


ENDPOINTS = (
    *(
        Endpoint("GET", f"{GUEST}/agent/{name}", text, _asking(name), LISTENS, OfGuest, Answer, on_node=True)
        for name, text in _COMMANDS.items()
    ),
    Endpoint(
        "POST", f"{GUEST}/agent/ping", "Check whether the guest agent responds.", _asking("ping"), LISTENS, OfGuest,
        Answer, on_node=True,
    ),
    Endpoint("PUT", f"{GUEST}/sendkey", "Send a key press to a VM.", press, CONSOLE, KeyParameters, on_node=True),
)  # fmt: skip
