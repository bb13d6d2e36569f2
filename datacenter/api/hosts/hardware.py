"""/nodes/{node}/hardware: a node's PCI and USB devices."""

from __future__ import annotations

from typing import Annotated

import msgspec
from msgspec import Meta

from cluster.control import device_requests as requests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters, Row
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import perm
from datacenter.api.types import NodeName, TextList

PCI, USB = "/nodes/{node}/hardware/pci", "/nodes/{node}/hardware/usb"
LIST = perm("/", "Sys.Audit", "Sys.Modify", any=True)


class HardwareParameters(Parameters, kw_only=True):
    node: NodeName


class PciParameters(HardwareParameters, kw_only=True):
    """By default, memory controllers, bridges and processors are left out."""

    blacklist: TextList = msgspec.field(default="05;06;0b", name="pci-class-blacklist")
    verbose: bool = True


class OnePciDevice(HardwareParameters, kw_only=True):
    pciid: Annotated[str, Meta(pattern=r"\A[A-Za-z0-9:._-]{1,64}\Z", description="a PCI address or a mapping")]


class PciRow(OpenRow, kw_only=True):
    """`used-by-host` names a disk or network interface in the device's IOMMU group that the host uses."""

    id: str


class MediatedRow(Row, kw_only=True):
    type: str
    available: int
    description: str


class UsbRow(OpenRow, kw_only=True):
    busnum: int
    devnum: int
    vendid: str
    prodid: str


async def pci(call: Call, params: PciParameters) -> list[dict[str, str | int]]:
    hidden = tuple(f"0x{each}" for each in listed(params.blacklist.lower()))
    rows = [
        row for row in await gateway.call(requests.PciDevices(call.user)) if not str(row["class"]).startswith(hidden)
    ]
    return rows if params.verbose else [{"id": row["id"]} for row in rows]


async def mediated_types(call: Call, params: OnePciDevice) -> list[dict[str, str | int]]:
    return await gateway.call(requests.MediatedTypes(call.user, params.pciid))


ENDPOINTS = (
    Endpoint("GET", PCI, "List a node's PCI devices.", pci, LIST, PciParameters, list[PciRow], on_node=True),
    Endpoint(
        "GET",
        f"{PCI}/{{pciid}}/mdev",
        "List the mediated device types of a PCI device.",
        mediated_types,
        LIST,
        OnePciDevice,
        list[MediatedRow],
        on_node=True,
    ),
    Endpoint(
        "GET",
        USB,
        "List a node's USB devices.",
        asks(requests.UsbDevices),
        LIST,
        HardwareParameters,
        list[UsbRow],
        on_node=True,
    ),
)
