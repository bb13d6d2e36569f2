"""Decides which of a joining node's files are kept, renamed, renumbered or dropped. Pure.

Each file's declaration selects the rule. An imported guest uses the same resources afterwards, or the plan names it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from cluster.availability import status, store_copies
from cluster.backup import record
from cluster.ceph import config as ceph
from cluster.control.membership_requests import ImportItem, ImportOutcome
from cluster.devices import mappings
from cluster.formats.sections import read_property
from cluster.guests import unfinished
from cluster.guests.config import parse, render
from cluster.guests.host_resources import host_resources
from cluster.membership import references
from cluster.membership.join import import_references
from cluster.membership.join.in_use import Taken, kind_of, source_of, storage_sections, taken
from cluster.message import Message
from cluster.storage import definition, secrets
from cluster.storage.ceph import lockout
from cluster.store_files import guest_rights
from cluster.store_files.catalog import declaration_of, guest_of, node_of
from cluster.store_files.declaration import Join

STORAGE, CLUSTER_RULES = "storage.cfg", "firewall/cluster.fw"
GUEST_MIN, GUEST_MAX = 100, 999_999_999
SMALL_BYTES = 128 << 10  # larger files are not configuration
FILES_MAX = 1000
_DEFAULT_STORAGES = taken({STORAGE: definition.DEFAULT_FILE}).storages.items()


@dataclass(frozen=True, slots=True)
class ImportPlan:
    """`files` are created, and `sections` are appended to the cluster's files. `secrets` are for the new storages."""

    rows: tuple[ImportItem, ...]
    files: Mapping[str, bytes]
    sections: Mapping[str, list[bytes]]
    secrets: Mapping[str, bytes] = field(repr=False)
    warnings: tuple[str, ...]  # for locked guests, and renumbered guests with a backup record
    notes: tuple[str, ...]  # for the other renumbered guests


def plan_import(own: Mapping[str, bytes], node: str, theirs: Taken) -> ImportPlan:
    """`own` is the node's store. Files that every node generates are ignored."""
    return _Planning(node, theirs, own).plan()


