"""Finds and removes the references to a node in the store's files. Pure.

All other content is preserved byte for byte. A section that applies only to that node is removed as a whole, because
without its node list it would apply to every node."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping

from cluster.control.membership_requests import Reference
from cluster.message import Message

GUEST = re.compile(r"nodes/([^/]+)/(?:qemu-server|lxc)/([0-9]+)\.conf")
_HEAD = re.compile(rb"[a-zA-Z][a-zA-Z0-9_-]*:\s*\S+\s*")
# `acl:<propagate>:<path>:<who>:<roles>:`, with optional blanks and extra slashes
PERMISSION = re.compile(rb"(\s*(?i:acl)\s*:[^:]*:\s*/*nodes/+)([^/:\s]+)([/\s]*[^:]*:[^:]+:.*)", re.S)
LISTED = re.compile(rb"(\s+)(nodes?|target)(\s+)(\S+)(\s*)")
MAP_ENTRY = re.compile(rb"(\s+map\s+(?:.*,\s*)?node=)([^,\s]+)(.*)", re.S)
KINDS = {
    "storage.cfg": "storage",
    "user.cfg": "permission",
    "ha/groups.cfg": "ha",
    "ha/rules.cfg": "ha",
    "ha/resources.cfg": "ha",
    "jobs.cfg": "job",
    "replication.cfg": "job",
    "alerts.cfg": "alert",
    "mapping/pci.cfg": "mapping",
    "mapping/usb.cfg": "mapping",
    "mapping/directory.cfg": "mapping",
    "priv/known_hosts": "ssh",
    "priv/authorized_keys": "ssh",
}
PATHS = tuple(KINDS)


def guests_in(paths: Iterable[str]) -> frozenset[int]:
    """The IDs of the guest configs among these paths."""
    return frozenset(int(found[2]) for path in paths if (found := GUEST.fullmatch(path)))


def references(files: Mapping[str, bytes], paths: Iterable[str], node: str) -> tuple[Reference, ...]:
    """`files` are the existing files of `PATHS`, and `paths` are all paths in the store."""
    found = [each for path, data in files.items() for each in _clean(path, data, node)[1]]
    return (*found, *(_of_its_folder(path, node) for path in own_paths(paths, node)))


def cleaned(files: Mapping[str, bytes], node: str) -> dict[str, bytes]:
    """The new content of each file that names the node."""
    changed = {path: _clean(path, data, node)[0] for path, data in files.items()}
    return {path: data for path, data in changed.items() if data != files[path]}


def own_paths(paths: Iterable[str], node: str) -> list[str]:
    return sorted(path for path in paths if path.startswith(f"nodes/{node}/"))


def parent_folders(paths: Iterable[str]) -> list[str]:
    """The parent directories of these files, deepest first, without `nodes` itself."""
    found = {"/".join(path.split("/")[:depth]) for path in paths for depth in range(2, path.count("/") + 1)}
    return sorted(found, key=lambda path: -path.count("/"))


def _of_its_folder(path: str, node: str) -> Reference:
    if guest := GUEST.fullmatch(path):
        becomes = Message("Archived, unless the guest is migrated first.")
        return Reference(path, "guest", f"guest {guest[2]}", becomes)
    if path.endswith((".pem", ".key", ".crt")):
        return Reference(path, "certificate", path.rsplit("/", 1)[1], Message("Archived and no longer trusted."))
    return Reference(path, "file", path.removeprefix(f"nodes/{node}/"), Message("Archived."))


Cleaned = tuple[bytes, list[Reference]]


def _clean(path: str, data: bytes, node: str) -> Cleaned:
    clean: Callable[[str, bytes, bytes], Cleaned] = {
        "permission": _permissions,
        "ssh": _keys,
        "mapping": _map_entries,
    }.get(KINDS[path], _sections)
    return clean(path, data, node.encode())


def _permissions(path: str, data: bytes, node: bytes) -> Cleaned:
    def names_node(line: bytes) -> bool:
        found = PERMISSION.fullmatch(line)
        return found is not None and found[2] == node

    def describe(line: bytes) -> str:
        fields = [field.strip() for field in line.decode("utf-8", "replace").split(":")]
        return f"{fields[3]} on {fields[2]}"

    return _without_lines(path, data, names_node, describe, Message("The permission is removed."))


def _map_entries(path: str, data: bytes, node: bytes) -> Cleaned:
    def names_node(line: bytes) -> bool:
        found = MAP_ENTRY.fullmatch(line)
        return found is not None and found[2] == node

    becomes = Message("The line is removed.")
    return _without_lines(path, data, names_node, lambda line: line.decode("utf-8", "replace").strip(), becomes)


def _keys(path: str, data: bytes, node: bytes) -> Cleaned:
    """A known_hosts line starts with the host's names. An authorized key ends with `user@host`."""

    def names_node(line: bytes) -> bool:
        words = line.split()
        if not words or words[0].startswith(b"#"):
            return False
        return node in words[0].split(b",") if path.endswith("known_hosts") else words[-1].endswith(b"@" + node)

    return _without_lines(path, data, names_node, lambda _: "the key of this host", Message("The line is removed."))


def _without_lines(
    path: str, data: bytes, names_node: Callable[[bytes], bool], describe: Callable[[bytes], str], becomes: str
) -> Cleaned:
    lines = data.splitlines(keepends=True)
    gone = [line for line in lines if names_node(line)]
    kept = b"".join(line for line in lines if not names_node(line))
    return kept, [Reference(path, KINDS[path], describe(line), becomes) for line in gone]


def _sections(path: str, data: bytes, node: bytes) -> Cleaned:
    kept, found = [], []
    for section in sections(data):
        changed, becomes = _section(section, node)
        kept.append(changed)
        if becomes:
            head = section[0].decode("utf-8", "replace").strip()
            found.append(Reference(path, KINDS[path], head, becomes))
    return b"".join(kept), found


def sections(data: bytes) -> list[list[bytes]]:
    """Splits a file's lines by section. Lines before the first header form a section of their own."""
    sections: list[list[bytes]] = [[]]
    for line in data.splitlines(keepends=True):
        if _HEAD.fullmatch(line.rstrip()) and not line[:1].isspace():
            sections.append([])
        sections[-1].append(line)
    return [section for section in sections if section]


def _section(lines: list[bytes], node: bytes) -> tuple[bytes, str]:
    """The section without the node, and a description of the change, which is empty if nothing changed."""
    changed, becomes = [], ""
    for line in lines:
        found = LISTED.fullmatch(line)
        listed = found[4].split(b",") if found else []
        left = [one for one in listed if one.split(b":")[0] != node]  # HA groups write name:priority
        if found is None or len(left) == len(listed):
            changed.append(line)
        elif not left:
            return b"", Message("Archived, because it applies only to this node.")
        else:
            changed.append(found[1] + found[2] + found[3] + b",".join(left) + found[5])
            becomes = Message("The node is removed from the list.")
    return b"".join(changed), becomes
