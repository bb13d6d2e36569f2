"""Unpacks and verifies a release archive. Blocking."""

from __future__ import annotations

import hashlib
import os
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from cluster.errors import InvalidInput
from cluster.node.host.files import text_of
from cluster.node.updates.releases import gpgv
from cluster.updates import release

CHUNK_BYTES = 1 << 20


def unpack(archive: Path, folder: Path, keyring: Path, now_s: float) -> None:
    """Raises InvalidInput, OSError. The caller then deletes `folder`."""
    checksums: dict[str, str] = {}
    with archive.open("rb") as source:
        for member in _members(source):
            release.check_member(member.name, member.size, checksums, is_file=member.type == tarfile.REGTYPE)
            checksums[member.name] = copy(source, member.size, folder / member.name)
    if release.SIGNED not in checksums:
        raise InvalidInput(release.UNSIGNED if checksums else release.NOT_AN_ARCHIVE)
    signed = gpgv.signed_text(folder / release.SIGNED, keyring)
    release.check_dates(signed, now_s)
    release.check_contents(signed, text_of(folder / release.INDEX), checksums)


def copy(source: BinaryIO, size: int, target: Path) -> str:
    """Writes the next `size` bytes to a new file, and returns their SHA-256."""
    checksum = hashlib.sha256()
    with target.open("xb") as file:
        while size > 0:
            if not (data := source.read(min(size, CHUNK_BYTES))):
                raise InvalidInput(release.NOT_AN_ARCHIVE)
            checksum.update(data)
            size -= file.write(data)
        file.flush()
        os.fchmod(file.fileno(), 0o644)  # apt reads as the user _apt
        os.fsync(file.fileno())
    return checksum.hexdigest()


def _members(source: BinaryIO) -> Iterator[tarfile.TarInfo]:
    """The caller reads each member's data. `TarFile` would load extended headers of any size into memory."""
    while any(header := source.read(tarfile.BLOCKSIZE)):
        try:
            member = tarfile.TarInfo.frombuf(header, "utf-8", "replace")
        except tarfile.HeaderError:
            raise InvalidInput(release.NOT_AN_ARCHIVE) from None
        yield member
        source.seek(-member.size % tarfile.BLOCKSIZE, os.SEEK_CUR)
