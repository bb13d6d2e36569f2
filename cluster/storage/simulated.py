"""Volumes that are only remembered: for a simulated cluster, and for tests of what stands on the interface."""

from __future__ import annotations

import base64
import builtins
import dataclasses
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.formats.pool_names import base_name
from cluster.guests.source import Source
from cluster.storage import names
from cluster.storage.definition import Storage
from cluster.storage.volumes import Volume, check_extension, not_a_backup

MADE_S = 1_700_000_000


@dataclass
class SimulatedVolumes:
    storage: Storage
    kept: dict[str, Volume] = field(default_factory=dict)
    snapshots: dict[str, builtins.list[str]] = field(default_factory=dict)
    texts: dict[str, str] = field(default_factory=dict)

    def list(self, content: str = "", guest: int | None = None) -> list[Volume]:
        shown = [one for one in self.kept.values() if content in ("", one.content) and guest in (None, one.guest)]
        return sorted(shown, key=lambda one: one.name)

    def look(self, name: str) -> tuple[Volume, str]:
        place = names.parse(name)
        if name not in self.kept:
            raise NotFound(f"volume '{self.storage.name}:{name}' does not exist")
        folder = (
            f"/dev/{self.storage.name}" if self.storage.can.is_pool else names.folder_of(self.storage, place.content)
        )
        return self.kept[name], f"{folder}/{place.file}"

    def attach(self, name: str, snapshot: str = "", device: bool = False) -> Source:
        volume, path = self.look(name)
        return Source(path, volume.format if volume.content in ("images", "import") else "raw")

    def detach(self, name: str, snapshot: str = "") -> None:
        """Nothing was attached."""

    def drop_snapshots(self, name: str, prefix: str) -> None:
        self.snapshots[name] = [each for each in self.snapshot_names(name) if not each.startswith(prefix)]

    def foreign_data(self, name: str, known: Sequence[str]) -> dict[str, Sequence[str]]:
        return {}

    def note_clients(self, name: str) -> bool:
        return True

    def fence(self, name: str) -> Sequence[str]:
        """A simulated guest has no client that could still write."""
        return []

    def replica_guests(self) -> Sequence[int]:
        return []

    def prune_generations(self, guests: Sequence[int], keep: Sequence[str]) -> None:
        """Replication takes no snapshots here."""

    def is_among(self, name: str, paths: Sequence[str]) -> bool:
        return False

    def measure(self, path: str, format: str) -> tuple[int, int]:
        raise NotFound(f"{path} is not a file.")

    def allocate(self, guest: int, size: int, format: str, name: str = "") -> str:
        taken = (one.rpartition("/")[2] for one in self.kept)
        if self.storage.can.is_pool:
            made = name or names.free_stem(guest, format, taken)
        else:
            check_extension(file := name or names.free_name(guest, format, taken), format)
            made = f"{guest}/{file}"
        if made in self.kept:
            raise Conflict(f"volume '{self.storage.name}:{made}' already exists")
        self.kept[made] = Volume(made, "images", format, size, 0, MADE_S, guest)
        return made

    def copy(
        self,
        guest: int,
        source: str,
        source_format: str,
        format: str,
        size: int = 0,
        name: str = "",
        snapshot: str = "",
        limit_kib_s: int = 0,
    ) -> str:
        known = next((one.size for one in self.kept.values() if self.look(one.name)[1] == source), 0)
        return self.allocate(guest, max(size, known), format, name)

    def duplicate(self, guest: int, source: str, name: str, limit_kib_s: int = 0) -> str:
        return self.copy(guest, source, "raw", "raw", name=name)

    def shares_blocks(self, source: str) -> bool:
        return True

    def link(self, guest: int, base: str, name: str = "") -> str:
        known = self.look(base)[0]
        made = self.allocate(guest, known.size, known.format if self.storage.can.is_pool else "qcow2", name)
        own = base.rpartition("/")[2] if self.storage.can.is_pool else base  # it may be a linked clone itself
        name = f"{own}/{made}" if self.storage.can.names_base else made
        self.kept[name] = dataclasses.replace(self.kept.pop(made), name=name, parent=f"../{base}")
        return name

    def resize(self, name: str, size: int) -> None:
        self.kept[name] = dataclasses.replace(self.look(name)[0], size=size)

    def snapshot(self, name: str, act: str, snapshot: str) -> None:
        kept = self.snapshots.setdefault(name, [])
        if act != "create" and snapshot not in kept:
            raise NotFound(f"volume '{self.storage.name}:{name}' has no snapshot {snapshot}")
        if act == "delete":
            kept.remove(snapshot)
        elif act == "create" and snapshot not in kept:
            kept.append(snapshot)

    def snapshot_names(self, name: str) -> Sequence[str]:
        self.look(name)
        return list(self.snapshots.get(name, ()))

    def snapshot_sizes(self, name: str) -> dict[str, int]:
        newest_first, size = reversed(self.snapshot_names(name)), self.look(name)[0].size
        return {each: size * age // 100 for age, each in enumerate(newest_first, 1)}

    def hand_over(self, name: str, guest: int, file: str = "") -> str:
        known, base = self.look(name)[0], names.parse(name).base
        made = self.allocate(guest, known.size, known.format, file)
        del self.kept[made]
        return self._rename(name, f"{base}/{made}" if base else made)

    def rename(self, name: str, file: str) -> None:
        folder, slash, _ = name.rpartition("/")
        if (new := f"{folder}{slash}{file}") not in self.kept:
            self._rename(name, new)
        elif name in self.kept:
            raise Conflict(f"volume '{self.storage.name}:{new}' already exists")
        for clone in [each for each in self.kept if each.startswith(f"{name}/")]:
            moved = self._rename(clone, new + clone.removeprefix(name))
            self.kept[moved] = dataclasses.replace(self.kept[moved], parent=f"../{new}")

    def become_base(self, name: str) -> str:
        folder, slash, file = name.rpartition("/")
        made = f"{folder}{slash}{base_name(file)}"
        if made not in self.kept:
            return self._rename(name, made)
        if made != name and name in self.kept:
            raise Conflict(f"volume '{self.storage.name}:{made}' already exists")
        return made

    def unprotect(self, name: str) -> None:
        self.look(name)

    def _rename(self, name: str, new: str) -> str:
        self.kept[new] = dataclasses.replace(self.look(name)[0], name=new, guest=names.parse(new).guest)
        del self.kept[name]
        if name in self.snapshots:
            self.snapshots[new] = self.snapshots.pop(name)
        if name in self.texts:
            self.texts[new] = self.texts.pop(name)
        return new

    def dump(self, name: str) -> str:
        return base64.b64encode(base64.b64decode(self.read(name)).rstrip(b"\0")).decode()

    def read(self, name: str) -> str:
        self.look(name)
        return self.texts.get(name, "")

    def fill(self, name: str, data: str) -> None:
        self.look(name)
        self.texts[name] = data

    def digest(self, name: str, algorithm: str) -> str:
        return hashlib.new(algorithm, self.read(name).encode()).hexdigest()

    def extents(self, name: str) -> Sequence[str]:
        self.look(name)
        return []

    def appliance(self, name: str) -> dict[str, Any]:
        self.look(name)
        raise InvalidInput("The files of a simulated storage have no content to import.")

    def free(self, name: str) -> None:
        if self.look(name)[0].protected:
            raise Conflict(f"volume '{self.storage.name}:{name}' is protected")
        del self.kept[name]
        self.snapshots.pop(name, None)
        self.texts.pop(name, None)

    def describe(self, name: str, notes: str | None, protected: bool | None) -> None:
        known = self.look(name)[0]
        if known.content != "backup":
            raise not_a_backup()
        self.kept[name] = dataclasses.replace(
            known,
            notes=known.notes if notes is None else notes,
            protected=known.protected if protected is None else protected,
        )

    def take(
        self,
        source: str,
        content: str,
        file: str,
        start: int = 0,
        size: int = -1,
        checksum: str = "",
        algorithm: str = "",
        existing: str = "refuse",
        unpack: bool = False,
        verbatim: bool = False,
    ) -> str:
        name = f"{content}/{file if verbatim else names.file_name(content, file)}"
        size = size if size >= 0 else Path(source).stat().st_size - start
        self.kept[name] = Volume(name, content, names.place_of(name).format, size, size, MADE_S)
        return name
