"""The SDN files in the store, in Proxmox VE's formats. Unknown types and keys are preserved.

The section files hold the pending config, and `.running-config` the applied one. Port forwards have a file of their
own, so that a client that replaces a subnet does not lose them.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import Any, Literal

from cluster.formats import sections
from cluster.formats.text import read_text
from cluster.network.sdn.values import FLAGS, NUMBERS, Settings, faults_of, tolerated

Kind = Literal["zones", "vnets", "subnets", "port-forwards"]
Objects = dict[str, Settings]  # by ID; the key `type` holds the section type
Read = Callable[[str], bytes | None]  # `Tree.read`

FOLDER = "sdn"
KINDS: tuple[Kind, ...] = ("zones", "vnets", "subnets", "port-forwards")
PATHS: dict[Kind, str] = {kind: f"{FOLDER}/{kind}.cfg" for kind in KINDS}
RUNNING = f"{FOLDER}/.running-config"
IPAM = f"{FOLDER}/pve-ipam-state.json"
MAC_CACHE = f"{FOLDER}/mac-cache.json"
LOCK = f"{FOLDER}/.lock"
ACCESS = f"{FOLDER}/access.conf"
_FIRST_KEYS = {"vlan": ("bridge",), "vxlan": ("peers",), "vnet": ("zone",), "subnet": ("vnet",), "forward": ("vnet",)}


@dataclass(slots=True)
class Config:
    zones: Objects = field(default_factory=dict)
    vnets: Objects = field(default_factory=dict)
    subnets: Objects = field(default_factory=dict)
    forwards: Objects = field(default_factory=dict)

    def of(self, kind: Kind) -> Objects:
        return {"zones": self.zones, "vnets": self.vnets, "subnets": self.subnets, "port-forwards": self.forwards}[kind]

    def zone_of(self, vnet: str) -> str:
        return self.vnets.get(vnet, {}).get("zone", "")


@dataclass(slots=True)
class Running:
    """`foreign` holds the entries of other kinds, such as controllers. `damaged`: the file is not a JSON object."""

    version: int = 0
    config: Config = field(default_factory=Config)
    foreign: dict[str, Any] = field(default_factory=dict)
    damaged: bool = False


def pending_config(read: Read) -> Config:
    return Config(*(parse_objects(read(PATHS[kind]) or b"") for kind in KINDS))


def parse_objects(data: bytes) -> Objects:
    return {each.name: {**tolerated(each.properties), "type": each.kind} for each in sections.parse(data).sections}


def with_objects(data: bytes, objects: Objects) -> bytes:
    """The section file with these objects. Sections that do not change keep their text and comments."""
    before = parse_objects(data)
    for name in {**before, **objects}:
        old, new = before.get(name), objects.get(name)
        if old == new:
            continue
        if old and (not new or old["type"] != new["type"]):
            data = sections.replaced(data, old["type"], name, None)
        if new:
            section = sections.Section(new["type"], name, {key: new[key] for key in new if key != "type"})
            data = sections.replaced(data, section.kind, name, section, _FIRST_KEYS)
    return data


def json_object(data: bytes) -> dict[str, Any] | None:
    """None if the text is not a JSON object. An empty file is an empty object."""
    try:
        found = json.loads(read_text(data, "cp1252").text.strip() or "{}")
    except (ValueError, RecursionError):
        return None
    return found if isinstance(found, dict) else None


def objects_in(parent: object, key: str) -> dict[str, dict[str, Any]]:
    """The JSON objects in the object `parent[key]`."""
    inner = parent.get(key) if isinstance(parent, dict) else None
    return {name: each for name, each in inner.items() if isinstance(each, dict)} if isinstance(inner, dict) else {}


def parse_running(data: bytes) -> Running:
    """Never fails."""
    document = json_object(data)
    if document is None:
        return Running(damaged=True)
    config = Config()
    for kind in KINDS:
        for name, entry in objects_in(document.get(kind), "ids").items():
            texts = {key: _text_of(value) for key, value in entry.items() if value is not None}
            config.of(kind)[name] = {"type": "unknown", **tolerated(texts)}
    version = str(document.get("version", 0))
    foreign = {key: value for key, value in document.items() if key != "version" and key not in KINDS}
    return Running(int(version) if version.isdecimal() and len(version) < 19 else 0, config, foreign)


def render_running(running: Running) -> bytes:
    kinds = {kind: {"ids": {name: _stored(each) for name, each in running.config.of(kind).items()}} for kind in KINDS}
    document: dict[str, object] = {"controllers": {"ids": {}}, **running.foreign, "version": running.version}
    document.update(kinds.items())
    return json.dumps(document, sort_keys=True, separators=(",", ":")).encode()


def with_renamed_node(path: str, data: bytes, former: str, name: str) -> bytes:
    """`zones.cfg` or `.running-config` after a node was renamed.

    An empty `name` removes the node, unless it is a zone's only one: a zone without nodes is on all of them."""
    running = parse_running(data)
    zones = running.config.zones if path == RUNNING else parse_objects(data)
    naming = [settings for settings in zones.values() if former in settings.get("nodes", "").split(",")]
    for settings in naming:
        nodes = (name if each == former else each for each in settings["nodes"].split(","))
        settings["nodes"] = ",".join(sorted(filter(None, nodes))) or former
    if not naming:
        return data
    return render_running(running) if path == RUNNING else with_objects(data, zones)


def without_forwards_to(read: Read, guest_ids: Collection[int]) -> dict[str, bytes]:
    """The files that change when the port forwards to these guests are deleted, both pending and applied ones."""

    def kept(forwards: Objects) -> Objects:
        return {name: each for name, each in forwards.items() if each.get("vmid") not in names}

    names, path, changed = set(map(str, guest_ids)), PATHS["port-forwards"], {}
    pending, running = parse_objects(read(path) or b""), parse_running(read(RUNNING) or b"")
    if kept(pending) != pending:
        changed[path] = with_objects(read(path) or b"", kept(pending))
    if kept(running.config.forwards) != running.config.forwards:
        running.config.forwards = kept(running.config.forwards)
        changed[RUNNING] = render_running(running)
    return changed


def typed(settings: Settings) -> dict[str, Any]:
    """With numbers and flags as JSON numbers. An invalid value stays a string."""
    faults = faults_of(settings)
    return {key: int(text) if key in FLAGS | NUMBERS and key not in faults else text for key, text in settings.items()}


def _stored(settings: Settings) -> dict[str, Any]:
    entry = typed(settings)
    if "dhcp-range" in entry:
        entry["dhcp-range"] = entry["dhcp-range"].split("\n")
    for key in entry.keys() & {"nodes", "exitnodes"}:
        entry[key] = dict.fromkeys(filter(None, entry[key].split(",")), 1)
    return entry


def _text_of(value: object) -> str:
    if isinstance(value, list):
        return "\n".join(map(_item_text, value))
    return _item_text(value)


def _item_text(value: object) -> str:
    if isinstance(value, dict):  # a set of nodes, or a DHCP range
        return ",".join(key if item == 1 else f"{key}={item}" for key, item in value.items())
    return " ".join(str(value).splitlines())
