"""`storage.cfg`: which storages there are, of what type, for which nodes, and for what. Pure.

`local` is there on every node whatever the file says. Of the types only those in `KINDS` are used; the others are kept
and shown as they are written. Which changes make sense is `edits.py`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from cluster.formats.paths import normal_path
from cluster.formats.sections import Section, parse
from cluster.storage.kinds import CONTENT, KINDS, Kind

PATH = "storage.cfg"
LOCAL, LOCAL_PATH = "local", "/var/lib/vz"
# The `storage.cfg` of a new node, which means the same as an empty one.
DEFAULT_FILE = f"dir: {LOCAL}\n\tpath {LOCAL_PATH}\n\tcontent {','.join(CONTENT)}\n".encode()
REPOSITORY = "restic-repository"  # the setting of a storage whose backups lie there
MOUNTS = "/mnt/pve"  # where a network share is mounted, in a folder of the storage's name

SHARED = ("cephfs", "cifs", "esxi", "iscsi", "iscsidirect", "nfs", "pbs", "rbd", "zfs")
TRUTHS = frozenset({
    "create-base-path", "create-subdirs", "disable", "fuse", "krbd", "mkdir", "nocow", "nowritecache", "saferemove",
    "shared", "skip-cert-verification", "snapshot-as-volume-chain", "sparse", "tagged_only",
})  # fmt: skip
NUMBERS = frozenset({"max-protected-backups", "maxfiles", "port", "saferemove-stepsize"})


@dataclass(frozen=True, slots=True)
class Storage:
    """`nodes` are those it is for; none named: all. `path` is empty for a pool or an unsupported type.

    `runtime` is a private directory of the node for credentials and device links. It is set along with the secrets."""

    name: str
    kind: str
    path: str
    content: tuple[str, ...]
    nodes: tuple[str, ...]
    shared: bool
    disabled: bool
    properties: Mapping[str, str]
    runtime: str = ""

    def is_for(self, node: str) -> bool:
        return not self.nodes or node in self.nodes

    @property
    def is_used(self) -> bool:
        """Is it of a type that is listed and measured here?"""
        return self.kind in KINDS

    @property
    def can(self) -> Kind:
        """An unsupported type counts as a directory; it is refused before anything depends on that."""
        kind = KINDS.get(self.kind, KINDS["dir"])
        block = block_bytes(self.properties.get("blocksize", "")) if self.kind == "zfspool" else 0
        return replace(kind, size_step=block) if block > kind.size_step else kind

    def is_on(self, flag: str) -> bool:
        return Section(self.kind, self.name, dict(self.properties)).is_on(flag)

    @property
    def must_be_mounted(self) -> str:
        """Where something has to be mounted before this is the storage and not the folder below; empty: nowhere."""
        if self.can.is_mounted:
            return self.path
        said = self.properties.get("is_mountpoint")
        if said is None or said.startswith("/"):
            return normal_path(said or "")
        return self.path if Section("", "", {"said": said}).is_on("said") else ""

    @property
    def format(self) -> str:
        """Of a new image, where nobody says."""
        wanted = self.properties.get("format", "")
        return wanted if wanted and not self.can.is_pool else self.can.formats[0]


def storages(data: bytes, local_path: str = LOCAL_PATH) -> tuple[Storage, ...]:
    """In the file's order. `local_path` is where this node has `local`."""
    found = [each for each in parse(data).sections if each.name != LOCAL]
    return (_storage(_local(data), local_path), *(_storage(each, local_path) for each in found))


def _local(data: bytes) -> Section:
    """As the file has it, unless that would be another storage on other nodes."""
    said = next((each for each in parse(data).sections if (each.kind, each.name) == ("dir", LOCAL)), None)
    if said is None or normal_path(said.properties.get("path", LOCAL_PATH)) != LOCAL_PATH:
        return Section("dir", LOCAL, {"content": ",".join(CONTENT)})
    return Section("dir", LOCAL, {key: value for key, value in said.properties.items() if key not in ("nodes", "path")})


def _storage(section: Section, local_path: str) -> Storage:
    kind, properties = KINDS.get(section.kind), section.properties
    content = tuple(dict.fromkeys(section.listed("content")))
    if kind is not None:
        content = tuple(each for each in content if each in kind.content) or (() if content else kind.usual)
    path = normal_path(properties.get("path", "")) if kind is not None and not kind.is_pool else ""
    if section.name == LOCAL:
        path = local_path
    elif kind is not None and kind.is_mounted and not path:
        path = f"{MOUNTS}/{section.name}"
    is_local_pool = kind is not None and kind.is_pool and not kind.is_shared
    is_shared = section.kind in SHARED or (section.is_on("shared") and not is_local_pool)
    return Storage(
        section.name, section.kind, path, content, tuple(section.listed("nodes")),
        is_shared, section.is_on("disable"), properties,
    )  # fmt: skip


def block_bytes(text: str) -> int:
    """A ZFS `blocksize` in bytes; 0 if it is invalid."""
    found = re.fullmatch("([1-9][0-9]{0,7})([kKmM]?)", text)
    size = int(found[1]) << {"": 0, "k": 10, "m": 20}[found[2].lower()] if found else 0
    return size if 512 <= size <= 16 << 20 and size.bit_count() == 1 else 0


def content_dirs(text: str) -> list[tuple[str, str]]:
    """The content type and the directory of each entry. Even one with a leading slash is inside the storage."""
    entries = (each.strip("; \t") for each in re.split(r",|[;\s](?=[a-z]+=)", text))
    return [each.partition("=")[::2] for each in entries if each]


def from_wire(fields: Mapping[str, Any]) -> Storage:
    """The inverse of `dataclasses.asdict`, in a worker process."""
    return Storage(**{**fields, "content": tuple(fields["content"]), "nodes": tuple(fields["nodes"])})


def api_settings(storage: Storage) -> dict[str, str | int]:
    """Flags and whole numbers are integers in the API."""
    section = Section(storage.kind, storage.name, dict(storage.properties))
    row: dict[str, str | int] = {
        key: int(section.is_on(key)) if key in TRUTHS else int(value) if key in NUMBERS and _is_whole(value) else value
        for key, value in storage.properties.items()
    }
    row |= {"storage": storage.name, "type": storage.kind}
    if storage.content or storage.is_used:
        row["content"] = ",".join(storage.content) or "none"
    if storage.path:
        row["path"] = storage.path
    if storage.nodes:
        row["nodes"] = ",".join(storage.nodes)
    return row | ({"shared": 1} if storage.shared else {})


def _is_whole(text: str) -> bool:
    return text.removeprefix("-").isdecimal() and text.isascii()
