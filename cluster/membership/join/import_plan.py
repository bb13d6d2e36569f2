"""Decides which of a joining node's files are kept, renamed, renumbered or dropped. Pure.

Files of the node, and files that can coexist with the cluster's, are imported. For cluster-wide files (permissions,
options, jobs), the cluster's version wins."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from cluster.control.membership_requests import ImportItem, ImportOutcome
from cluster.membership import references
from cluster.message import Message
from cluster.replica.operations import digest_of

STORAGE = "storage.cfg"
GUEST_MIN, GUEST_MAX = 100, 999_999_999
SMALL_BYTES = 128 << 10  # larger files are not configuration
FILES_MAX = 1000
_FIREWALL = re.compile(r"firewall/([0-9]+)\.fw")
_VOLUME = re.compile(rb"([a-z]+[0-9]*:[ \t]*)([A-Za-z][A-Za-z0-9._-]*)(:.*)", re.S)
_CLUSTER_WIDE = frozenset({
    "corosync.conf", "corosync.conf.new", "user.cfg", "domains.cfg", "datacenter.cfg", "alerts.cfg", "jobs.cfg",
    "replication.cfg", "vzdump.cron", "notifications.cfg",
})  # fmt: skip
_GENERATED = re.compile(
    r"nodes/[^/]+/(?:pve-ssl\.(?:pem|key)|lrm_status|ssh_known_hosts)"
    r"|(?:priv/)?(?:authkey\.(?:pub|pub\.old|key)|pve-www\.key|pve-root-ca\.(?:pem|key)|sessions\.cfg)"
)


@dataclass(frozen=True, slots=True)
class Taken:
    """The cluster's file digests (by path), storage digests (by section header) and guest IDs."""

    files: Mapping[str, str] = field(default_factory=dict)
    storages: Mapping[str, str] = field(default_factory=dict)
    guests: frozenset[int] = frozenset()


@dataclass(frozen=True, slots=True)
class ImportPlan:
    """`files` are created, and `storages` are sections to append to storage.cfg."""

    rows: tuple[ImportItem, ...] = ()
    files: Mapping[str, bytes] = field(default_factory=dict)
    storages: tuple[bytes, ...] = ()


def taken(files: Mapping[str, bytes]) -> Taken:
    sections = {head: digest_of(b"".join(lines)) for head, lines in _storages(files.get(STORAGE, b""))}
    return Taken({path: digest_of(data) for path, data in files.items()}, sections, references.guests_in(files))


def plan_import(own: Mapping[str, bytes], node: str, theirs: Taken) -> ImportPlan:
    """`own` is the node's store. Files that every node generates are ignored."""
    return _Planning(node, theirs, own).plan()


