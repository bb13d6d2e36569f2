"""Parses and edits `ha/rules.cfg`: the node affinity and resource affinity rules."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from urllib.parse import quote, unquote

import msgspec

from cluster.availability import resources
from cluster.errors import wrong_field
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message

PATH, GROUPS_PATH = "ha/rules.cfg", "ha/groups.cfg"
NODE_AFFINITY, RESOURCE_AFFINITY = "node-affinity", "resource-affinity"
GROUP_PREFIX = "ha-group-"
REQUIRED = {NODE_AFFINITY: ("nodes", "resources"), RESOURCE_AFFINITY: ("affinity", "resources")}
_NODE = re.compile(r"([a-zA-Z0-9][a-zA-Z0-9.-]*)(?::([0-9]{1,9}))?")
_PLAIN = "".join(chr(code) for code in range(0x20, 0x7F) if chr(code) not in "%:")


class Rule(msgspec.Struct, frozen=True, omit_defaults=True):
    name: str
    type: str
    resources: tuple[str, ...]
    nodes: dict[str, int] = {}  # with their priorities; the highest is preferred
    strict: bool = False
    affinity: str = ""  # positive or negative; optional in a node affinity rule
    disable: bool = False
    comment: str = ""

    @property
    def avoids_nodes(self) -> bool:
        return self.type == NODE_AFFINITY and self.affinity == "negative"

    def preferred(self, all_nodes: Iterable[str]) -> dict[str, int]:
        """The nodes that a node affinity rule selects, with their priorities."""
        return {node: 0 for node in all_nodes if node not in self.nodes} if self.avoids_nodes else self.nodes


def parse(data: bytes) -> tuple[tuple[Rule, ...], list[str]]:
    """The rules, and warnings about invalid entries."""
    parsed = sections.parse(data)
    found, notes = [], [str(note) for note in parsed.notes]
    for section in parsed.sections:
        if _is_empty_group(section):
            continue
        if invalid := _invalid_key(section):
            notes.append(
                Message("Rule {name} is ignored: {key} is missing or invalid.", name=section.name[:64], key=invalid[0])
            )
        else:
            found.append(_rule(section))
    return tuple(found), notes


def is_group(section: Section) -> bool:
    """Whether the rule stores an HA group (`groups.py`). Such a rule may have no resources."""
    return (
        section.kind == NODE_AFFINITY
        and "group" in section.properties
        and section.name == GROUP_PREFIX + section.properties["group"]
    )


def changed(data: bytes, name: str, type_: str, values: Mapping[str, str | None] | None) -> bytes:
    """The file with one rule updated. None deletes a key, or the whole rule. Raises InvalidInput."""
    if values is None:
        return sections.replaced(data, type_, name, None)
    old = next((each for each in sections.parse(data).sections if (each.kind, each.name) == (type_, name)), None)
    merged = {**(old.properties if old else {}), **values}
    if comment := values.get("comment"):
        merged["comment"] = quote(comment.strip(), _PLAIN)
    section = Section(type_, name, {key: text for key, text in merged.items() if text is not None})
    for key in {"nodes", "resources"} & section.properties.keys():
        section.properties[key] = ",".join(sorted(_distinct(key, section.listed(key))))
    if not section.is_on("disable"):
        section.properties.pop("disable", None)
    elif "disable" in values:
        section.properties["disable"] = ""
    if values.get("comment") == "":
        del section.properties["comment"]
    if type_ == RESOURCE_AFFINITY and values.get("nodes"):
        raise wrong_field("nodes", Message("Only a node affinity rule has nodes."))
    if invalid := _invalid_key(section):
        raise wrong_field(*invalid)
    return sections.replaced(data, type_, name, section, REQUIRED)


def _distinct(key: str, items: list[str]) -> Iterable[str]:
    """Of a node that is listed with several priorities, the last one counts."""
    return {node[1] if key == "nodes" and (node := _NODE.fullmatch(each)) else each: each for each in items}.values()


def without_invalid(data: bytes, name: str) -> bytes:
    """The file without the rule of this name that `parse` ignores as invalid."""
    for section in sections.parse(data).sections:
        if section.name == name and not _is_empty_group(section) and _invalid_key(section):
            data = sections.replaced(data, section.kind, name, None)
    return data


def _is_empty_group(section: Section) -> bool:
    return is_group(section) and not section.listed("resources")


def without_resource(data: bytes, sid: str) -> bytes:
    """A rule with too few resources left is deleted, unless it stores a group."""
    groups = {each.name for each in sections.parse(data).sections if is_group(each)}
    for rule in parse(data)[0]:
        if sid in rule.resources:
            remaining = [each for each in rule.resources if each != sid]
            is_empty = len(remaining) < (1 if rule.type == NODE_AFFINITY else 2) and rule.name not in groups
            data = changed(data, rule.name, rule.type, None if is_empty else {"resources": ",".join(remaining) or None})
    return data


def from_groups(groups: bytes, resources_cfg: bytes, rules_cfg: bytes) -> tuple[bytes, bytes]:
    """Convert an older Proxmox VE's `ha/groups.cfg` to rules. Returns the new resources and rules files."""
    members: dict[str, list[str]] = {}
    for section in sections.parse(resources_cfg).sections:
        if (sid := resources.sid_of(section)) and "group" in section.properties:
            members.setdefault(section.properties["group"], []).append(sid)
    for group in sections.parse(groups).sections:
        sids, nodes = members.get(group.name, []), list(filter(_NODE.fullmatch, group.listed("nodes")))
        if sids and nodes:
            values = {
                "resources": ",".join(sids), "nodes": ",".join(nodes), "comment": group.properties.get("comment"),
                "strict": "1" if group.is_on("restricted") else None,
            }  # fmt: skip
            rules_cfg = changed(rules_cfg, GROUP_PREFIX + group.name, NODE_AFFINITY, values)
        failback = {"failback": "0"} if group.is_on("nofailback") else {}
        for sid in sids:
            resources_cfg = resources.changed(resources_cfg, sid, {"group": None, **failback})
    return resources_cfg, rules_cfg


def nodes_text(rule: Rule) -> str:
    return ",".join(f"{node}:{priority}" if priority else node for node, priority in sorted(rule.nodes.items()))


def _invalid_key(section: Section) -> tuple[str, str] | None:
    """The first missing or invalid key, with the error."""
    if section.kind not in REQUIRED:
        error = Message("Must be {of_nodes} or {of_guests}.", of_nodes=NODE_AFFINITY, of_guests=RESOURCE_AFFINITY)
        return "type", error
    if not section.listed("resources") and not is_group(section):
        return "resources", Message("Name at least one guest.")
    if section.kind == RESOURCE_AFFINITY:
        is_known = section.properties.get("affinity", "").lower() in ("positive", "negative")
        return None if is_known else ("affinity", Message("Must be positive or negative."))
    nodes = section.listed("nodes")
    return None if nodes and all(map(_NODE.fullmatch, nodes)) else ("nodes", Message("Must be like alpha:2,beta."))


def _rule(section: Section) -> Rule:
    nodes = {each[1]: int(each[2] or 0) for each in map(_NODE.fullmatch, section.listed("nodes")) if each}
    return Rule(
        section.name, section.kind, tuple(sorted({each.lower() for each in section.listed("resources")})), nodes,
        section.is_on("strict"), section.properties.get("affinity", "").lower(), section.is_on("disable"),
        unquote(section.properties.get("comment", "")),
    )  # fmt: skip