class _Planning:
    def __init__(self, node: str, theirs: Taken, own: Mapping[str, bytes]) -> None:
        self._node, self._theirs, self._own = node, theirs, own
        self._rows: list[ImportItem] = []
        self._files: dict[str, bytes] = {}
        self._sections: dict[str, list[bytes]] = {}
        self._secrets: dict[str, bytes] = {}
        self._secret_paths: dict[str, str] = {}  # these three map the former name to the new one
        self._storage_names: dict[str, str] = {}
        self._mapping_names: dict[str, str] = {}
        self._mine = taken(own)
        self._has_same_ceph = bool(theirs.ceph_fsid) and theirs.ceph_fsid == ceph.fsid_in(own.get(ceph.CONF))
        self._numbers = self._numbered()
        self._disk_users = {disk: guest for guest, disks in theirs.disks.items() for disk in disks}
        self._warnings: list[str] = []
        self._lost_vnets = {name for name, digest in self._mine.vnets.items() if theirs.vnets.get(name) != digest}

    def plan(self) -> ImportPlan:
        merged = (Join.STORAGES, Join.MAPPINGS)  # first, because the other files follow their new names
        for path in sorted(self._own, key=lambda path: (declaration_of(path).join not in merged, path)):
            self._file(path, self._own[path])
        renumbered = {old: new for old, new in self._numbers.items() if old != new}
        left = {old: _left_behind(old, new) for old, new in renumbered.items() if not self._is_duplicate(old)}
        warnings = (*self._warnings, *(text for old, text in left.items() if self._has_backups(old)))
        notes = tuple(text for old, text in left.items() if not self._has_backups(old))
        return ImportPlan(tuple(self._rows), self._files, self._sections, self._secrets, warnings, notes)

    def _has_backups(self, number: int) -> bool:
        return record.path_of(number) in self._own

    def _numbered(self) -> dict[int, int]:
        """Maps each local guest ID to its ID in the cluster."""
        paths = [path for path in self._own if path.startswith(f"nodes/{self._node}/")]
        mine = references.guests_in(paths)
        # After a forced leave, both stores can have the same guest. A copy under another ID would share its disks.
        same = references.guests_in(filter(self._is_identical, paths))
        used, numbers = self._theirs.unavailable_ids() | mine, {}
        for number in sorted(mine):
            numbers[number] = number
            if number in self._theirs.guests and number not in same:
                numbers[number] = next(free for free in range(GUEST_MIN, GUEST_MAX) if free not in used)
                used.add(numbers[number])
        return numbers

    def _file(self, path: str, data: bytes) -> None:
        rule = declaration_of(path).join
        if rule is Join.IGNORE:
            return
        if rule is Join.STORAGES:
            self._storages(data)
        elif rule is Join.MAPPINGS:
            self._mappings(path, data)
        elif rule is Join.WITH_STORAGE and path in self._secret_paths:
            self._secrets[self._secret_paths[path]] = data
            self._report_file(path, self._secret_paths[path], "renamed")
        elif why := self._reason_to_drop(path, data, rule):
            self._report(path, "", "dropped", why)
        elif rule is Join.GUEST and not self._is_identical(path):
            self._guest(path, guest_of(path) or 0, data)
        elif rule is Join.WITH_GUEST:
            self._guest_file(path, guest_of(path) or 0, data)
        elif self._is_identical(path):
            self._report(path, "", "kept", Message("Identical in the cluster."))
        else:
            target = _free_path(path, self._node, self._theirs.files)
            self._put(path, target, self._rewritten(data) if rule is Join.TRASH else data, "renamed")
            if rule is Join.TRASH and target.endswith(".conf"):
                # Without a record, the cluster's permissions on the ID would apply.
                self._files[target + guest_rights.TRASH_SUFFIX] = guest_rights.render(guest_rights.GuestRights())

    def _reason_to_drop(self, path: str, data: bytes, rule: Join) -> str:
        number = guest_of(path) or 0
        if rule in (Join.DROP, Join.WITH_STORAGE) or (path == record.path_of(number) and self._is_duplicate(number)):
            return Message("Not imported: only the cluster's settings apply.")
        if node_of(path) not in ("", self._node):
            return Message("Not imported: belongs to another node.")
        if rule is Join.WITH_GUEST and guest_of(path) not in self._numbers:
            return Message("Not imported: its guest is not on this node.")
        if rule is Join.TRASH and self._is_contested(path):
            return Message("Not imported: its expiry would delete disks that this node's former cluster may use.")
        if len(data) > SMALL_BYTES or (rule is Join.COPY and len(self._files) >= FILES_MAX):
            return Message("Not imported: too large.")
        return ""

    def _is_identical(self, path: str) -> bool:
        return self._theirs.files.get(path) == self._mine.files.get(path)

    def _storages(self, data: bytes) -> None:
        names = {head.split(":", 1)[1].strip() for head in self._theirs.storages}
        parsed = {each.name: each for each in definition.storages(data)}
        for head, lines in storage_sections(data):
            kind, name = (part.strip() for part in head.split(":", 1))
            storage = parsed.get(name)
            if (head, self._mine.storages[head]) in _DEFAULT_STORAGES:
                continue
            is_default_there = (head, self._theirs.storages.get(head)) in _DEFAULT_STORAGES
            if is_default_there and storage and "content-dirs" not in storage.properties:  # it finds the same volumes
                self._report(STORAGE, head, "dropped", Message("Not imported: only the cluster's settings apply."))
                continue
            settings = self._monitors(storage) if storage else {}
            if not settings and self._theirs.storages.get(head) == self._mine.storages[head]:
                self._report(STORAGE, head, "kept", Message("Identical in the cluster."))
                continue
            fresh = self._storage_names[name] = self._name(STORAGE, head, name, names)
            if storage and storage.can.is_mounted:
                source = self._theirs.mounts.get(storage.path.rstrip("/"))
                if (source or fresh != name) and (settings or source != source_of(storage)):
                    settings["path"] = _free(f"{definition.MOUNTS}/{fresh}", self._node, self._theirs.mounts)
                    self._report(STORAGE, head, "renamed", Message("Mounted at {path}.", path=settings["path"]))
            if not self._has_same_ceph and name in lockout.storages(self._own.get):
                settings["disable"] = "1"
                reason = Message("Disabled, because it has the data of this node's former cluster.")
                self._report(STORAGE, head, "kept", reason)
            self._secret_paths |= {each.format(name): each.format(fresh) for each in secrets.ALL_FILES}
            section = _section(kind, fresh, lines, settings | {"nodes": self._node})
            self._sections.setdefault(STORAGE, []).append(section)

    def _monitors(self, storage: definition.Storage) -> dict[str, str]:
        """A Ceph storage that relies on this node's ceph.conf must not follow another Ceph cluster's.

        On the same Ceph, a `monhost` would hide from the ownership check that two storages have the same volumes."""
        if storage.properties.get("monhost") or self._has_same_ceph or self._is_identical(ceph.CONF):
            return {}
        monitors = secrets.with_secrets(storage, self._own.get, "").properties.get("monhost")
        return {"monhost": monitors} if monitors else {}

    def _mappings(self, path: str, data: bytes) -> None:
        prefix = next(f"{kind}/" for kind, each in mappings.PATHS.items() if each == path)
        names = {each.removeprefix(prefix) for each in self._theirs.mappings if each.startswith(prefix)}
        for name, mapping in mappings.parse(data).items():
            if self._theirs.mappings.get(prefix + name) == self._mine.mappings[prefix + name]:
                self._report(path, name, "kept", Message("Identical in the cluster."))
                continue
            fresh = self._mapping_names[prefix + name] = self._name(path, name, name, names)
            mapping.entries = [each for each in mapping.entries if mappings.ResourceMapping([each]).on(self._node)]
            self._sections.setdefault(path, []).append(mappings.render({fresh: mapping}))

    def _name(self, path: str, what: str, name: str, used: set[str]) -> str:
        """Reserves and reports the name of a storage or mapping in the cluster."""
        used.add(fresh := _free(name, self._node, used))
        if fresh == name:
            self._report(path, what, "kept", Message("On this node only."))
        else:
            message = Message("{new}, on this node only: the cluster has another {name}.", new=fresh, name=name)
            self._report(path, what, "renamed", message)
        return fresh

    def _guest(self, path: str, number: int, data: bytes) -> None:
        fresh, what = self._numbers[number], f"guest {number}"
        self._files[f"{path.rsplit('/', 1)[0]}/{fresh}.conf"] = self._locked_if_shared(
            path, fresh, self._rewritten(data)
        )
        if fresh == number:
            self._report(path, what, "kept", Message("Keeps ID {number}.", number=number))
        else:
            message = Message(
                "Gets ID {new}, because {number} is in use. Its volumes keep their names.", new=fresh, number=number
            )
            self._report(path, what, "re-numbered", message)
        if self._theirs == Taken() and self._has_backups(number):  # the cluster's IDs are not known yet
            message = Message(
                "If the cluster uses ID {number}, this guest's backups pass to the cluster's guest {number}, "
                "whose retention deletes them. Copy them elsewhere first.",
                number=number,
            )
            self._report(path, what, "kept", message)
        if fresh in self._theirs.granted:
            message = Message("The cluster's permissions or pool membership for ID {id} apply to this guest.", id=fresh)
            self._report(path, what, "kept", message)
        for key, bridge in import_references.bridges(data):
            if bridge in self._lost_vnets:
                self._report(path, f"{what}, {key}", "dropped", self._lost_vnet(bridge))
            elif bridge in self._theirs.vnets and bridge not in self._mine.vnets:
                message = Message("The cluster has a VNet with the name of bridge {name}.", name=bridge)
                self._report(path, f"{what}, {key}", "kept", message)
        for each in host_resources(parse(data).main, "dir"):
            if (tag := self._mapping_names.get(each.mapping_path, each.mapping)) != each.mapping:
                message = Message("The mount tag becomes {tag}. Change it in the guest.", tag=tag)
                self._report(path, f"{what}, {each.key}", "renamed", message)

    def _is_duplicate(self, number: int) -> bool:
        """Whether it is imported as a copy of the cluster's guest with this ID, which keeps the backups."""
        return self._numbers.get(number, number) != number and self._disk_user(number) == str(number)

    def _disk_user(self, number: int) -> str | None:
        """The ID of a guest in the cluster that uses a disk of this local guest."""
        return next(filter(None, map(self._disk_users.get, self._mine.disks.get(str(number), ()))), None)

    def _locked_if_shared(self, path: str, number: int, data: bytes) -> bytes:
        """Two running guests would corrupt a disk. Only the administrator knows which config is the right one."""
        other, config = self._disk_user(guest_of(path) or 0), parse(data, kind_of(path))
        if other is not None:
            warning = Message(
                "Guest {number} is locked, because the cluster's guest {other} uses the same disks. "
                "Never run both. If it is a duplicate, delete its config file.",
                number=number,
                other=other,
            )
        elif self._is_contested(path):
            warning = Message(
                "Guest {number} is locked, because this node's former cluster may use the same disks. "
                "Unlock it after you have checked that it runs nowhere else.",
                number=number,
            )
        else:
            return data
        self._warnings.append(warning)
        if unfinished.is_live_restore(config):
            self._warnings.append(store_copies.live_restore_warning(number))
        if unfinished.read(config) is not None:  # its recovery would change the disks, and then remove the lock
            unfinished.abandon(config)
        if config.main.get("lock") != "suspended":
            config.main["lock"] = "disk"  # unlike most locks, it survives an HA failover
        elif config.main.pop("onboot", "0") == "1":
            self._warnings.append(Message("Guest {number} is hibernated. Start at boot is turned off.", number=number))
        return render(config)

    def _is_contested(self, path: str) -> bool:
        """The suspension in a copy of a cluster's store ends with the join."""
        files = {path: self._own[path], STORAGE: self._own.get(STORAGE, b"")}
        return store_copies.is_unconfirmed(self._own.get(status.PATH)) and store_copies.may_conflict(files, self._node)

    def _lost_vnet(self, name: str) -> str:
        if name not in self._theirs.vnets:
            return Message(
                "VNet {name} is not imported. Create it in the cluster, or select another bridge.", name=name
            )
        return Message(
            "The cluster has a different network named {name}. The NIC is disconnected from the guest's next start.",
            name=name,
        )

    def _guest_file(self, path: str, number: int, data: bytes) -> None:
        target = declaration_of(path).pattern.format(guest=self._numbers[number])
        if target in self._theirs.files:
            self._report(path, f"guest {number}", "dropped", Message("Not imported: the cluster's version is used."))
            return
        self._put(path, target, import_references.rewritten_record(data, self._storage_names), "re-numbered")
        if not path.endswith(".fw") or self._is_identical(CLUSTER_RULES):
            return
        if names := import_references.datacenter_names(data, self._own.get(CLUSTER_RULES, b"")):
            message = Message(
                "The rules use {names} from this node's datacenter firewall. Define them in the cluster.",
                names=", ".join(names),
            )
            self._report(CLUSTER_RULES, f"guest {number}", "dropped", message)

    def _rewritten(self, config: bytes) -> bytes:
        disconnected = self._lost_vnets & self._theirs.vnets.keys()
        return import_references.rewritten(config, self._storage_names, self._mapping_names, disconnected)

    def _put(self, path: str, target: str, data: bytes, changed: ImportOutcome) -> None:
        self._files[target] = data
        self._report_file(path, target, changed)

    def _report_file(self, path: str, target: str, changed: ImportOutcome) -> None:
        if target == path:
            self._report(path, "", "kept", Message("Imported unchanged."))
        else:
            self._report(path, "", changed, Message("Imported as {target}.", target=target))

    def _report(self, path: str, what: str, becomes: ImportOutcome, sentence: str) -> None:
        self._rows.append(ImportItem(path, what, becomes, sentence))


def _left_behind(number: int, new: int) -> str:
    return Message(
        "Guest {number} becomes {new}, but its backups and volumes keep ID {number}. "
        "The administrators of the cluster's guest {number} can access them, "
        "and that guest's retention deletes the backups. Back up guest {new} right after the join, "
        "move or delete its old backups, and move its disks to rename them.",
        number=number,
        new=new,
    )


def _section(kind: str, name: str, lines: list[bytes], settings: Mapping[str, str]) -> bytes:
    """The storage's section, with these settings replaced."""
    kept = [
        line.rstrip() for line in lines[1:] if read_property(kind, line.decode("ascii", "replace"))[0] not in settings
    ]
    added = (f"\t{key} {value}".encode() for key, value in settings.items())
    return b"\n".join([f"{kind}: {name}".encode(), *kept, *added]) + b"\n"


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
