"""/nodes/{node}/capabilities/qemu: what a VM can be given on a node."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.control import capability_requests as requests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.guests.vms import TASK_TIMEOUT_S, OfNode
from datacenter.api.permission import NODE_AUDIT, SIGNED_IN, Within
from datacenter.api.types import Flag

QEMU = "/nodes/{node}/capabilities/qemu"


class ArchParameters(OfNode, kw_only=True):
    """The list is empty for aarch64, which Quire does not run."""

    arch: Literal["x86_64", "aarch64"] = "x86_64"


class CpuFlagParameters(ArchParameters, kw_only=True):
    """The list is empty for aarch64, which Quire does not run. `accel` defaults to the one that the node uses."""

    accel: Literal["kvm", "tcg"] | None = None


class MigrationCapabilities(Row, kw_only=True):
    has_dbus_vmstate: Flag = msgspec.field(name="has-dbus-vmstate")


async def cpu_models(call: Call, params: ArchParameters) -> list[requests.CpuModelRow]:
    return await gateway.call(requests.CpuModels(call.user), TASK_TIMEOUT_S) if params.arch == "x86_64" else []


async def cpu_flags(call: Call, params: CpuFlagParameters) -> list[requests.CpuFlagRow]:
    request = requests.CpuFlags(params.accel or "", call.user)
    return await gateway.call(request, TASK_TIMEOUT_S) if params.arch == "x86_64" else []


async def machine_types(call: Call, params: ArchParameters) -> list[requests.MachineTypeRow]:
    return await gateway.call(requests.MachineTypes(call.user), TASK_TIMEOUT_S) if params.arch == "x86_64" else []


async def migration(_call: Call, _params: OfNode) -> MigrationCapabilities:
    return MigrationCapabilities(has_dbus_vmstate=0)


ENDPOINTS = (
    Endpoint(
        "GET",
        f"{QEMU}/cpu",
        "List the CPU models with which a VM can start on a node.",
        cpu_models,
        Within("A custom model is listed with Sys.Audit on /nodes, or a Mapping privilege on /mapping/cpu/NAME."),
        ArchParameters,
        list[requests.CpuModelRow],
        on_node=True,
    ),
    Endpoint(
        "GET",
        f"{QEMU}/cpu-flags",
        "List the common CPU flags that a node can give a VM.",
        cpu_flags,
        SIGNED_IN,
        CpuFlagParameters,
        list[requests.CpuFlagRow],
        on_node=True,
    ),
    Endpoint(
        "GET",
        f"{QEMU}/machines",
        "List the machine types of a node's QEMU, newest first.",
        machine_types,
        SIGNED_IN,
        ArchParameters,
        list[requests.MachineTypeRow],
        on_node=True,
    ),
    Endpoint(
        "GET",
        f"{QEMU}/migration",
        "Get the optional migration features of a node.",
        migration,
        NODE_AUDIT,
        OfNode,
        MigrationCapabilities,
    ),
)
