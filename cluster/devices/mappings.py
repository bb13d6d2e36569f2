"""The resource mapping files. Each section is a bare name, with a `map` line for each device of each node. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache

from cluster.errors import wrong_field
from cluster.formats.text import read_text
from cluster.guests.properties import Properties, distinct_options, parse_properties, split_option
from cluster.guests.schema.vm_devices import DEVICE_ID, PCI_ADDRESS, USB_PORT
from cluster.message import Message

PATHS = {"pci": "mapping/pci.cfg", "usb": "mapping/usb.cfg", "dir": "mapping/directory.cfg"}
FLAGS = ("mdev", "live-migration-capable")
NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,63}")
_TAG_LENGTH_MAX = 36  # of a virtiofs mount tag
_COMMON = {"node": r"[A-Za-z0-9][A-Za-z0-9.-]*", "description": r"[^\x00-\x1f]*"}
_OPTIONS = {
    "pci": {
        "path": f"{PCI_ADDRESS}(;{PCI_ADDRESS})*",
        "id": DEVICE_ID,
        "subsystem-id": DEVICE_ID,
        "iommugroup": "-?[0-9]{1,9}",
    },
    "usb": {"id": DEVICE_ID, "path": USB_PORT},
    "dir": {"path": r"/[^\x00-\x1f;=]*"},
}
_REQUIRED = {"pci": ("node", "path", "id"), "usb": ("node", "id"), "dir": ("node", "path")}

Read = Callable[[str], bytes | None]


@dataclass(slots=True)
class ResourceMapping:
    entries: list[str] = field(default_factory=list)
    properties: dict[str, str] = field(default_factory=dict)

    def on(self, node: str) -> list[Properties]:
        return [each for each in map(parse_properties, self.entries) if each.get("node", "").lower() == node.lower()]


def parse(data: bytes | None) -> dict[str, ResourceMapping]:
    """Never fails. Unknown properties are kept."""
    found: dict[str, ResourceMapping] = {}
    current = ResourceMapping()
    for line in read_text(data or b"", "cp1252").lines:
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        key, *rest = line.strip().split(maxsplit=1)
        value = "".join(rest)
        if key.lower() != "description":
            value = re.sub(r"(^#|(?<!\s)\s+#(\s|$)).*", "", value)
        if not line[0].isspace() and not value:
            current = found[key] = ResourceMapping()
        elif key.lower() == "map":
            current.entries.append(value)
        else:
            current.properties[key.lower()] = value
    return found


def render(mappings: Mapping[str, ResourceMapping]) -> bytes:
    sections = []
    for name, each in mappings.items():
        pairs = [*sorted(each.properties.items()), *(("map", entry) for entry in each.entries)]
        sections.append(f"{name}\n" + "".join(f"\t{key} {value}\n" for key, value in pairs))
    return "\n".join(sections).encode()


def available_on(read: Read, node: str) -> frozenset[str]:
    """The mappings that have an entry for the node, like `pci/gpu`."""
    return frozenset(f"{kind}/{name}" for kind, path in PATHS.items() for name in _names_on(read(path), node))


@lru_cache(maxsize=256)  # HA asks for every node, in every round
def _names_on(data: bytes | None, node: str) -> tuple[str, ...]:
    return tuple(name for name, each in parse(data).items() if each.on(node))


def check(kind: str, name: str, mapping: ResourceMapping, stored: ResourceMapping | None) -> None:
    """Only what differs from the `stored` mapping is checked. Raises InvalidInput."""
    if stored is None and (not NAME.fullmatch(name) or (kind == "dir" and len(name) > _TAG_LENGTH_MAX)):
        raise wrong_field("id", Message("must be like {example}", example="gpu-1"))
    stored = stored or ResourceMapping()
    changed = dict(mapping.properties.items() - stored.properties.items())
    if changed.get("live-migration-capable") == "1":
        raise wrong_field("live-migration-capable", "is not supported: VMs with PCI devices migrate offline")
    if not changed.get("description", "").isprintable():
        raise wrong_field("description", Message("has a line break"))
    kept = set(stored.entries).intersection(mapping.entries)
    nodes = {parse_properties(each).get("node", "").lower() for each in kept}
    for entry in (each for each in mapping.entries if each not in kept):
        for part in distinct_options(entry):
            option, value = split_option(part)
            if not part.isprintable() or not re.fullmatch((_COMMON | _OPTIONS[kind]).get(option, "(?!)"), value):
                raise wrong_field("map", Message("has the invalid option {option}", option=part[:60]))
        options = parse_properties(entry)
        if missing := [each for each in _REQUIRED[kind] if each not in options]:
            raise wrong_field("map", Message("needs the option {name}", name=missing[0]))
        if kind != "pci" and options["node"].lower() in nodes:
            raise wrong_field("map", Message("has more than one entry for {node}", node=options["node"]))
        nodes.add(options["node"].lower())
