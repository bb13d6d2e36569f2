"""/nodes/{node}/qemu/{vmid}/agent: commands, files and passwords in a VM."""

from __future__ import annotations

import base64
from typing import Annotated

import msgspec
from msgspec import Meta

from cluster.control import agent_requests as requests
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Row
from datacenter.api.guests.guest_agent import Answer
from datacenter.api.guests.vms import GUEST, OfGuest
from datacenter.api.pass_through import asks
from datacenter.api.permission import perm
from datacenter.api.types import Count, Flag, OptionText, Text

CALL_S = 30.0
_ANYTHING = "VM.GuestAgent.Unrestricted"
UNRESTRICTED = perm("/vms/{vmid}", _ANYTHING)
READ, WRITE = (perm("/vms/{vmid}", f"VM.GuestAgent.File{each}", _ANYTHING, any=True) for each in ("Read", "Write"))


class ExecParameters(OfGuest, kw_only=True):
    """Repeat `command` for the program and each argument. No shell is involved."""

    command: list[OptionText]
    input_data: OptionText = msgspec.field(default="", name="input-data")


class ProcessParameters(OfGuest, kw_only=True):
    pid: Count


class FileReadParameters(OfGuest, kw_only=True):
    """One call returns at most 512 KiB, and sets `truncated` if there is more."""

    file: Text
    count: Count | None = None
    offset: Annotated[int, Meta(ge=0, le=2**53, description="a whole number of at least 0")] = 0
    decode: bool = True


class FileWriteParameters(OfGuest, kw_only=True):
    """With `encode=0`, the content is already in base64."""

    file: Text
    content: OptionText
    encode: bool = True


class GuestPassword(OfGuest, kw_only=True):
    username: Text
    password: Annotated[str, Meta(min_length=5, max_length=1024, description="a password of 5 to 1024 characters")]
    crypted: bool = False


class GuestProcess(Row, kw_only=True):
    pid: int


class ProcessStatus(OpenRow, kw_only=True):
    """Once it has exited: `exitcode` or `signal`, `out-data` and `err-data`."""

    exited: Flag


class GuestFile(OpenRow, kw_only=True):
    content: str


async def execute(call: Call, params: ExecParameters) -> GuestProcess:
    data = _encoded(params.input_data) if params.input_data else None
    request = requests.AgentExec(params.vmid, list(map(Secret, params.command)), data, call.user)
    return GuestProcess(pid=await gateway.call(request, CALL_S))


async def write_file(call: Call, params: FileWriteParameters) -> None:
    data = _encoded(params.content) if params.encode else Secret(params.content)
    await gateway.call(requests.AgentWriteFile(params.vmid, params.file, data, call.user), CALL_S)


async def set_password(call: Call, params: GuestPassword) -> Answer:
    await asks(requests.AgentSetPassword, CALL_S)(call, params)
    return Answer(result={})


def _encoded(text: str) -> Secret:
    return Secret(base64.b64encode(text.encode()).decode())


ENDPOINTS = (
    Endpoint(
        "POST",
        f"{GUEST}/agent/exec",
        "Start a command in a VM.",
        execute,
        UNRESTRICTED,
        ExecParameters,
        GuestProcess,
        on_node=True,
    ),
    Endpoint(
        "GET",
        f"{GUEST}/agent/exec-status",
        "Get the result of a command in a VM.",
        asks(requests.AgentExecStatus, CALL_S),
        UNRESTRICTED,
        ProcessParameters,
        ProcessStatus,
        on_node=True,
    ),
    Endpoint(
        "GET",
        f"{GUEST}/agent/file-read",
        "Read a file in a VM.",
        asks(requests.AgentReadFile, CALL_S),
        READ,
        FileReadParameters,
        GuestFile,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{GUEST}/agent/file-write",
        "Write a file in a VM.",
        write_file,
        WRITE,
        FileWriteParameters,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{GUEST}/agent/set-user-password",
        "Set a user's password in a VM.",
        set_password,
        UNRESTRICTED,
        GuestPassword,
        Answer,
        on_node=True,
    ),
)
