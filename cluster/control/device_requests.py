"""Requests about a node's PCI and USB devices, and about resource mappings."""

from __future__ import annotations

from typing import Literal, TypedDict

import msgspec

from cluster.control.request import Request

MappingKind = Literal["pci", "usb", "dir"]


class MappingRow(TypedDict):
    """`checks` has a `severity` and a `message` for each problem on the node that responds."""

    id: str
    map: list[str]
    properties: dict[str, str]
    digest: str
    checks: list[dict[str, str]]


class PciDevices(Request[list[dict[str, str | int]]], tag="devices.pci"):
    user: str


class MediatedTypes(Request[list[dict[str, str | int]]], tag="devices.mdev"):
    """`device` is an address, or the name of a mapping."""

    user: str
    device: str


class UsbDevices(Request[list[dict[str, str | int]]], tag="devices.usb"):
    user: str


class ListMappings(Request[list[MappingRow]], tag="mappings"):
    user: str
    kind: MappingKind
    check: bool = False


class SetMapping(Request[None], tag="mappings.set"):
    """An empty property is deleted."""

    user: str
    kind: MappingKind
    id: str
    create: bool = False
    map: list[str] | None = None
    properties: dict[str, str] = msgspec.field(default_factory=dict)
    digest: str = ""


class DeleteMapping(Request[None], tag="mappings.delete"):
    user: str
    kind: MappingKind
    id: str
