"""Locates the files in an untrusted OVA, which is a plain tar archive. Nothing is extracted by name. Blocking."""

from __future__ import annotations

import hashlib
import io
import os
import re
import tarfile
import threading
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import IO

from cluster.appliances.model import DESCRIPTION_BYTES_MAX
from cluster.errors import InvalidInput
from cluster.formats.text import read_text
from cluster.storage import detection, names

MEMBERS_MAX, INDEX_BYTES_MAX = 1024, 4 << 20
ADDED_EXTENSION = ".img"  # a volume ID needs one, and oVirt names its disks by their UUID alone
_CHUNK_BYTES = 1 << 20
_CHECKSUM = re.compile(r"\s*(SHA)(?:2?-)?(1|256|512)\s*\((.{1,300})\)\s*=\s*([0-9a-f]+)\s*", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Member:
    name: str
    offset: int
    size: int


class Ova:
    """Members are known by their `safe_name`, which can be part of a volume ID. Raises InvalidInput."""

    def __init__(self, name: str, file: IO[bytes]) -> None:
        self._name, self._file, self._members = name, file, dict[str, Member]()
        if detection.compression_of(os.pread(file.fileno(), 16, 0)):
            raise InvalidInput(f"{name} is compressed. Decompress it, and keep the extension .ova.")
        try:
            with tarfile.open(fileobj=_Limited(file.fileno(), closefd=False), mode="r:") as archive:
                for count, entry in enumerate(archive, 1):
                    if count > MEMBERS_MAX:
                        raise InvalidInput(f"{name} contains more than {MEMBERS_MAX} files.")
                    self._add(entry)
        except (tarfile.TarError, ValueError, OverflowError, RecursionError) as error:
            raise InvalidInput(f"{name} is truncated or not an OVA archive ({error}). Copy it again.") from None

    def description(self) -> bytes:
        """One byte more than a description may have, so that its reader refuses it."""
        found = [each for name, each in self._members.items() if name.lower().endswith(".ovf")]
        if len(found) != 1:
            raise InvalidInput(f"{self._name} must contain exactly one .ovf file.")
        return self.start(found[0], DESCRIPTION_BYTES_MAX + 1)

    def parts(self, file: str) -> list[Member]:
        """A disk may be split into numbered chunks. If those are whole images instead, the last is the newest."""
        name = names.safe_name(file)
        if member := self._members.get(name) or self._members.get(name.removesuffix(ADDED_EXTENSION)):
            return [member]
        chunks = [self._members[each] for each in sorted(self._members) if re.sub(r"\.[0-9]{9}\Z", "", each) == name]
        if not chunks or int(chunks[-1].name[-9:]) != len(chunks) - 1:
            raise self.incomplete(file)
        return chunks[-1:] if all(self.start(each, 4) == b"KDMV" for each in chunks) else chunks

    def incomplete(self, file: str) -> InvalidInput:
        return InvalidInput(f"{self._name} does not contain the whole disk {file}. Export or copy it again.")

    def start(self, member: Member, size: int) -> bytes:
        return os.pread(self._file.fileno(), min(size, member.size), member.offset)

    def content(self, members: Sequence[Member]) -> Iterator[bytes]:
        for each in members:
            for at in range(0, each.size, _CHUNK_BYTES):
                yield os.pread(self._file.fileno(), min(_CHUNK_BYTES, each.size - at), each.offset + at)

    def verify(self, file: str, canceled: threading.Event) -> None:
        """Against the manifest, if the archive has one. Raises InvalidInput."""
        parts = self.parts(file)
        covered = {names.safe_name(file): parts} | {each.name: [each] for each in parts}
        manifest = next((each for name, each in self._members.items() if name.lower().endswith(".mf")), None)
        for line in read_text(self.start(manifest, _CHUNK_BYTES), "cp1252").lines if manifest else ():
            if (found := _CHECKSUM.fullmatch(line)) and (members := covered.pop(_plain(found[3]), None)):
                digest = hashlib.new(f"sha{found[2]}")
                for chunk in self.content(members):
                    if canceled.is_set():
                        return
                    digest.update(chunk)
                if digest.hexdigest() != found[4].lower():
                    raise InvalidInput(f"{file} does not match its checksum in {self._name}. Copy the archive again.")

    def _add(self, entry: tarfile.TarInfo) -> None:
        name = _plain(entry.name)
        if entry.isdir() or name.startswith("._") or name == "pad":  # macOS adds "._" files, and oVirt pads each disk
            return
        if entry.name.startswith("/") or ".." in entry.name.split("/"):
            raise InvalidInput(f"{self._name} contains a path outside of the archive.")
        if not entry.isfile() or entry.issparse() or entry.size < 0 or name in self._members:
            raise InvalidInput(f"{name} in {self._name} is a link, a special or sparse file, or a duplicate.")
        self._members[name] = Member(name, entry.offset_data, entry.size)


class _Limited(io.FileIO):
    """tarfile reads an extended header of any size into memory."""

    _left = INDEX_BYTES_MAX

    def read(self, size: int | None = -1, /) -> bytes:
        if size is None or not 0 <= size <= self._left:
            raise ValueError("its headers are too large")
        self._left -= size
        return super().read(size)


def _plain(path: str) -> str:
    return names.safe_name(names.base_name(path))
