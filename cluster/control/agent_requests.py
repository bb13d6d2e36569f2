"""Requests that run commands and access files in a VM, through its guest agent."""

from __future__ import annotations

from typing import Literal

from cluster.control.request import Request
from cluster.secret import Secret

READ_BYTES_MAX = 512 << 10  # of a file or an output stream in one response
ControlCommand = Literal["fsfreeze-freeze", "fsfreeze-status", "fsfreeze-thaw", "fstrim", "shutdown"]
_FILE_SYSTEMS = ("VM.GuestAgent.FileSystemMgmt", "VM.GuestAgent.Unrestricted")
CONTROL_PRIVILEGES: dict[ControlCommand, tuple[str, ...]] = {  # any one of them
    "fsfreeze-freeze": _FILE_SYSTEMS,
    "fsfreeze-status": ("VM.GuestAgent.Audit", *_FILE_SYSTEMS),
    "fsfreeze-thaw": _FILE_SYSTEMS,
    "fstrim": _FILE_SYSTEMS,
    "shutdown": ("VM.PowerMgmt", "VM.GuestAgent.Unrestricted"),
}


class AgentExec(Request[int], tag="agent.exec"):
    """Returns the process ID. `data` is the standard input in base64."""

    vmid: int
    command: list[Secret]
    data: Secret | None = None
    user: str = "root@pam"


class AgentExecStatus(Request[dict[str, str | int]], tag="agent.exec-status"):
    vmid: int
    pid: int
    user: str = "root@pam"


class AgentReadFile(Request[dict[str, str | int]], tag="agent.file-read"):
    """Without `decode`, the content is in base64."""

    vmid: int
    file: str
    count: int = READ_BYTES_MAX
    offset: int = 0
    decode: bool = True
    user: str = "root@pam"


class AgentWriteFile(Request[None], tag="agent.file-write"):
    """`data` is in base64."""

    vmid: int
    file: str
    data: Secret
    user: str = "root@pam"


class AgentSetPassword(Request[None], tag="agent.set-password"):
    vmid: int
    username: str
    password: Secret
    crypted: bool = False
    user: str = "root@pam"


class AgentControl(Request[object], tag="agent.control"):
    """Returns the agent's response."""

    vmid: int
    command: ControlCommand
    user: str = "root@pam"
