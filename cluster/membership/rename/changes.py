"""The changes to the store when a node is renamed: its directory, and every file that refers to it. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cluster.membership.references import KINDS, LISTED, MAP_ENTRY, PERMISSION, own_paths
from cluster.membership.tree_change import TreeChange
from cluster.network.sdn import files as sdn_files
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import digest_of

ROOT = "priv/renamed"  # one file per new name, which contains the former name
SDN_PATHS = (sdn_files.PATHS["zones"], sdn_files.RUNNING)


def note_path(name: str) -> str:
    return f"{ROOT}/{name}"


def new_name(notes: Mapping[str, bytes], listed: str | None, own: str) -> str:
    """The new name of node `own`, or "". The note distinguishes a rename from another node that reuses the node ID."""
    if listed is None or listed == own or notes.get(note_path(listed), b"").decode().strip() != own:
        return ""
    return listed


def change(
    configuration: bytes, before: bytes, files: Mapping[str, bytes], paths: Iterable[str], former: str, name: str
) -> TreeChange:
    """`files` are the existing files of `references.PATHS` and `SDN_PATHS`."""
    own = own_paths(paths, former)
    changed = {path: renamed(path, data, former, name) for path, data in files.items()}
    changed = {path: data for path, data in changed.items() if data != files[path]}
    return TreeChange(
        expected={CONFIGURATION: digest_of(before), **{path: digest_of(files[path]) for path in changed}},
        moved=tuple((path, f"nodes/{name}/{path.removeprefix(f'nodes/{former}/')}") for path in own),
        written={CONFIGURATION: configuration, **changed, note_path(name): former.encode() + b"\n"},
        removed=(note_path(former),),
    )


def renamed(path: str, data: bytes, former: str, name: str) -> bytes:
    """Preserves all other content byte for byte."""
    if path in SDN_PATHS:
        return sdn_files.with_renamed_node(path, data, former, name)
    rewrite = {"permission": _permission, "ssh": _key, "mapping": _map_entry}.get(KINDS[path], _listed)
    old, new = former.encode(), name.encode()
    return b"".join(rewrite(line, old, new) for line in data.splitlines(keepends=True))


def _permission(line: bytes, former: bytes, name: bytes) -> bytes:
    found = PERMISSION.fullmatch(line)
    return line if found is None or found[2] != former else found[1] + name + found[3]


def _map_entry(line: bytes, former: bytes, name: bytes) -> bytes:
    found = MAP_ENTRY.fullmatch(line)
    return line if found is None or found[2] != former else found[1] + name + found[3]


def _key(line: bytes, former: bytes, name: bytes) -> bytes:
    """A known_hosts line starts with the host's names. An authorized key ends with `user@host`."""
    first, blank, rest = line.partition(b" ")
    if not line.startswith(b"#") and former in first.split(b","):
        return b",".join(name if one == former else one for one in first.split(b",")) + blank + rest
    bare = line.rstrip()
    if bare.endswith(b"@" + former):
        return bare.removesuffix(former) + name + line[len(bare) :]
    return line


def _listed(line: bytes, former: bytes, name: bytes) -> bytes:
    found = LISTED.fullmatch(line)
    if found is None:
        return line
    parts = (one.split(b":", 1) for one in found[4].split(b","))  # HA groups write name:priority
    changed = b",".join(b":".join([name if part[0] == former else part[0], *part[1:]]) for part in parts)
    return found[1] + found[2] + found[3] + changed + found[5]
