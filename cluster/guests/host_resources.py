"""The host resources that a VM's config requests: PCI devices, USB devices and directories. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.errors import Conflict
from cluster.guests import schema
from cluster.guests.keys import Kind, series_name
from cluster.guests.properties import Properties, parse_properties
from cluster.message import Message

# By series: the kind of mapping, and the option that names it.
_SERIES = {"hostpci": ("pci", "mapping"), "usb": ("usb", "mapping"), "virtiofs": ("dir", "dirid")}


@dataclass(frozen=True, slots=True)
class HostResource:
    """Either `mapping` names it, or `host` in the terms of one node."""

    key: str
    kind: str
    mapping: str
    host: str
    options: Properties

    @property
    def number(self) -> int:
        return int(self.key.removeprefix(series_name(self.key)))

    @property
    def mapping_path(self) -> str:
        return f"{self.kind}/{self.mapping}"


def host_resources(values: Mapping[str, str], kind: str = "") -> list[HostResource]:
    """In the order of their numbers. A SPICE port needs nothing of the host."""
    found = []
    for key, value in values.items():
        if (series := _SERIES.get(series_name(key))) and kind in ("", series[0]) and schema.find(Kind.MACHINE, key):
            options = parse_properties(value, "dirid" if series[0] == "dir" else "host")
            if options.get("host", "").lower() != "spice":
                found.append(HostResource(key, series[0], options.get(series[1], ""), options.get("host", ""), options))
    return sorted(found, key=lambda each: (each.kind, each.number))


def check_savable(values: Mapping[str, str]) -> None:
    """Raises Conflict: the state of a host resource is not in the VM's RAM."""
    if used := host_resources(values):
        raise Conflict(Message("The RAM cannot be saved because {key} uses a resource of the host.", key=used[0].key))
