"""Requests for the CPU models, CPU flags and machine types that a VM can have on this node."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.access_requests import Flag
from cluster.control.request import Request


class CpuModelRow(TypedDict):
    name: str
    vendor: str
    custom: Flag
    abstract: NotRequired[Flag]


class CpuFlagRow(TypedDict):
    name: str
    description: str


class MachineTypeRow(TypedDict):
    id: str
    type: Literal["q35", "i440fx"]
    version: str


class CpuModels(Request[list[CpuModelRow]], tag="capabilities.cpu"):
    user: str = "root@pam"


class CpuFlags(Request[list[CpuFlagRow]], tag="capabilities.cpu-flags"):
    """Without `accel`, for the accelerator that this node uses by default."""

    accel: Literal["", "kvm", "tcg"] = ""
    user: str = "root@pam"


class MachineTypes(Request[list[MachineTypeRow]], tag="capabilities.machines"):
    """Newest first."""

    user: str = "root@pam"
