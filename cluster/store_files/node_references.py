"""The ways in which a file refers to nodes, and how each follows a node's rename or removal.

All other content is preserved byte for byte. A section that applies only to a removed node is removed as a whole,
because without its node list it would apply to every node."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Literal

from cluster.devices import mappings
from cluster.formats.sections import parse, replaced
from cluster.message import Message
from cluster.network.sdn import files as sdn

_HEAD = re.compile(rb"[a-zA-Z][a-zA-Z0-9_-]*:\s*\S+\s*")
# `acl:<propagate>:<path>:<who>:<roles>:`, with optional blanks and extra slashes
_PERMISSION = re.compile(rb"(\s*(?i:acl)\s*:[^:]*:\s*/*nodes/+)([^/:\s]+)([/\s]*[^:]*:[^:]+:.*)", re.S)
_LISTED = re.compile(rb"(?i)(\s+)(nodes?|target|source)([\s:=]+)([^\s#]+(?:[ \t]+[^\s#]+)*)(.*)", re.S)
_NAME = re.compile(rb"[^,;\s]+")
_MAP_ENTRY = re.compile(rb"(\s+map\s+(?:.*,\s*)?node=)([^,\s]+)(.*)", re.S)
_FENCE = re.compile(rb"((?i:fence)\s*:\s*)(\S+)(.*)", re.S)

Cleaned = tuple[bytes, list[tuple[str, str]]]  # the new content, and each reference with what becomes of it


@dataclass(frozen=True, slots=True)
class NodeReferences:
    kind: str
    renamed: Callable[[bytes, str, str], bytes]
    removed: Callable[[bytes, str], Cleaned]
    restrictions: Callable[[bytes], dict[str, list[str]]] | None = None  # the nodes that each entry is limited to
    # The references stay if the removed node's HA guests still await failover, or if it leaves with its guests.
    kept_for: Literal["", "failover", "leaving"] = ""


def node_lists(kind: str, restricting_key: str = "") -> NodeReferences:
    """For a section file."""

    def restrictions(data: bytes) -> dict[str, list[str]]:
        return {each.name: each.listed(restricting_key) for each in parse(data).sections}

    return NodeReferences(
        kind, partial(_by_line, _renamed_in_list), _without_listed, restrictions if restricting_key else None
    )


def zones(path: str) -> NodeReferences:
    """For the pending or the applied SDN zones. A zone keeps its only node, because its VNets depend on it."""

    def nodes_of(data: bytes) -> dict[str, list[str]]:
        found = sdn.parse_running(data).config.zones if path == sdn.RUNNING else sdn.parse_objects(data)
        return {name: each["nodes"].split(",") for name, each in found.items() if each.get("nodes")}

    def removed(data: bytes, node: str) -> Cleaned:
        shorter: str = Message("The node is removed from the list.")
        kept = Message("Kept, but no other node has this zone.")
        found = [(name, shorter if nodes[1:] else kept) for name, nodes in nodes_of(data).items() if node in nodes]
        return sdn.with_renamed_node(path, data, node, ""), found

    restrictions = None if path == sdn.RUNNING else nodes_of
    return NodeReferences("zone", partial(sdn.with_renamed_node, path), removed, restrictions, "leaving")


def sections(data: bytes) -> list[list[bytes]]:
    """Splits a file's lines by section. Lines before the first header form a section of their own."""
    sections: list[list[bytes]] = [[]]
    for line in data.splitlines(keepends=True):
        if _HEAD.fullmatch(line.rstrip()) and not line[:1].isspace():
            sections.append([])
        sections[-1].append(line)
    return [section for section in sections if section]


def _by_line(rewrite: Callable[[bytes, bytes, bytes], bytes], data: bytes, former: str, name: str) -> bytes:
    return b"".join(rewrite(line, former.encode(), name.encode()) for line in data.splitlines(keepends=True))


def _renamed_in(pattern: re.Pattern[bytes], line: bytes, former: bytes, name: bytes) -> bytes:
    found = pattern.fullmatch(line)
    return line if found is None or found[2] != former else found[1] + name + found[3]