class _Planning:
    def __init__(self, node: str, theirs: Taken, own: Mapping[str, bytes]) -> None:
        self._node, self._theirs, self._own = node, theirs, own
        self._rows: list[ImportItem] = []
        self._files: dict[str, bytes] = {}
        self._storage_names: dict[bytes, bytes] = {}  # former name → new name
        self._numbers = self._numbered()

    def plan(self) -> ImportPlan:
        storages = tuple(self._storages())
        for path, data in sorted(self._own.items()):
            if path != STORAGE and not _GENERATED.fullmatch(path):
                self._file(path, data)
        return ImportPlan(tuple(self._rows), self._files, storages)

    def _numbered(self) -> dict[int, int]:
        """Maps each local guest ID to its ID in the cluster."""
        mine = references.guests_in(path for path in self._own if path.startswith(f"nodes/{self._node}/"))
        used, numbers = set(self._theirs.guests | mine), {}
        for number in sorted(mine):
            numbers[number] = number
            if number in self._theirs.guests:
                numbers[number] = next(free for free in range(GUEST_MIN, GUEST_MAX) if free not in used)
                used.add(numbers[number])
        return numbers

    def _storages(self) -> Iterable[bytes]:
        names = {head.split(":", 1)[1].strip() for head in self._theirs.storages}
        for head, lines in _storages(self._own.get(STORAGE, b"")):
            kind, name = (part.strip() for part in head.split(":", 1))
            if self._theirs.storages.get(head) == digest_of(b"".join(lines)):
                self._report(STORAGE, head, "kept", Message("Identical in the cluster."))
                continue
            fresh = _free(name, self._node, names)
            names.add(fresh)
            if fresh != name:
                self._storage_names[name.encode()] = fresh.encode()
                self._report(
                    STORAGE,
                    head,
                    "renamed",
                    Message("{new}, on this node only: the cluster has another {name}.", new=fresh, name=name),
                )
            else:
                self._report(STORAGE, head, "kept", Message("On this node only."))
            yield _section(kind, fresh, lines, self._node)

    def _file(self, path: str, data: bytes) -> None:
        if why := self._reason_to_drop(path, data):
            self._report(path, "", "dropped", why)
        elif guest := references.GUEST.fullmatch(path):
            self._guest(path, int(guest[2]), data)
        elif (rules := _FIREWALL.fullmatch(path)) and int(rules[1]) in self._numbers:
            self._put(path, f"firewall/{self._numbers[int(rules[1])]}.fw", data, "re-numbered")
        elif self._theirs.files.get(path) == digest_of(data):
            self._report(path, "", "kept", Message("Identical in the cluster."))
        else:
            self._put(path, _free_path(path, self._node, self._theirs.files), data, "renamed")

    def _reason_to_drop(self, path: str, data: bytes) -> str:
        if path in _CLUSTER_WIDE or path.startswith(("priv/", "ha/", "sdn/")) or path == "firewall/cluster.fw":
            return Message("Not imported: the cluster's version is used.")
        if path.startswith("nodes/") and not path.startswith(f"nodes/{self._node}/"):
            return Message("Not imported: belongs to another node.")
        if len(data) > SMALL_BYTES or len(self._files) >= FILES_MAX:
            return Message("Not imported: too large.")
        return ""

    def _guest(self, path: str, number: int, data: bytes) -> None:
        fresh = self._numbers[number]
        target = f"{path.rsplit('/', 1)[0]}/{fresh}.conf"
        self._files[target] = b"".join(self._volume(line) for line in data.splitlines(keepends=True))
        if fresh == number:
            self._report(path, f"guest {number}", "kept", Message("Keeps ID {number}.", number=number))
        else:
            message = Message(
                "Gets ID {new}, because {number} is in use. Its volumes keep their names.", new=fresh, number=number
            )
            self._report(path, f"guest {number}", "re-numbered", message)

    def _volume(self, line: bytes) -> bytes:
        found = _VOLUME.fullmatch(line)
        return line if found is None else found[1] + self._storage_names.get(found[2], found[2]) + found[3]

    def _put(self, path: str, target: str, data: bytes, changed: ImportOutcome) -> None:
        self._files[target] = data
        if target == path:
            self._report(path, "", "kept", Message("Imported unchanged."))
        else:
            self._report(path, "", changed, Message("Imported as {target}.", target=target))

    def _report(self, path: str, what: str, becomes: ImportOutcome, sentence: str) -> None:
        self._rows.append(ImportItem(path, what, becomes, sentence))


def _storages(data: bytes) -> list[tuple[str, list[bytes]]]:
    """The header (`kind: name`) and the lines of each section."""
    found = []
    for section in references.sections(data):
        kind, colon, name = section[0].decode("utf-8", "replace").partition(":")
        if colon and not section[0][:1].isspace():
            found.append((f"{kind.strip()}: {name.strip()}", [line for line in section if line.strip()]))
    return found


def _section(kind: str, name: str, lines: list[bytes], node: str) -> bytes:
    """Restricts the storage to this node."""
    kept = [line.rstrip() for line in lines[1:] if not re.match(rb"\s+nodes\s", line)]
    return b"\n".join([f"{kind}: {name}".encode(), *kept, f"\tnodes {node}".encode()]) + b"\n"


def _free(name: str, node: str, used: Iterable[str]) -> str:
    return name if name not in used else next(one for one in _names(f"{name}-{node}") if one not in used)


def _free_path(path: str, node: str, used: Mapping[str, str]) -> str:
    if path not in used:
        return path
    stem, dot, ending = path.rpartition(".")
    stem, ending = (stem, f".{ending}") if dot and "/" not in ending and stem else (path, "")
    return next(one for one in (f"{name}{ending}" for name in _names(f"{stem}-{node}")) if one not in used)


def _names(name: str) -> Iterable[str]:
    yield name
    yield from (f"{name}-{number}" for number in range(2, FILES_MAX))
