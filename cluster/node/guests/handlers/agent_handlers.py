"""Handlers for commands, files and passwords in a VM. The guest controls its agent, so responses are checked."""

from __future__ import annotations

import base64
import contextlib
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any, TypeVar

import msgspec

from cluster.control import agent_requests as requests
from cluster.errors import TaskFailed, wrong_field
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.runtime.agent import GuestAgent

T = TypeVar("T")
_ANYTHING = "VM.GuestAgent.Unrestricted"


class _Process(msgspec.Struct):
    pid: int


class _Status(msgspec.Struct, rename="kebab"):
    exited: bool
    exitcode: int | None = None
    signal: int | None = None
    out_data: bytes = b""
    err_data: bytes = b""
    out_truncated: bool = False
    err_truncated: bool = False


class _Read(msgspec.Struct, rename="kebab"):
    buf_b64: bytes


class _Written(msgspec.Struct):
    count: int


def _may_control(rights: Rights, request: requests.AgentControl) -> None:
    privileges = requests.CONTROL_PRIVILEGES.get(request.command, (_ANYTHING,))
    rights.demand(request.user, f"/vms/{request.vmid}", *privileges, one_is_enough=True)


@dataclass(frozen=True)
class AgentHandlers:
    agent: GuestAgent

    @handles(requests.AgentControl, _may_control)
    async def control(self, request: requests.AgentControl) -> object:
        if request.command != "shutdown":
            return await self.agent.on_file_systems(request.vmid, request.command)
        await self.agent.shut_down(request.vmid)
        return {}

    @handles(requests.AgentExec, require.on_guest(_ANYTHING))
    async def execute(self, request: requests.AgentExec) -> int:
        path, *words = [each.reveal() for each in request.command] or [""]
        if not path:
            raise wrong_field("command", Message("is required"))
        stdin = {"input-data": request.data.reveal()} if request.data else {}
        arguments = {"path": path, "arg": words, "capture-output": True, **stdin}
        return (await self._call(request.vmid, "exec", arguments, _Process)).pid

    @handles(requests.AgentExecStatus, require.on_guest(_ANYTHING))
    async def status(self, request: requests.AgentExecStatus) -> dict[str, str | int]:
        status = await self._call(request.vmid, "exec-status", {"pid": request.pid}, _Status)
        numbers = {"exited": int(status.exited), "exitcode": status.exitcode, "signal": status.signal}
        row: dict[str, str | int] = {name: value for name, value in numbers.items() if value is not None}
        streams = (("out", status.out_data, status.out_truncated), ("err", status.err_data, status.err_truncated))
        for name, data, is_truncated in streams:
            if data:
                row[f"{name}-data"] = _text(data[: requests.READ_BYTES_MAX])
            if is_truncated or len(data) > requests.READ_BYTES_MAX:
                row[f"{name}-truncated"] = 1
        return row

    @handles(requests.AgentReadFile, require.on_guest("VM.GuestAgent.FileRead", _ANYTHING))
    async def read_file(self, request: requests.AgentReadFile) -> dict[str, str | int]:
        count = min(request.count, requests.READ_BYTES_MAX)
        async with self._open(request.vmid, request.file, "rb") as file:
            if request.offset:
                await self.agent.call(request.vmid, "file-seek", {**file, "offset": request.offset, "whence": 0})
            data = (await self._call(request.vmid, "file-read", {**file, "count": count + 1}, _Read)).buf_b64
        content = _text(data[:count]) if request.decode else base64.b64encode(data[:count]).decode()
        return {"content": content, "bytes-read": len(data[:count]), **({"truncated": 1} if len(data) > count else {})}

    @handles(requests.AgentWriteFile, require.on_guest("VM.GuestAgent.FileWrite", _ANYTHING))
    async def write_file(self, request: requests.AgentWriteFile) -> None:
        text = "".join(request.data.reveal().split())
        try:  # before the file is emptied
            size = len(base64.b64decode(text, validate=True))
        except ValueError:
            raise wrong_field("content", "must be base64 with encode=0") from None
        async with self._open(request.vmid, request.file, "wb") as file:
            if (
                size
                and (await self._call(request.vmid, "file-write", {**file, "buf-b64": text}, _Written)).count < size
            ):
                raise TaskFailed(f"The guest wrote only a part of {request.file}. Is its disk full?")

    @handles(requests.AgentSetPassword, require.on_guest(_ANYTHING))
    async def set_password(self, request: requests.AgentSetPassword) -> None:
        password = base64.b64encode(request.password.reveal().encode()).decode()
        arguments = {"username": request.username, "password": password, "crypted": request.crypted}
        await self.agent.call(request.vmid, "set-user-password", arguments)

    @contextlib.asynccontextmanager
    async def _open(self, guest_id: int, path: str, mode: str) -> AsyncIterator[dict[str, Any]]:
        file = {"handle": await self._call(guest_id, "file-open", {"path": path, "mode": mode}, int)}
        try:
            yield file
        finally:
            await self.agent.call(guest_id, "file-close", file)

    async def _call(self, guest_id: int, command: str, arguments: dict[str, Any], type_: type[T]) -> T:
        try:
            return msgspec.convert(await self.agent.call(guest_id, command, arguments), type_)
        except msgspec.ValidationError:
            raise TaskFailed(f"The guest agent sent an invalid response to {command}.") from None


def _text(data: bytes) -> str:
    """Latin-1 loses no byte of what is not UTF-8."""
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data.decode("latin-1")