def _renamed_in_key(line: bytes, former: bytes, name: bytes) -> bytes:
    """A known_hosts line starts with the host's names. An authorized key ends with `user@host`."""
    first, blank, rest = line.partition(b" ")
    if not line.startswith(b"#") and former in first.split(b","):
        return b",".join(name if one == former else one for one in first.split(b",")) + blank + rest
    bare = line.rstrip()
    if bare.endswith(b"@" + former):
        return bare.removesuffix(former) + name + line[len(bare) :]
    return line


def _renamed_in_list(line: bytes, former: bytes, name: bytes) -> bytes:
    def renamed(item: re.Match[bytes]) -> bytes:
        node, colon, priority = item[0].partition(b":")  # HA rules write name:priority
        return (name if node == former else node) + colon + priority

    found = _LISTED.fullmatch(line)
    return line if found is None else line[: found.start(4)] + _NAME.sub(renamed, found[4]) + found[5]


def _without_listed(data: bytes, node: str) -> Cleaned:
    changed = [(lines[0], *_section_without(lines, node.encode())) for lines in sections(data)]
    found = [(_text(head), becomes) for head, _, becomes in changed if becomes]
    return b"".join(text for _, text, _ in changed), found


def _section_without(lines: list[bytes], node: bytes) -> tuple[bytes, str]:
    """The section without the node, and a description of the change, which is empty if nothing changed."""
    changed, becomes = [], ""
    for line in lines:
        found = _LISTED.fullmatch(line)
        # A replication job outlives its source: the guest is recovered from the replica.
        listed = _NAME.findall(found[4]) if found and found[2].lower() != b"source" else []
        left = [one for one in listed if one.split(b":")[0] != node]
        if found is None or len(left) == len(listed):
            changed.append(line)
        elif not left:
            return b"", Message("Archived, because it applies only to this node.")
        else:
            changed.append(line[: found.start(4)] + b",".join(left) + found[5])
            becomes = Message("The node is removed from the list.")
    return b"".join(changed), becomes


def _lines(
    kind: str,
    rewrite: Callable[[bytes, bytes, bytes], bytes],
    describe: Callable[[bytes], str],
    becomes: str,
    restrictions: Callable[[bytes], dict[str, list[str]]] | None = None,
) -> NodeReferences:
    """For a file in which a line belongs to one node. A removal deletes the lines that a rename would change."""

    def removed(data: bytes, node: str) -> Cleaned:
        kept, found = [], []
        for line in data.splitlines(keepends=True):
            if line.lstrip().startswith(b"#") or rewrite(line, node.encode(), b"") == line:
                kept.append(line)
            else:
                found.append((describe(line), becomes))
        return b"".join(kept), found

    return NodeReferences(kind, partial(_by_line, rewrite), removed, restrictions)


def _without_fence_device(data: bytes, node: str) -> Cleaned:
    if not any((each.kind, each.name) == ("fence", node) for each in parse(data).sections):
        return data, []
    becomes = Message("Archived, unless HA guests of this node still await failover.")
    return replaced(data, "fence", node, None), [(f"fence: {node}", becomes)]


def _mapped_nodes(data: bytes) -> dict[str, list[str]]:
    found = mappings.parse(data).items()
    return {name: sorted(set(re.findall(r"\bnode=([^,\s]+)", ",".join(each.entries)))) for name, each in found}


def _describe_permission(line: bytes) -> str:
    fields = [field.strip() for field in _text(line).split(":")]
    return f"{fields[3]} on {fields[2]}"


def _text(line: bytes) -> str:
    return line.decode("utf-8", "replace").strip()


_LINE_REMOVED = Message("The line is removed.")
PERMISSIONS = _lines(
    "permission", partial(_renamed_in, _PERMISSION), _describe_permission, Message("The permission is removed.")
)
MAP_ENTRIES = _lines("mapping", partial(_renamed_in, _MAP_ENTRY), _text, _LINE_REMOVED, _mapped_nodes)
SSH_KEYS = _lines("ssh", _renamed_in_key, lambda _: "the key of this host", _LINE_REMOVED)
FENCE_DEVICES = NodeReferences(
    "ha", partial(_by_line, partial(_renamed_in, _FENCE)), _without_fence_device, kept_for="failover"
)
