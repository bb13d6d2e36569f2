"""Resolves settings and mappings to this node's devices and directories."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Collection, Mapping, Sequence

from cluster.devices import mappings, selection
from cluster.devices.mappings import ResourceMapping
from cluster.devices.model import PciDevice, UsbDevice
from cluster.devices.sysfs import Sysfs
from cluster.errors import Conflict, InvalidInput, NotFound, QuireError, wrong_field
from cluster.guests.host_resources import HostResource, host_resources
from cluster.guests.properties import Properties, is_true
from cluster.message import Message, joined
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.device_paths import device_paths
from cluster.process.pool import ProcessPool

DIRECTORY_S = 10.0


class Resolver:
    def __init__(self, files: GuestFiles, sysfs: Sysfs) -> None:
        self._files, self._node, self._read = files, files.node, files.read
        self._sysfs, self._processes = sysfs, ProcessPool(4)

    async def pci(self) -> list[PciDevice]:
        return await asyncio.to_thread(self._sysfs.pci, device_paths(self._files, with_snapshots=False))

    async def usb(self) -> list[UsbDevice]:
        return await asyncio.to_thread(self._sysfs.usb, device_paths(self._files, with_snapshots=False))

    def entries(self, resource: HostResource) -> list[Properties]:
        """The candidates, in order. Raises NotFound."""
        if not resource.mapping:
            return [selection.usb_entry(resource.host) if resource.kind == "usb" else {"path": resource.host}]
        if entries := self._mapping(resource).on(self._node):
            return entries
        raise NotFound(Message("Mapping {name} has no entry for {node}.", name=resource.mapping, node=self._node))

    def free_functions(
        self, resource: HostResource, devices: Sequence[PciDevice], others: Mapping[str, int], own: Collection[str]
    ) -> list[PciDevice]:
        """Of the first usable candidate. `own` are the addresses that the VM has already. Raises Conflict, NotFound."""
        reasons, type_ = [], resource.options.get("mdev", "")
        if not type_ and resource.mapping and is_true(self._mapping(resource).properties.get("mdev")):
            raise Conflict(f"{resource.key}: mapping {resource.mapping} is for mediated devices. Set mdev=TYPE.")
        for entry in self.entries(resource):
            try:
                functions = selection.mapped_functions(devices, entry)
                if type_:
                    selection.check_mediated(functions[0], type_)
                else:
                    selection.check_passable(devices, functions, others)
                if not any(each.address in own for each in functions):
                    return functions
                reasons.append(f"The VM already has {entry['path']}.")
            except QuireError as error:
                reasons.append(error.message)
        raise Conflict(joined([f"{resource.key}:", *reasons[:4]]))

    async def directory(self, entry: Mapping[str, str]) -> str:
        """A network mount may hang, so another process looks at it. Raises NotFound, Unavailable."""
        path = entry.get("path", "")
        if not path.startswith("/") or (await self._processes.run("test", "-d", path, timeout_s=DIRECTORY_S)).status:
            raise NotFound(Message("The directory {path} does not exist on this node.", path=path))
        return path

    async def absence(self, kind: str, entry: Properties) -> str:
        """Why a mapping's PCI device or directory is not on this node, or ""."""
        try:
            if kind == "dir":
                await self.directory(entry)
            else:
                selection.mapped_functions(await self.pci(), entry)
        except QuireError as error:
            return error.message
        return ""

    async def check_settings(self, values: Mapping[str, str]) -> None:
        """Refuse what the host needs itself. A missing device may still be added. Raises InvalidInput."""
        for resource in host_resources(values):
            if resource.mapping and resource.mapping not in mappings.parse(self._read(mappings.PATHS[resource.kind])):
                raise wrong_field(resource.key, no_mapping(resource.mapping).message)
            with contextlib.suppress(NotFound):
                if reason := await self._conflict(resource, self.entries(resource)):
                    raise InvalidInput(reason, fields={resource.key: reason})

    async def problems(self, kind: str, found: Mapping[str, ResourceMapping]) -> dict[str, list[str]]:
        """By mapping, why its entries for this node cannot be used."""
        pci = await self.pci() if found and kind == "pci" else []
        usb = await self.usb() if found and kind == "usb" else []
        problems: dict[str, list[str]] = {name: [] for name in found}
        for name, entry in ((name, entry) for name, each in found.items() for entry in each.on(self._node)):
            try:
                if kind == "dir":
                    await self.directory(entry)
                elif kind == "pci":
                    selection.check_passable(pci, selection.mapped_functions(pci, entry), {})
                elif not (matching := selection.matching_usb(usb, entry)):
                    problems[name].append(Message("The USB device is not plugged in."))
                elif all(each.host_use for each in matching):
                    problems[name].append(selection.usb_conflict(matching[0]))
            except QuireError as error:
                problems[name].append(error.message)
        return problems

    async def _conflict(self, resource: HostResource, entries: list[Properties]) -> str:
        reasons = []
        if resource.kind == "usb":
            reasons = [selection.usb_conflict(each) for each in selection.matching_usb(await self.usb(), entries[0])]
        elif resource.kind == "pci" and "mdev" not in resource.options:
            pci = await self.pci()
            reasons = [
                selection.host_conflict(pci, selection.functions_at(pci, one.get("path", ""))) for one in entries
            ]
        return reasons[0] if reasons and all(reasons) else ""

    def _mapping(self, resource: HostResource) -> ResourceMapping:
        if found := mappings.parse(self._read(mappings.PATHS[resource.kind])).get(resource.mapping):
            return found
        raise no_mapping(resource.mapping)


def no_mapping(name: str) -> NotFound:
    return NotFound(Message("Mapping {name} does not exist.", name=name))
