"""Reads an untrusted OVA, OVF or VMX file, and finds its disks in the archive or beside the file. Blocking."""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path
from typing import Any

from cluster.appliances.metadata import to_metadata
from cluster.appliances.model import DESCRIPTION_BYTES_MAX, SourceDisk
from cluster.appliances.ovf import read_ovf
from cluster.appliances.vmx import read_vmx
from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.storage import detection, names
from cluster.storage.headers import SECTOR, read_head
from cluster.storage.ova import ADDED_EXTENSION, Ova


def import_metadata(path: Path, prefix: str) -> dict[str, Any]:
    """`prefix` stands for the file's directory in the names of the disks. Raises InvalidInput."""
    if not names.is_appliance(path.name) or not path.is_file():
        raise InvalidInput(f"{path.name} is not an .ova, .ovf or .vmx file.")
    with path.open("rb") as file:
        if path.suffix.lower() == ".ova":
            archive = Ova(path.name, file)
            appliance, locate = read_ovf(archive.description()), partial(_inside, archive, path.name)
        else:
            read = read_vmx if path.suffix.lower() == ".vmx" else read_ovf
            appliance, locate = read(file.read(DESCRIPTION_BYTES_MAX + 1)), partial(_beside, path)
        for disk in appliance.disks:
            if disk.file:
                name, start = locate(disk)
                disk.file, disk.size = f"{prefix}/{name}", _size(disk.file, start) or disk.size
    return to_metadata(appliance) | {"source": f"{prefix}/{path.name}"}


def _inside(archive: Ova, name: str, disk: SourceDisk) -> tuple[str, bytes]:
    """Records the disk's files, and returns the name and the start of the first."""
    file = disk.file if "." in disk.file else disk.file + ADDED_EXTENSION
    members = archive.parts(file)
    disk.parts, disk.found_bytes = {each.offset: each.name for each in members}, sum(each.size for each in members)
    if disk.is_chunked and disk.found_bytes < disk.stated_bytes:
        raise archive.incomplete(disk.file)
    return f"{name}/{names.safe_name(file)}", archive.start(members[0], detection.START_BYTES)


def _beside(path: Path, disk: SourceDisk) -> tuple[str, bytes]:
    """Like `_inside`. Files are identified by inode, because a share may ignore the case of names."""
    file = _find(path, disk.file.replace(",", "_"))  # a volume ID cannot have a comma
    with file.open("rb") as opened:
        start, disk.found_bytes = opened.read(detection.START_BYTES), file.stat().st_size
    extents = detection.extents_of(disk.file, start) if detection.is_descriptor(start) else []
    disk.parts = {each.stat().st_ino: each.name for each in (file, *(_find(file, one.file) for one in extents))}
    return file.name, start


def _find(path: Path, file: str) -> Path:
    """An upload may have renamed it."""
    for name in (file, names.safe_name(file), *names.stored_names("import", names.safe_name(file))):
        if os.path.isfile(found := path.parent / name) and not found.is_symlink():
            return found
    raise InvalidInput(
        Message(
            "{name} needs the file {file} in the same directory. Copy or upload it too.",
            name=path.name,
            file=file,
        )
    )


def _size(name: str, start: bytes) -> int:
    """Of a VMDK, whose snapshots are refused here already; otherwise 0."""
    if detection.is_descriptor(start):
        return sum(each.sectors for each in detection.extents_of(name, start)) * SECTOR
    if not start.startswith(b"KDMV"):
        return 0
    detection.check_standalone(name, "vmdk", start)
    return head.size if (head := read_head("vmdk", start)) else 0
