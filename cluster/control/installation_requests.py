"""Requests about answer files for the installer, and about a node's first boot."""

from __future__ import annotations

from typing import Literal, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.secret import Secret


class AnswerFile(TypedDict):
    """`content` is answer.toml, which cannot be retrieved again. `token` is the name of the join token in it."""

    content: str
    token: str
    expires_s: int
    warnings: list[str]


class CreateAnswerFile(Request[AnswerFile], tag="answer-file.create"):
    """Empty settings default to this node's, or with `reinstall` to the former ones of the node `name`."""

    name: str
    password: Secret
    reinstall: bool = False
    gone: bool = False  # without quorum, declare the node permanently lost and retire it now
    cidr: str = ""
    gateway: str = ""
    nic: str = ""  # several for a bond
    plain_network: bool = False  # one untagged NIC instead of this node's bond and VLAN
    links: dict[int, str] = {}
    domain: str = ""
    dns: str = ""
    disks: str = ""
    filesystem: Literal["ext4", "xfs"] = "ext4"
    overwrite: bool = False
    copy_ssh_keys: bool = False
    copy_keyboard: bool = False
    hours: int = 24
    dry_run: bool = False  # only check the settings, and return the warnings
    user: str = "root@pam"


class Defaults(TypedDict):
    """`cidr` is empty unless the network can be restored. `links` has the subnet of each that needs an address.

    `uplink` lists the bridges, VLANs and bonds that a new node gets for its address, and `nics` the NICs beneath."""

    cidr: str
    subnet: str
    links: dict[int, str]
    uplink: str
    nics: str
    domain: str
    dns: str
    disks: str
    writable: bool


class AnswerDefaults(Request[Defaults], tag="answer-file.defaults"):
    """`name` is the node to reinstall, or empty for a new one."""

    name: str = ""
    user: str = "root@pam"


class StartFirstBoot(Request[TaskStarted], tag="first-boot.start"):
    """`settings` is the file that the installer wrote. If the task is already running, returns that task."""

    settings: Secret
    user: str = "root@pam"


class ConsoleState(TypedDict):
    url: str
    fingerprint: str
    status: Literal["", "in progress", "completed", "failed"]
    detail: str


class FirstBootState(Request[ConsoleState], tag="first-boot.state"):
    user: str = "root@pam"
