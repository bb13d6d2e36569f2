"""The operations of `directory.py` on a simulated storage. Each backup contains one file, with the guest's name."""

from __future__ import annotations

import base64
import json
import posixpath
import stat
import time
from collections.abc import Sequence
from dataclasses import asdict
from typing import Any

from cluster.backup import listing
from cluster.backup.members import Member, Page, Range
from cluster.errors import NotFound
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.guests.machine import disk_size
from cluster.message import Message
from cluster.storage import names
from cluster.storage.simulated import SimulatedVolumes
from cluster.storage.volumes import Volume

Rows = list[dict[str, Any]]
FILLED = 4  # a simulated guest has written one byte in so many


class SimulatedArchives:
    def __init__(self, volumes: SimulatedVolumes) -> None:
        self._volumes, self.free, self.describe = volumes, volumes.free, volumes.describe

    def list(self, guest: int | None = None) -> Rows:
        return [asdict(each) for each in self._volumes.list("backup", guest)]

    verified = list

    def truncation(self, name: str) -> str:
        return ""

    def prepare(self, guest: int) -> str:
        return names.folder_of(self._volumes.storage, "backup")

    def write_machine(self, name: str, texts: dict[str, str], disks: Rows, **_how: Any) -> Any:
        values = parse(texts["config"].encode()).main
        sizes = {each["key"]: disk_size(values[each["key"]]) for each in disks}
        return self._keep(name, texts, sizes, sum(sizes.values())) | {"whole": [*sizes]}

    def write_container(self, name: str, texts: dict[str, str], **_how: Any) -> Any:
        return self._keep(name, texts, {}, disk_size(parse(texts["config"].encode(), Kind.CONTAINER).main["rootfs"]))

    def settings(self, name: str, **_how: Any) -> Any:
        self._volumes.look(name)
        return json.loads(self._volumes.texts[name])

    def lend(self, **_given: Any) -> bool:
        return False

    def source(self, name: str, top: str) -> dict[str, str]:
        return {"version": str(self._volumes.look(name)[0].made_s), "folder": ""}

    def files(self, name: str, path: str, selection: dict[str, Any], **_how: Any) -> Rows:
        file, content = self._file(name)
        if not file.startswith(inside := f"{path.rstrip('/')}/"):
            raise NotFound(Message("The backup has no folder {path}.", path=path))
        step, is_folder, _ = file.removeprefix(inside).partition("/")
        told = {"type": "d"} if is_folder else {"type": "f", "size": len(content)}
        row = {"name": step, "mtime": self._volumes.look(name)[0].made_s, **told}
        return [row for _ in listing.select([(not is_folder, step.encode())], **selection)]

    def top(self, name: str, path: str, **_how: Any) -> Any:
        if path == self._file(name)[0]:
            return self._member(name, path).to_wire()
        self.files(name, path, {})
        return Member(b"", path, stat.S_IFDIR).to_wire()

    def page(self, name: str, path: str, **_how: Any) -> Any:
        return Page([self._member(name, path)], None, is_flat=True).to_wire()

    def read(self, name: str, ranges: Sequence[Range], **_how: Any) -> Any:
        content = self._file(name)[1]
        return base64.b64encode(b"".join(content[offset : offset + length] for _, offset, length in ranges)).decode()

    def _member(self, name: str, top: str) -> Member:
        file, content = self._file(name)
        return Member(
            posixpath.relpath(file, posixpath.dirname(top)).encode(), file, stat.S_IFREG | 0o644, len(content)
        )

    def _nothing(self, **_given: Any) -> None:
        return

    keep_log = tidy = stage = restore_disk = unpack = put_away = end_loan = _nothing

    def _keep(self, name: str, texts: dict[str, str], sizes: dict[str, int], held: int) -> dict[str, Any]:
        place, size = names.place_of(name), held // FILLED
        guest, kind, when = names.backed_up(place.file)
        made_s = int(time.mktime(time.strptime(when, names.BACKUP_TIME)))
        self._volumes.kept[name] = Volume(name, "backup", place.format, size, size, made_s, guest, kind=kind)
        self._volumes.texts[name] = json.dumps({"type": kind, "sizes": sizes, "size": size, **texts})
        return {"size": size, "written": size}

    def _file(self, name: str) -> tuple[str, bytes]:
        told = self.settings(name)
        kind = Kind(told["type"])
        disk = "".join(f"/{key}/1" for key in sorted(told["sizes"])[:1])
        return f"{disk}/etc/hostname", f"{parse(told['config'].encode(), kind).main.get(kind.name_key, '')}\n".encode()
