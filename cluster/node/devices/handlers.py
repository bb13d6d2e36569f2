"""Handlers and permission checks for this node's devices and the cluster's resource mappings."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from copy import copy
from dataclasses import dataclass

from cluster.control import device_requests as requests
from cluster.devices import mappings, selection
from cluster.devices.mappings import ResourceMapping
from cluster.devices.model import PciDevice, UsbDevice
from cluster.errors import Conflict, NotFound, wrong_field
from cluster.guests.host_resources import HostResource, host_resources
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.devices.assignment import HostDevices
from cluster.node.devices.resolver import no_mapping
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.proposals import check_digest, propose
from cluster.node.store.operations import writes
from cluster.replica.operations import AnyOperation, digest_of
from cluster.replication.records import unchanged

_VIEW = frozenset({"Mapping.Audit", "Mapping.Use", "Mapping.Modify"})
Rows = list[dict[str, str | int]]


def _may_list(rights: Rights, request: require.ForUser) -> None:
    rights.demand(request.user, "/", "Sys.Audit", "Sys.Modify", one_is_enough=True)


def _may_set(rights: Rights, request: requests.SetMapping) -> None:
    below = "" if request.create else f"/{request.id}"
    rights.demand(request.user, f"/mapping/{request.kind}{below}", "Mapping.Modify")


def _may_delete(rights: Rights, request: requests.DeleteMapping) -> None:
    rights.demand(request.user, f"/mapping/{request.kind}", "Mapping.Modify")


@dataclass(frozen=True)
class DeviceHandlers:
    devices: HostDevices
    files: GuestFiles
    store: Store
    rights: Rights

    @handles(requests.PciDevices, _may_list)
    async def pci(self, request: requests.PciDevices) -> Rows:
        devices = await self.devices.resolver.pci()
        return [_pci_row(each, devices) for each in devices]

    @handles(requests.MediatedTypes, _may_list)
    async def mediated_types(self, request: requests.MediatedTypes) -> Rows:
        devices, name = await self.devices.resolver.pci(), request.device
        entries = self.devices.resolver.entries(HostResource("", "pci", "" if ":" in name else name, name, {}))
        types = [one for each in entries for one in selection.mapped_functions(devices, each)[0].mediated]
        return [
            {"type": type_, "description": text, "available": sum(one.available for one in types if one.name == type_)}
            for type_, text in {each.name: each.description for each in types}.items()
        ]

    @handles(requests.UsbDevices, _may_list)
    async def usb(self, request: requests.UsbDevices) -> Rows:
        return [_usb_row(each) for each in await self.devices.resolver.usb()]

    @handles(requests.ListMappings, require.active_user)
    async def list_mappings(self, request: requests.ListMappings) -> list[requests.MappingRow]:
        data, node = self.store.tree.read(mappings.PATHS[request.kind]) or b"", self.files.node
        found = {
            name: each
            for name, each in sorted(mappings.parse(data).items())
            if _VIEW & self.rights.held(request.user, f"/mapping/{request.kind}/{name}").keys()
        }
        problems = await self.devices.resolver.problems(request.kind, found) if request.check else {}
        rows, digest = list[requests.MappingRow](), digest_of(data)
        for name, each in found.items():
            checks = [{"severity": "error", "message": problem} for problem in problems.get(name, ())]
            if request.check and not each.on(node):
                missing = Message("Mapping {name} has no entry for {node}.", name=name, node=node)
                checks.append({"severity": "warning", "message": missing})
            rows.append(
                {"id": name, "map": each.entries, "properties": each.properties, "digest": digest, "checks": checks}
            )
        return rows

    @handles(requests.SetMapping, _may_set)
    async def set_mapping(self, request: requests.SetMapping) -> None:
        known = {"description", *(mappings.FLAGS if request.kind == "pci" else ())}

        def edit(found: dict[str, ResourceMapping]) -> None:
            if request.create and request.id in found:
                taken = Message("{kind} ID '{name}' already defined", kind=request.kind, name=request.id)
                raise Conflict(taken, fields={"id": Message("is already in use")})
            if not request.create and request.id not in found:
                raise NotFound(Message("{kind} ID '{name}' does not exist", kind=request.kind, name=request.id))
            if unknown := request.properties.keys() - known:
                raise wrong_field(min(unknown), "is not a property of this mapping")
            stored = copy(found.get(request.id))
            mapping = found.setdefault(request.id, ResourceMapping())
            mapping.entries = mapping.entries if request.map is None else list(dict.fromkeys(request.map))
            mapping.properties = {key: text for key, text in (mapping.properties | request.properties).items() if text}
            mappings.check(request.kind, request.id, mapping, stored)

        await self._change(request.kind, edit, request.user, request.digest)

    @handles(requests.DeleteMapping, _may_delete)
    async def delete_mapping(self, request: requests.DeleteMapping) -> None:
        def edit(found: dict[str, ResourceMapping]) -> None:
            if found.pop(request.id, None) is None:
                raise no_mapping(request.id)
            for guest_id in self.files.containing(request.id.lower(), own_only=False):
                config = self.files.find(guest_id).config
                used = (*host_resources(config.main, request.kind), *host_resources(config.pending, request.kind))
                if any(each.mapping == request.id for each in used):
                    raise Conflict(
                        Message("VM {guest_id} uses this mapping. Remove the device first.", guest_id=guest_id)
                    )

        await self._change(request.kind, edit, request.user)

    async def _change(
        self, kind: str, edit: Callable[[dict[str, ResourceMapping]], None], user: str, digest: str = ""
    ) -> None:
        path = mappings.PATHS[kind]

        def operations() -> list[AnyOperation]:
            check_digest(data := self.store.tree.read(path), digest)
            edit(found := mappings.parse(data))
            return [unchanged(self.store.tree, path), *writes({path: mappings.render(found)})]

        await propose(self.store, operations, user)


def _pci_row(device: PciDevice, devices: Sequence[PciDevice]) -> dict[str, str | int]:
    names = ("vendor", "device", "subsystem_vendor", "subsystem_device")
    ids = zip(names, f"{device.id}:{device.subsystem_id}".split(":"), strict=True)
    row: dict[str, str | int] = {
        "id": device.address,
        "class": f"0x{device.class_code}",
        **{name: f"0x{value}" for name, value in ids},
        "vendor_name": device.vendor_name,
        "device_name": device.name,
        "iommugroup": device.group,
        "mdev": 1 if device.mediated else "",
        "used-by-host": max(each.host_use for each in selection.lost_with(devices, [device])),
    }
    return {name: value for name, value in row.items() if value != ""}


def _usb_row(device: UsbDevice) -> dict[str, str | int]:
    path = device.port.partition("-")[2]
    row: dict[str, str | int] = {
        "busnum": device.bus,
        "devnum": device.number,
        "usbpath": path,
        "level": path.count(".") + 1,
        "port": int(path.rpartition(".")[2]) - 1,
        "class": device.class_code,
        "vendid": device.id[:4],
        "prodid": device.id[5:],
        "speed": device.speed,
        "manufacturer": device.manufacturer,
        "product": device.product,
        "serial": device.serial,
        "used-by-host": device.host_use,
    }
    return {name: value for name, value in row.items() if value != ""}
